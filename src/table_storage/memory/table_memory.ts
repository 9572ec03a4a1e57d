// Counts the memory of tables in `used_memory`, and evicts keys for it.
import type { Engine } from "../../engine/engine.ts";
import { TABLES_MEMORY_SHARE } from "../../limits.ts";
import type { Work } from "../../runtime/pacing.ts";
import { sleep } from "../../runtime/sleep.ts";
import { ACCOUNT_UNIT_BYTES, EvictableEstimate } from "../../store/store.ts";
import { runInBackground, runLockFree } from "../background_work.ts";

/** Evicting this much takes a few milliseconds at most. */
export const MEMORY_STEP_BYTES: number = 2 ** 20;
/** Other workers may take the evicted memory first, and the disk cache or the WAL may lag. */
const TRIES_MAX = 100;
const TRIES_WITHOUT_PAUSE = 4;
const PAUSE_MS = 10;
/** The pages of evicted keys are returned to the system whenever this much has been evicted. */
const RELEASE_BYTES = 16 * 2 ** 20;
/** A replica's keys count as compacted once their gaps take this share of `maxmemory`. */
const GAPS_SHARE = 1 / 64;
/** Compaction ends if this many steps in each shard have freed no page. */
const COMPACTION_STEPS = 256;

const estimates = new WeakMap<Engine, EvictableEstimate>();
let unreleasedBytes = 0;

export function unitsOf(bytes: number): number {
  return Math.ceil(bytes / ACCOUNT_UNIT_BYTES);
}

/** Returns `maxmemory`. The account of a replica has no limit, because only its primary evicts. */
export function limitBytesOf({ store, services: { cluster, settings } }: Engine): number {
  return cluster === null ? store.account.limitBytes : settings.maxmemoryBytes;
}

/** Estimates the used memory that neither eviction nor resident versions can free. */
export function unevictableBytes(engine: Engine): Promise<number> {
  const { store, services: { settings, searches } } = engine;
  const estimate = estimates.getOrInsertComputed(
    engine,
    () => new EvictableEstimate(store.shards, searches),
  );
  const work = estimate.unevictableBytes(settings.evictionPolicy, true, store.totals());
  return runLockFree(engine, work);
}

/**
 * Returns the memory of a replica's keys once they are compacted. What its primary has evicted leaves gaps
 * in their pages, which only later writes would fill.
 */
export async function compactedBytes(engine: Engine): Promise<number> {
  const { store } = engine;
  const gapBytesMax = GAPS_SHARE * limitBytesOf(engine);
  function* compact(): Work {
    let shards = store.shards;
    while (shards.length > 0 && store.totals().freeSlotBytes > gapBytesMax) {
      const { usedBytes } = store.account;
      for (let step = 0; step < COMPACTION_STEPS; step++) {
        shards = shards.filter((shard) => store.compactor.compactBriefly(shard, true));
        yield null;
      }
      if (store.account.usedBytes >= usedBytes) return;
    }
  }
  await runInBackground(engine, compact());
  return store.account.usedBytes - store.account.residentBytes;
}

/** Evicts until a step of `bytes` fits, and then calls `take`. Resolves to false if either fails. */
export async function takeStep(
  engine: Engine,
  bytes: number,
  take: () => boolean,
): Promise<boolean> {
  const { store, services } = engine;
  const { account } = store;
  const units = unitsOf(bytes);
  if (account.hasRoom(units)) return take();
  for (let tries = 0; tries < TRIES_MAX; tries++) {
    await (tries < TRIES_WITHOUT_PAUSE ? services.yieldToClients() : sleep(PAUSE_MS));
    // Nothing is evicted during CLIENT PAUSE. Waiting for a script's locks would block SCRIPT KILL.
    const isPaused = services.settings.pauseEndsAtMs > engine.clock.nowMs();
    if (!isPaused && !store.longScripts.hasAny(services.config.workerCount)) engine.makeRoom(bytes);
    if (account.hasRoom(units)) return take();
  }
  return false;
}

/** Call it after each step. Otherwise the process would keep the keys' free pages for some seconds. */
export async function releaseFreePages(engine: Engine, takenBytes: number): Promise<void> {
  const { releaseSparePages } = engine.services;
  unreleasedBytes += takenBytes;
  if (unreleasedBytes < RELEASE_BYTES || releaseSparePages === undefined) return;
  unreleasedBytes = 0;
  await runLockFree(engine, releaseSparePages());
}

/**
 * Counts `bytes` that cannot give way. It evicts what the policy allows, and frees resident versions.
 * Resolves to false if they do not fit.
 */
export async function takeMemory(engine: Engine, bytes: number): Promise<boolean> {
  const { account } = engine.store;
  const bytesMax = TABLES_MEMORY_SHARE * limitBytesOf(engine) - bytes;
  if (account.usedBytes > bytesMax) {
    const keptBytes = await unevictableBytes(engine);
    if (keptBytes > bytesMax) return false;
    account.releaseResidentUntil(() => keptBytes + account.residentBytes <= bytesMax);
  }
  for (let taken = 0; taken < bytes; taken += MEMORY_STEP_BYTES) {
    const step = Math.min(MEMORY_STEP_BYTES, bytes - taken);
    const take = (): boolean => {
      account.addTableFiles(unitsOf(step));
      return true;
    };
    if (!await takeStep(engine, step, take)) {
      giveMemory(engine, taken);
      return false;
    }
    await releaseFreePages(engine, step);
  }
  return true;
}

export function giveMemory({ store: { account } }: Engine, bytes: number): void {
  account.addTableFiles(-unitsOf(bytes));
}
