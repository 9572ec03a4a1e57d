// Gives a node a clock that runs fast or slow, or steps back. It is loaded into every thread with
// `deno run --preload`, and configured by the query of its URL.
const { searchParams } = new URL(import.meta.url);
const SPEED = Number(searchParams.get("speed") ?? 1);
const PUT_BACK_MS = Number(searchParams.get("back") ?? 0);
/** The delay from startup to the backward step. */
const PUT_BACK_AFTER_MS = Number(searchParams.get("after") ?? 5000);

const readMs = performance.now.bind(performance), readWallMs = Date.now;
const ownOriginMs = performance.timeOrigin;
/** The start of the process, where the real and the skewed clock agree for all threads. */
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
  // Messages that arrive before a thread listens would be lost.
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
