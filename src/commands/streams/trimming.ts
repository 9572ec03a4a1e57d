// Removes the first entries of a stream, as XADD and XTRIM ask for it.
import { StreamId } from "../../bytes/stream_id.ts";
import type { Stream } from "../../store/store.ts";
import type { StreamAccess } from "../../keyspace/stream_access.ts";
import type { Trimming } from "./stream_arguments.ts";

/** Where trimming may be about right, so many entries go together, or as many as come to so many bytes: as in Redis. */
const GROUP_ENTRIES = 100;
const GROUP_BYTES = 4_096;
const START = new StreamId();

/** Gives how many have gone. The caller ends the change. */
export function trim(access: StreamAccess, trimming: Trimming): number {
  const { stream } = access, count = countToTrim(stream, trimming);
  if (count <= 0 || !stream.seekPlace(count - 1)) return 0;
  const last = stream.id.clone();
  access.noteRemoved(START.text, last.text);
  return stream.remove(START, last, count);
}

function countToTrim(stream: Stream, { maxLength, minId, isAbout, limit }: Trimming): number {
  const { length } = stream;
  if (length === 0) return 0;
  let count = length - maxLength;
  if (maxLength < 0) {
    const last = minId.clone();
    count = last.decrement() ? stream.countRange(START, last) : 0;
  }
  if (!isAbout || count <= 0) return count;
  const most = limit === 0 ? count : Math.min(count, limit);
  if (most >= length) return length;
  if (!stream.seek(START)) return 0;
  const group = Math.max(1, Math.min(GROUP_ENTRIES, Math.floor(GROUP_BYTES / stream.pieceBytes)));
  // Groups begin where they did when they were added, whatever has gone since.
  const before = stream.entriesAdded - length;
  return Math.floor((before + most) / group) * group - before;
}
