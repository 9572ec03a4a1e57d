// One timer for everything that a thread does once a second, so that it wakes up only once for it.

export const SECOND_MS = 1000;

/** `lateMs` is how long after its time the timer has fired. */
type Listener = (lateMs: number) => void;

const listeners = new Set<Listener>();
let timer: ReturnType<typeof setInterval> | undefined;
let firedAtMs = 0;

/** Calls `listener` within a second, and then every second. Returns a function that stops that. */
export function everySecond(listener: Listener): () => void {
  if (listeners.size === 0) {
    firedAtMs = performance.now();
    timer = setInterval(fire, SECOND_MS);
  }
  listeners.add(listener);
  return (): void => {
    listeners.delete(listener);
    if (listeners.size === 0) clearInterval(timer);
  };
}

function fire(): void {
  const nowMs = performance.now();
  const lateMs = Math.max(0, nowMs - firedAtMs - SECOND_MS);
  firedAtMs = nowMs;
  for (const listener of listeners) listener(lateMs);
}
