// Loads a partial snapshot from another shard group into the store and the replication log.
import { GROUP_HEAD_BYTES, groupBytes } from "../../wal/record.ts";
import type { EntryLoader } from "../../persistence/entry_loader.ts";
import type { DiskFile } from "../../wal/disk/disk_seam.ts";
import { FRAME_GROUPS, FRAME_SNAPSHOT_END } from "../../wal/files/frame.ts";
import { FrameFile } from "../../wal/files/frame_file.ts";
import { decodeFileHeader, FILE_HEADER_BYTES } from "../../wal/files/segment.ts";

/** Clients may use up the memory that was freed for the import. */
const MEMORY_TRIES = 100;

export interface ImportTarget {
  readonly loader: EntryLoader;
  /** Queues a WAL record for the log and applies backpressure. False if no longer primary. */
  send(group: Uint8Array): Promise<boolean>;
  pause(): Promise<void>;
  /** Asks a worker to evict this many bytes, if the policy allows. Asynchronous. */
  evictFor(bytes: number): void;
}

/** Returns why the file could not be imported completely, or null. */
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
  { loader, send, pause, evictFor }: ImportTarget,
): Promise<string | null> {
  for (let at = payloadStart; at < payloadEnd;) {
    const start = at + GROUP_HEAD_BYTES;
    const end = start + groupBytes(view.getInt32(at, true), view.getInt32(at + 4, true));
    const next = payloadStart + (end - payloadStart + 7 & ~7);
    const take = () => loader.take(bytes, view, start, end) ?? loader.endFrame();
    let problem = take();
    for (let tries = 0; problem?.startsWith("no memory") && tries < MEMORY_TRIES; tries++) {
      evictFor(end - start);
      await pause();
      problem = take();
    }
    if (problem !== null) return problem;
    if (!await send(bytes.slice(at, next))) return "this node is no longer primary";
    at = next;
  }
  return null;
}
