// Takes in the keys of slots that come from another group: out of a snapshot's file into memory, and into this group's log.
import { GROUP_HEAD_BYTES, groupBytes } from "../../wal/record.ts";
import type { EntryLoader } from "../../persistence/entry_loader.ts";
import type { DiskFile } from "../../wal/disk/disk_seam.ts";
import { FRAME_GROUPS, FRAME_SNAPSHOT_END } from "../../wal/files/frame.ts";
import { FrameFile } from "../../wal/files/frame_file.ts";
import { decodeFileHeader, FILE_HEADER_BYTES } from "../../wal/files/segment.ts";

/** Others may take what was evicted for this. */
const MEMORY_TRIES = 100;

export interface ImportTarget {
  readonly loader: EntryLoader;
  /** Has a group sent to the log, with its head; resolves once there is room for more, false: the node leads no more. */
  send(group: Uint8Array): Promise<boolean>;
  pause(): Promise<void>;
  /** Has entries evicted until there is memory for so many bytes, where the policy lets any go; a moment later. */
  makeRoom(bytes: number): void;
}

/** Gives why not all of the file could be taken in, or null. */
export async function importSlots(file: DiskFile, target: ImportTarget): Promise<string | null> {
  const head = new Uint8Array(FILE_HEADER_BYTES);
  const decoded = decodeFileHeader(head.subarray(0, file.read(head, 0)));
  if ("error" in decoded) return decoded.error;
  const frames = new FrameFile(file, decoded.ok.segmentId);
  while (frames.next()) {
    if (frames.header.kind === FRAME_SNAPSHOT_END) return null;
    if (frames.header.kind !== FRAME_GROUPS) return "a frame of unknown kind";
    const problem = await importFrame(frames, target);
    if (problem !== null) return problem;
  }
  return "a frame is not whole";
}

async function importFrame(
  { bytes, view, payloadStart, payloadEnd }: FrameFile,
  { loader, send, pause, makeRoom }: ImportTarget,
): Promise<string | null> {
  for (let at = payloadStart; at < payloadEnd;) {
    const start = at + GROUP_HEAD_BYTES;
    const end = start + groupBytes(view.getInt32(at, true), view.getInt32(at + 4, true));
    const next = payloadStart + (end - payloadStart + 7 & ~7);
    const take = () => loader.take(bytes, view, start, end) ?? loader.endFrame();
    let problem = take();
    for (let tries = 0; problem?.startsWith("no memory") && tries < MEMORY_TRIES; tries++) {
      makeRoom(end - start);
      await pause();
      problem = take();
    }
    if (problem !== null) return problem;
    if (!await send(bytes.slice(at, next))) return "the node leads no more";
    at = next;
  }
  return null;
}
