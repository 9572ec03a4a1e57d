// Runs long work on tables beside the first worker's clients.
import { SLICE_MS } from "../commands/context/turns.ts";
import type { Engine } from "../engine/engine.ts";
import { runPaced, type WaitingWork } from "../runtime/pacing.ts";
import { sleep } from "../runtime/sleep.ts";

const SCRIPT_POLL_MS = 100;

/**
 * For work that locks no shard. Readers may wait for it, so it goes on during a long script. Its result is
 * undefined if it is cancelled.
 */
export function runLockFree<Result>(
  { services }: Engine,
  work: Generator<unknown, Result>,
  isCancelled: () => boolean = () => false,
): Promise<Result> {
  const pause = (): Promise<unknown> => services.yieldToClients();
  return runPaced(work, { sliceMs: SLICE_MS, pause, isCancelled }) as Promise<Result>;
}

/** It rests during a long script, because waiting for its locks would keep this worker from answering SCRIPT KILL. */
export async function runInBackground<Result>(
  { store, services }: Engine,
  work: WaitingWork<Result>,
): Promise<Result> {
  const pause = async (): Promise<void> => {
    await services.yieldToClients();
    while (store.longScripts.hasAny(services.config.workerCount)) await sleep(SCRIPT_POLL_MS);
  };
  await pause();
  return await runPaced(work, { sliceMs: SLICE_MS, pause }) as Result;
}
