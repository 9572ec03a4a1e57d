// The preload of `held_script.ts`. A thread that logs `is held` blocks until the file that the URL's
// parameter `path` names is not empty. Its `performance.now()` then skips a second for each byte.
import { isInheritedCopy, isThreadCopy, preloadInThreads } from "../servers/thread_preload.ts";

const POLL_MS = 10;
const path = new URL(import.meta.url).searchParams.get("path")!;

function hold(): void {
  const sleeper = new Int32Array(new SharedArrayBuffer(4));
  while (Deno.statSync(path).size === 0) Atomics.wait(sleeper, 0, 0, POLL_MS);
  const skippedMs = 1000 * Deno.statSync(path).size;
  const readMs = performance.now.bind(performance);
  performance.now = () => readMs() + skippedMs;
}

if (isThreadCopy(import.meta.url)) {
  const scope = self as unknown as { postMessage(...args: { type?: string }[]): void };
  const post = scope.postMessage.bind(scope);
  scope.postMessage = (...args) => {
    post(...args);
    if (args[0].type === "log" && JSON.stringify(args[0]).includes('"is held"')) hold();
  };
}
if (!isInheritedCopy(import.meta.url)) preloadInThreads(import.meta.url, "after");
