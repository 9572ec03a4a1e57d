// Counts the memory of tables in `used_memory`, and evicts keys for it.
import type { Engine } from "../../engine/engine.ts";
import { TABLES_MEMORY_SHARE } from "../../limits.ts";
import { sleep } from "../../runtime/sleep.ts";
import { ACCOUNT_UNIT_BYTES, EvictableEstimate } from "../../store/store.ts";
import { runLockFree } from "./background_work.ts";

/** Evicting this much takes a few milliseconds at most. */
export const MEMORY_STEP_BYTES: number = 2 ** 20;
/** Other workers may take the evicted memory first, and the disk cache or the WAL may lag. */
const TRIES_MAX = 100;
const TRIES_WITHOUT_PAUSE = 4;
const PAUSE_MS = 10;
/** The pages of evicted keys are returned to the system whenever this much has been evicted. */
const RELEASE_BYTES = 16 * 2 ** 20;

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
