// Gives a node a clock of its own for a trial: one that runs faster or slower than the machine's, or is put back while it runs.
// Preloaded (`deno run --preload`), with what it does in its address, it comes before every thread of the process.
const { searchParams } = new URL(import.meta.url);
const SPEED = Number(searchParams.get("speed") ?? 1);
const PUT_BACK_MS = Number(searchParams.get("back") ?? 0);
/** So long after the start: what the node has done by then went by a later time. */
const PUT_BACK_AFTER_MS = Number(searchParams.get("after") ?? 5000);

const readMs = performance.now.bind(performance), readWallMs = Date.now;
const ownOriginMs = performance.timeOrigin;
/** The process's start. Both times are the same there, and all threads go on from that moment. */
const startMs = Number(searchParams.get("from") ?? ownOriginMs);
const originMs = startMs + (ownOriginMs - startMs) * SPEED;

Object.defineProperty(performance, "timeOrigin", { value: originMs });
performance.now = () => readMs() * SPEED;
Date.now = () => {
  const passedMs = readWallMs() - startMs;
  const putBackMs = passedMs > PUT_BACK_AFTER_MS ? PUT_BACK_MS : 0;
  return Math.round(startMs + passedMs * SPEED - putBackMs);
};
const { setTimeout: setRealTimeout, setInterval: setRealInterval } = globalThis;
type Callback = (...args: unknown[]) => void;
Object.assign(globalThis, {
  setTimeout: (run: Callback, ms = 0, ...args: unknown[]) =>
    setRealTimeout(run, ms / SPEED, ...args),
  setInterval: (run: Callback, ms = 0, ...args: unknown[]) =>
    setRealInterval(run, ms / SPEED, ...args),
  Worker: class extends Worker {
    constructor(url: string | URL, options?: WorkerOptions) {
      const own = new URL(import.meta.url);
      own.searchParams.set("from", String(startMs));
      own.searchParams.set("run", String(url));
      super(own, options);
    }
  },
});

interface ThreadMessage {
  readonly data: unknown;
  stopImmediatePropagation(): void;
}
interface ThreadScope {
  addEventListener(type: "message", listener: (event: ThreadMessage) => void): void;
  removeEventListener(type: "message", listener: (event: ThreadMessage) => void): void;
  dispatchEvent(event: unknown): boolean;
}

const run = searchParams.get("run");
if (run !== null) {
  // What is sent to a thread before it listens would be lost.
  const thread = globalThis as unknown as ThreadScope, early: unknown[] = [];
  const keep = (event: ThreadMessage) => {
    event.stopImmediatePropagation();
    early.push(event.data);
  };
  thread.addEventListener("message", keep);
  await import(run);
  thread.removeEventListener("message", keep);
  for (const data of early) thread.dispatchEvent(new MessageEvent("message", { data }));
}
