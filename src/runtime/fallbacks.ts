// Records which of Deno's internals the process does without, because they are not as expected.
//
// Each is checked when its module loads or at its first use, since checking all would load them all.
import { adapter } from "./adapter.ts";
import { runtimeName } from "./runtime_name.ts";

/** What is lost with each internal. */
const CONSEQUENCES = {
  sockets: "reads and writes take more CPU",
  "event-loop": "io_uring and epoll are not used",
  listeners: "accepting connections takes more CPU",
  keepalive: "TCP keepalive starts after the system's default time",
  text: "decoding text takes more CPU",
  zstd: "compression takes more CPU",
  "http-requests": "reading HTTP requests takes more CPU",
  "http-responses": "building HTTP responses takes more CPU",
  http2: "the proxy relays HTTP/2 with TLS through a loopback port",
  "fetch-bodies": "streamed requests to a model server lose their Content-Length",
  "websocket-close": "a WebSocket that ignores a close stays open",
  spans: "spans are not named after their routes",
} as const;

export type Fallback = keyof typeof CONSEQUENCES;

const FALLBACKS = Object.keys(CONSEQUENCES) as Fallback[];

/** The internals that only Deno has. On another runtime, their absence is no news. */
const DENO_ONLY: readonly Fallback[] = [
  "sockets",
  "keepalive",
  "http-requests",
  "http-responses",
  "http2",
  "fetch-bodies",
  "websocket-close",
];

/** One bit for each fallback. It is this thread's own until `shareFallbacks()`. */
let taken: Int32Array = new Int32Array(1);
let log: ((text: string) => void) | null = null;

/** Logs a fallback, unless any thread has done so. */
export function noteFallback(name: Fallback): void {
  if (adapter !== null && DENO_ONLY.includes(name)) return;
  const bit = 1 << FALLBACKS.indexOf(name);
  if ((Atomics.or(taken, 0, bit) & bit) !== 0) return;
  log?.(`runtime fallback "${name}" on ${runtimeName}: ${CONSEQUENCES[name]}`);
}

export function takenFallbacks(): Fallback[] {
  const bits = Atomics.load(taken, 0);
  return FALLBACKS.filter((_, index) => (bits & 1 << index) !== 0);
}

/** Moves this thread's record into four bytes that all workers share, and starts to log. */
export function shareFallbacks(memory: SharedArrayBuffer, logLine: (text: string) => void): void {
  const earlier = takenFallbacks();
  taken = new Int32Array(memory);
  log = logLine;
  earlier.forEach(noteFallback);
}
