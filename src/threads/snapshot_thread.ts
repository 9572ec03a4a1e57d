// The snapshot thread: writes snapshots, deletes the WAL segments that they cover, preallocates
// segments, and saves the graphs of search indexes.
//
// It holds a shard's lock for tens of microseconds at a time, and never waits while holding one.
import { Clock } from "../clock.ts";
import { Settings } from "../config/settings.ts";
import { SPARE_FILES } from "../limits.ts";
import { createAccessSaver } from "../persistence/access_saver.ts";
import { CompactorPace, POLL_MS } from "../persistence/compactor_pace.ts";
import { WalCompactor } from "../persistence/wal_compactor.ts";
import { reportFailures } from "../process/thread_failure.ts";
import type { WorkerScope } from "../process/worker_scope.ts";
import type {
  LogThreadStart,
  MessageFromLog,
  MessageToSnapshotThread,
} from "../process/wal_messages.ts";
import { GraphDirectory } from "../search/saved_graphs/graph_directory.ts";
import { GraphSaveQueue } from "../search/saved_graphs/graph_save_queue.ts";
import { Store, type StoreMemory } from "../store/store.ts";
import { DirectoryDisk } from "../wal/disk/disk.ts";
import { diskSpaceOf } from "../wal/disk/disk_space.ts";
import { Ring } from "../wal/ring.ts";

const LOG_WAIT_MS = 30_000;
/** A snapshot sleeps briefly after each slice of work, to leave CPU for other threads. */
const WORK_MS = 2;
const REST_MS = 0.5;

const scope = self as unknown as WorkerScope<MessageToSnapshotThread, MessageFromLog>;
let compactor: WalCompactor | null = null;
let graphSaves: GraphSaveQueue | null = null;

reportFailures((error) => scope.postMessage({ type: "failed", error, environment: false }));

scope.onmessage = ({ data }) => {
  if (data.type === "start") {
    compactor = start(data);
    scope.postMessage({ type: "started" });
  } else if (data.type === "graphs") {
    void graphSaves?.update("requested");
  } else {
    const error = compactor === null ? "the server is starting" : compactor.snapshot();
    scope.postMessage({ type: "snapshot", id: data.id, error });
  }
};

function start(message: LogThreadStart): WalCompactor {
  const { config, ringMemory, storeMemory, settingsMemory, serverId } = message;
  const accessSaver = createAccessSaver(message, "running");
  const memory = storeMemory as StoreMemory, settings = new Settings(settingsMemory);
  const ring = new Ring(ringMemory), disk = new DirectoryDisk(config.dataDir, SPARE_FILES);
  const store: Store = new Store(memory);
  const clock: Clock = new Clock(memory.clock);
  const graphs = new GraphDirectory(disk, store, () => diskSpaceOf(disk.path).freeBytes);
  const searchMemory = message.searchMemory as WebAssembly.Memory | null;
  graphSaves = new GraphSaveQueue(graphs, searchMemory, clock, "running");
  void graphSaves.update("requested");
  const compactor = new WalCompactor({
    disk,
    space: () => diskSpaceOf(disk.path),
    ring,
    store,
    settings,
    serverId: serverId!,
    table: () => settings.databaseTable(),
    clock,
    nowMs: () => performance.now(),
    waitDone: (what, number) => ring.waitDone(what, number, LOG_WAIT_MS),
    pause: pauses(),
    sleep,
    releaseSpace: (isFull) => graphs.releaseSpace(isFull),
    onSnapshot: () => {
      accessSaver.save();
      void graphSaves!.update("changed");
    },
    log: (level, text) => scope.postMessage({ type: "log", level, text }),
  });
  const pace = new CompactorPace(ring);
  setTimeout(function poll(): void {
    const delayMs = pace.nextDelayMs();
    compactor.check();
    if (!ring.isFailed) accessSaver.check();
    setTimeout(poll, delayMs);
  }, POLL_MS);
  return compactor;
}

const sleeper = new Int32Array(new SharedArrayBuffer(4));

function sleep(ms: number): void {
  Atomics.wait(sleeper, 0, 0, ms);
}

/** Returns a function that sleeps for `REST_MS` after each `WORK_MS` of work. */
function pauses(): () => void {
  let restedAtMs = performance.now();
  return () => {
    if (performance.now() - restedAtMs < WORK_MS) return;
    sleep(REST_MS);
    restedAtMs = performance.now();
  };
}
