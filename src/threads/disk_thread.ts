// The disk thread: moves values from memory to the disk cache. It starts once the data is loaded.
//
// It blocks between batches and never returns to its event loop, so other threads signal it only
// through shared memory. Workers read values themselves. Any error other than a disk error ends the
// process.

import { dirname } from "node:path";
import { Clock } from "../clock.ts";
import { Settings } from "../config/settings.ts";
import { OLD_SUFFIX, OpenCacheFile } from "../disk_cache/cache_file.ts";
import { Demoter, IDLE_MS } from "../disk_cache/demoter.ts";
import type { DiskThreadStart, MessageFromDisk } from "../disk_cache/disk_messages.ts";
import { sweepShard } from "../disk_cache/reference_eviction.ts";
import { shrinkRing } from "../disk_cache/ring_shrinking.ts";
import { EvictionLog } from "../engine/eviction_log.ts";
import { EffectRecorder } from "../persistence/effect_recorder.ts";
import { failureText, isBug } from "../process/thread_failure.ts";
import type { WorkerScope } from "../process/worker_scope.ts";
import { Evictor, Store } from "../store/store.ts";
import { DirectoryDisk } from "../wal/disk/disk.ts";
import { Ring } from "../wal/ring.ts";
import { REQUEST_SYNC } from "../wal/wal_state.ts";
import { threadHeap } from "../runtime/heap_release.ts";

const POLL_MS = 10;
/** The least garbage that is collected. V8 would let 50 MB of samples and plans pile up. */
const GARBAGE_BYTES_MIN = 8 * 2 ** 20;

const scope = self as unknown as WorkerScope<DiskThreadStart, MessageFromDisk>;

scope.onmessage = ({ data }) => {
  try {
    if (data.file.old === undefined || shrink(data)) run(data);
  } catch (error) {
    scope.postMessage({ type: "failed", error: failureText(error) });
  }
};

/** Moves the values to the smaller file, and reports the result. Returns whether it succeeded. */
function shrink({ file, storeMemory, settingsMemory, ringMemory }: DiskThreadStart): boolean {
  const store = new Store(storeMemory), clock = new Clock(storeMemory.clock);
  const ring = new Ring(ringMemory!), effects = new EffectRecorder(store, ring);
  const evictionLog = new EvictionLog(effects), evictor = new Evictor(store, evictionLog);
  try {
    new DirectoryDisk(dirname(file.path)).syncDirectory();
    const oldFile = new OpenCacheFile({ ...file, path: file.path + OLD_SUFFIX }, 1);
    const newFile = new OpenCacheFile(file, 1);
    shrinkRing({
      storeMemory,
      rules: new Settings(settingsMemory).cacheRules,
      old: file.old!,
      oldFile,
      file: newFile,
      effects,
      nowMs: () => clock.nowMs(),
      evict(isDue) {
        for (const shard of store.shards) {
          for (const isStarved of sweepShard(store, evictor, shard, isDue, "startup")) {
            effects.settle();
            if (isStarved) evictionLog.awaitRoom();
          }
        }
      },
      syncWal() {
        ring.waitDone(REQUEST_SYNC, ring.request(REQUEST_SYNC), Infinity);
        if (ring.failures > 0) throw new Error(`the WAL has failed: ${ring.reason}`);
      },
    });
    oldFile.close();
    newFile.close();
  } catch (error) {
    if (isBug(error)) throw error;
    scope.postMessage({ type: "shrunk", error: (error as Error).message });
    return false;
  }
  effects.close();
  const evicted = store.disk.counter("startup");
  const text =
    `the disk cache has shrunk: ${store.diskTotals().values} keys kept on disk, ${evicted} evicted`;
  scope.postMessage({ type: "log", level: evicted > 0 ? "warning" : "info", text });
  scope.postMessage({ type: "shrunk", error: null });
  threadHeap.collect();
  return true;
}

function run({ config, file, storeMemory, settingsMemory, ringMemory }: DiskThreadStart): never {
  const store = new Store(storeMemory), clock = new Clock(storeMemory.clock);
  const ring = ringMemory === null ? null : new Ring(ringMemory);
  const effects = ring === null ? null : new EffectRecorder(store, ring);
  const demoter = new Demoter({
    store,
    settings: new Settings(settingsMemory),
    file: new OpenCacheFile(file, 1),
    effects,
    bytesPerDayMax: config.diskCacheBytesPerDayMax,
    waitMs: config.diskCacheWaitMs,
    syncWal() {
      const ticket = ring?.request(REQUEST_SYNC) ?? 0;
      return () => ring?.isDone(REQUEST_SYNC, ticket) ?? true;
    },
    nowMs: () => clock.nowMs(),
    log: (level, text) => scope.postMessage({ type: "log", level, text }),
  });
  const neverSet = new Int32Array(new SharedArrayBuffer(4));
  for (let keptBytes = threadHeap.usedBytes();;) {
    const restMs = demoter.step();
    effects?.close();
    const garbageBytes = Math.max(GARBAGE_BYTES_MIN, keptBytes / 2);
    if (restMs !== null && threadHeap.usedBytes() > keptBytes + garbageBytes) {
      threadHeap.collect();
      keptBytes = threadHeap.usedBytes();
    }
    if (restMs === null) store.disk.sleep(IDLE_MS);
    for (let leftMs = restMs ?? 0; leftMs > 0; leftMs -= POLL_MS) {
      Atomics.wait(neverSet, 0, 0, Math.min(leftMs, POLL_MS));
      if (demoter.isSampleOutdated) break;
    }
  }
}
