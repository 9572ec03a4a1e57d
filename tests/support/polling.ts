// Polling for a condition, with a time limit.

/** Generous, because it only decides how long a failing test takes. */
const TIMEOUT_MS = 60_000;
/** The pauses after a synchronous read, and after an asynchronous one, which is often a request. */
const LOCAL_PAUSE_MS = 2;
const REQUEST_PAUSE_MS = 20;

/** What is awaited, for the error message. A function is called only after the timeout. */
type Description = string | (() => string);

/** Calls `read` until it returns a truthy value, and returns that value. Throws on timeout. */
export function until<Value>(
  what: Description,
  read: () => Value | Promise<Value>,
): Promise<NonNullable<Value>>;
/** Calls `read` until `holds` accepts its value, and returns that value. Throws on timeout. */
export function until<Value>(
  what: Description,
  read: () => Value | Promise<Value>,
  holds: (value: Value) => boolean,
  timeoutMs?: number,
): Promise<Value>;
export async function until<Value>(
  what: Description,
  read: () => Value | Promise<Value>,
  holds: (value: Value) => boolean = Boolean,
  timeoutMs: number = TIMEOUT_MS,
): Promise<Value> {
  const deadlineMs = performance.now() + timeoutMs;
  for (;;) {
    const result = read(), value = await result;
    if (holds(value)) return value;
    if (performance.now() >= deadlineMs) {
      const text = typeof what === "string" ? what : what();
      throw new Error(`Not within ${timeoutMs} ms: ${text}: last seen ${JSON.stringify(value)}`);
    }
    const pauseMs = result instanceof Promise ? REQUEST_PAUSE_MS : LOCAL_PAUSE_MS;
    await new Promise((resolve) => setTimeout(resolve, pauseMs));
  }
}
