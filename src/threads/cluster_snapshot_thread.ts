// A cluster node's snapshot thread. It scans the store, so that the cluster thread never blocks.
import { slotMask, type SlotRange } from "../bytes/slots.ts";
import { Clock } from "../clock.ts";
import { Settings } from "../config/settings.ts";
import { type AccessSaver, createAccessSaver } from "../persistence/access_saver.ts";
import { type SnapshotPart, writeSnapshot } from "../persistence/snapshot_writer.ts";
import type { LogThreadStart } from "../process/wal_messages.ts";
import type { WorkerScope } from "../process/worker_scope.ts";
import { failureText } from "../process/thread_failure.ts";
import { isInSlots, Store, type StoreMemory } from "../store/store.ts";
import { DirectoryDisk } from "../wal/disk/disk.ts";

/** Requests a snapshot file in `directory`, named by `sequence`. */
export interface WalkMessage {
  readonly type: "walk";
  readonly start: LogThreadStart;
  readonly directory: string;
  readonly sequence: number;
  /** Restricts the snapshot to the keys of these slots; null for everything. */
  readonly slots: readonly SlotRange[] | null;
}
/** Requests a save of the access file, if that is due or forced. It has no answer. */
export interface AccessMessage {
  readonly type: "access";
  readonly start: LogThreadStart;
  readonly isForced: boolean;
}
/** The snapshot thread's answer: the file's name, or an error message. */
export type WalkAnswer = { readonly file: string } | { readonly error: string };

const scope = self as unknown as WorkerScope<WalkMessage | AccessMessage, WalkAnswer>;
/** The scan sleeps briefly after each slice of work, to leave CPU for other threads. */
const WORK_MS = 2;
const REST_MS = 0.5;

let accessSaver: AccessSaver | null = null;

scope.onmessage = ({ data }) => {
  if (data.type === "access") {
    const isFirst = accessSaver === null;
    accessSaver ??= createAccessSaver(data.start, "running");
    if (data.isForced || isFirst) accessSaver.save();
    else accessSaver.check();
    return;
  }
  try {
    scope.postMessage({ file: writeSnapshotFile(data) });
  } catch (error) {
    scope.postMessage({ error: failureText(error) });
  }
};

function slotFilter(slots: readonly SlotRange[]): SnapshotPart {
  const mask = slotMask(slots);
  return { has: (shard, ref) => isInSlots(shard, ref, mask) };
}

function writeSnapshotFile({ start, directory, sequence, slots }: WalkMessage): string {
  const memory = start.storeMemory as StoreMemory;
  // Attach this thread to the shared clock, by which expiry times are converted to system time.
  new Clock(memory.clock);
  const sleeper = new Int32Array(new SharedArrayBuffer(4));
  let restedAtMs = performance.now();
  return writeSnapshot({
    disk: new DirectoryDisk(directory),
    store: new Store(memory),
    serverId: new Uint8Array(16),
    sequence,
    table: new Settings(start.settingsMemory).databaseTable(),
    pause: () => {
      if (performance.now() - restedAtMs < WORK_MS) return;
      Atomics.wait(sleeper, 0, 0, REST_MS);
      restedAtMs = performance.now();
    },
    isScratch: true,
    ...slots === null ? {} : { part: slotFilter(slots) },
  }).temporaryName;
}
