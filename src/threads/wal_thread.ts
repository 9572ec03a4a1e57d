// The WAL thread: loads the data directory, evicts down to maxmemory, and then writes the ring to
// disk.
//
// Once running, it blocks between batches and returns to its event loop only during a sync, so other
// threads signal it only through words in the ring. It reports to the main thread by messages. Any
// error other than a disk error ends the process.
import { Clock, monotonicMs } from "../clock.ts";
import { Settings } from "../config/settings.ts";
import { sweepShard } from "../disk_cache/reference_eviction.ts";
import { EvictionLog } from "../engine/eviction_log.ts";
import { SPARE_FILES } from "../limits.ts";
import { createAccessSaver } from "../persistence/access_saver.ts";
import { EffectRecorder } from "../persistence/effect_recorder.ts";
import { countEntries, load, type LoadProgress, reportEnd } from "../persistence/loading.ts";
import { STARTUP_COMPACTION_MS, threadHeap } from "../runtime/heap_release.ts";
import { StoreParts } from "../persistence/ring_parts.ts";
import { failureText, isBug } from "../process/thread_failure.ts";
import type { WorkerScope } from "../process/worker_scope.ts";
import type { LogThreadStart, MessageFromLog } from "../process/wal_messages.ts";
import { GraphDirectory } from "../search/saved_graphs/graph_directory.ts";
import { GraphSaveQueue } from "../search/saved_graphs/graph_save_queue.ts";
import { Evictor, Store, type StoreMemory } from "../store/store.ts";
import { cleanUp } from "../wal/recovery/clean_up.ts";
import { DirectoryDisk } from "../wal/disk/disk.ts";
import { isProgramError } from "../wal/disk/disk_errors.ts";
import { diskSpaceOf } from "../wal/disk/disk_space.ts";
import { dataBoundsOf } from "../wal/disk/data_bounds.ts";
import { startupBound } from "../wal/disk/space_policy.ts";
import { ROLE_WAL_THREAD } from "../wal/wal_state.ts";
import { LogWriter } from "../wal/writer/log_writer.ts";
import type { RecoveryResult } from "../wal/recovery/recovery.ts";
import { ReservingDisk } from "../wal/disk/reserving_disk.ts";
import { LOG_WORKING, Ring } from "../wal/ring.ts";
import { WriterLoop } from "../wal/writer/writer_loop.ts";
import { needsCompactor } from "../persistence/compactor_need.ts";
import { recoverAge } from "../persistence/recovered_age.ts";
import { SnapshotAge } from "../persistence/snapshot_age.ts";

const GARBAGE_BYTES_MAX = 32 * 2 ** 20;
const scope = self as unknown as WorkerScope<LogThreadStart, MessageFromLog>;

scope.onmessage = async ({ data }) => {
  try {
    await run(data);
  } catch (error) {
    scope.postMessage({ type: "failed", error: failureText(error), environment: false });
  }
};

async function run(start: LogThreadStart): Promise<void> {
  const { config, ringMemory, storeMemory, settingsMemory, hasDiskValues } = start;
  const ring = new Ring(ringMemory), memory = storeMemory as StoreMemory, store = new Store(memory);
  const settings = new Settings(settingsMemory), clock = new Clock(memory.clock);
  const directory = new DirectoryDisk(config.dataDir, SPARE_FILES);
  const disk = new ReservingDisk(directory);
  const age = new SnapshotAge(ring, settings, clock);
  let flushSequences: readonly number[] = [];
  let loaded: RecoveryResult;
  try {
    const { keyBytesMax, workerCount } = config;
    const onProgress = (progress: LoadProgress) =>
      scope.postMessage({ type: "loading", ...progress });
    loaded = load({
      disk,
      walState: ring,
      store,
      settings,
      keyBytesMax,
      workerCount,
      clock,
      onProgress,
      onFlush: (sequence) => {
        // A flush in the snapshot has no sequence.
        if (sequence > 0) flushSequences = [flushSequences[0] ?? sequence, sequence];
      },
      log,
    });
  } catch (error) {
    // A permission error or an I/O error.
    return refuse(`--data-dir ${config.dataDir} cannot be read`, error);
  }
  if ("error" in loaded) return fail(loaded.error);
  const { ok } = loaded, serverId = ok.serverId ?? crypto.getRandomValues(new Uint8Array(16));
  const firstSequence = ok.nextSequence, parts = new StoreParts(store);
  const hasBlocks = store.sharesNames;
  const writer = new LogWriter({ disk, ring, parts, serverId, firstSequence, hasBlocks });
  // Workers may write the WAL in place once a segment is open. Hold the writer's role, so that they
  // do not write before the initial evictions are written.
  ring.waitForRole(ROLE_WAL_THREAD);
  try {
    recoverAge(age, ring, ok, flushSequences, (name) => directory.modifiedAtMs(name));
    cleanUp(disk, ok);
    reportEnd(ok, log);
    writer.open();
    ring.setNumber("sequence", firstSequence - 1);
    ring.setNumber("syncedSequence", firstSequence - 1);
    if (hasDiskValues !== true) evictValuesOnDisk(ring, store, writer);
    // With a disk cache, values that do not fit move there once the server runs.
    if (!store.disk.isOn && !store.account.isAsLoaded) {
      evictLoaded(settings, clock.nowMs(), ring, store, writer);
    }
  } catch (error) {
    // The main thread exits, and the data remains in the WAL.
    return refuse(`--data-dir ${config.dataDir} cannot be written`, error);
  }
  // The snapshot thread starts later, and a small disk can fill before that.
  const boundBytes = startupBound(diskSpaceOf(disk.path), dataBoundsOf(store));
  ring.setSpace(ring.number("bytes") + boundBytes);
  ring.releaseRole();
  const isNew = firstSequence === 1 && ok.snapshotName === null;
  ring.setNumber("snapshotOk", 1);
  scope.postMessage({ type: "loaded", serverId, isNew });
  // Collect now, because loading reads each record whole, and this thread may never allocate enough
  // to collect those buffers.
  if (threadHeap.usedBytes() > GARBAGE_BYTES_MAX) threadHeap.collect();
  const loop = new WriterLoop({ ring, writer, waiting: ring, nowMs: monotonicMs, log });
  const isShort = () => isNew && !loop.hasEnded && !needsCompactor(ring, clock, age);
  await loop.run(() => isShort() && performance.now() < STARTUP_COMPACTION_MS);
  if (isShort() && ring.tail === 0) threadHeap.compact();
  await loop.run(isShort);
  if (!loop.hasEnded) scope.postMessage({ type: "needsSnapshots" });
  await loop.run();
  disk.releaseAll();
  const isWhole = ring.state === LOG_WORKING;
  // These files are optional, and need the shards that a script may hold.
  if (isWhole && !store.longScripts.hasAny(config.workerCount)) {
    createAccessSaver(start, "stopping").save();
    scope.postMessage({ type: "closed" });
    const graphs = new GraphDirectory(disk, store, () => diskSpaceOf(disk.path).freeBytes);
    const searchMemory = start.searchMemory as WebAssembly.Memory | null;
    await new GraphSaveQueue(graphs, searchMemory, clock, "stopping").update("changed");
  }
  scope.postMessage({ type: "stopped", isWhole });
}

function refuse(what: string, error: unknown): void {
  if (isProgramError(error) || isBug(error)) throw error;
  fail(`${what}: ${(error as Error).message}`);
}

function fail(error: string): void {
  scope.postMessage({ type: "failed", error, environment: true });
}

function log(level: "info" | "warning" | "error", text: string): void {
  scope.postMessage({ type: "log", level, text });
}

/** Evicts the keys whose values were in a disk cache that is gone, and logs their removal. */
function evictValuesOnDisk(ring: Ring, store: Store, writer: LogWriter): void {
  const { values } = store.diskTotals();
  if (values === 0) return;
  const recorder = new EffectRecorder(store, ring);
  const evictor = new Evictor(store, new EvictionLog(recorder));
  for (const shard of store.shards) {
    for (const isStarved of sweepShard(store, evictor, shard, () => true, "startup")) {
      if (isStarved) writer.drain();
    }
  }
  writer.drain();
  recorder.close();
  const cause = store.disk.isOn ? "its file was missing or corrupt" : "it is off";
  log("warning", `evicted: ${values} keys whose values were in the disk cache, because ${cause}`);
}

/** Evicts keys until the loaded data fits in maxmemory, and logs their removal. */
function evictLoaded(
  settings: Settings,
  nowMs: number,
  ring: Ring,
  store: Store,
  writer: LogWriter,
): void {
  const { account } = store, before = countEntries(store);
  const recorder = new EffectRecorder(store, ring);
  const evictor = new Evictor(store, new EvictionLog(recorder));
  evictor.begin(settings.evictionPolicy, nowMs, settings.isAdmitting);
  evictor.useRules(settings.cacheRules);
  for (let isMore = true; isMore && !account.hasRoom(0);) {
    isMore = false;
    for (const shard of store.shards) {
      if (evictor.runBackgroundStep(shard) || evictor.isStarved) isMore = true;
    }
    writer.drain();
  }
  recorder.close();
  const evicted = before - countEntries(store);
  if (evicted > 0) log("info", `evicted: ${evicted} keys that exceeded maxmemory`);
  if (account.hasRoom(0)) return;
  log(
    "warning",
    "loaded more than maxmemory: writes that need memory are rejected until some is free",
  );
}
