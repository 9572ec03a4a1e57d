// Starts several threads with an engine each on one store, like a server's workers, and collects
// their results.
import { createInboxMemory, Inbox } from "../../../src/process/inbox.ts";
import type { StoreMemory } from "../../../src/store/store.ts";
import type { SharedMemories } from "./engine_path.ts";

/** What each thread is sent. */
export interface EngineTask<T> {
  readonly shared: SharedMemories;
  readonly task: T;
}

/** Makes this thread a worker of `runEngineWorkers()`, which receives the result of `run`. */
export function serveEngineTask<T, R>(run: (task: EngineTask<T>) => Promise<R>): void {
  const scope = self as unknown as Pick<Worker, "onmessage" | "postMessage">;
  scope.onmessage = async ({ data }) => scope.postMessage(await run(data));
  scope.postMessage("loaded");
}

/**
 * Runs the module at `url` in `count` threads; `label` names the run in errors. They start together
 * once all have loaded, which takes long on a busy machine. Throws if one then runs for more than
 * `msMax`.
 */
export async function runEngineWorkers<T, R>(
  url: URL,
  count: number,
  store: StoreMemory,
  task: T,
  label: string,
  msMax: number,
  cacheBytes?: Uint8Array,
): Promise<R[]> {
  const inboxes = Array.from({ length: count }, () => createInboxMemory());
  const workers = inboxes.map(() => new Worker(url, { type: "module" }));
  const timers: ReturnType<typeof setTimeout>[] = [];
  const nextMessage = (workerIndex: number): Promise<R> =>
    new Promise((resolve, reject) => {
      workers[workerIndex].onmessage = ({ data }) => resolve(data);
      workers[workerIndex].onerror = (event) => {
        event.preventDefault();
        reject(new Error(`${label}, worker ${workerIndex}: ${event.message}`));
      };
    });
  try {
    await Promise.all(workers.map((_, workerIndex) => nextMessage(workerIndex)));
    return await Promise.all(
      workers.map((worker, workerIndex) =>
        new Promise<R>((resolve, reject) => {
          nextMessage(workerIndex).then(resolve, reject);
          timers.push(setTimeout(() => {
            // The cursors tell a lost wake-up from a worker that has never received anything.
            const { head, tail } = new Inbox(inboxes[workerIndex]);
            const inbox = `its inbox is read to ${head} of ${tail}`;
            reject(new Error(`${label}: worker ${workerIndex} does not end; ${inbox}`));
          }, msMax));
          const message: EngineTask<T> = {
            shared: { store, inboxes, workerIndex, cacheBytes },
            task,
          };
          worker.postMessage(message);
        })
      ),
    );
  } finally {
    timers.forEach((timer) => clearTimeout(timer));
    for (const worker of workers) worker.terminate();
  }
}
