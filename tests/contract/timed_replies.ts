// The comparison of replies that contain times, which two servers read at different moments.

const SECOND_MS = 1000;
/** The commands whose integers are all times, and the unit of those times. */
const UNITS: readonly (readonly [command: RegExp, unitMs: number])[] = [
  [/^(?:h?(?:ttl|expiretime)|lastsave|object idletime)\b/i, SECOND_MS],
  [/^h?p(?:ttl|expiretime)\b/i, 1],
];

/** Returns a function that gives an upper bound of the milliseconds since this call. */
export function startStopwatch(): () => number {
  const startedAtMs = Date.now();
  return () => Date.now() - startedAtMs + 1;
}

/**
 * Whether two times differ by at most `elapsedMs`, rounded up to their unit. Negative numbers are
 * codes, such as −1 for no TTL, and must be equal.
 */
export function isSameTime(a: number, b: number, unitMs: number, elapsedMs: number): boolean {
  return a === b || Math.min(a, b) >= 0 && Math.abs(a - b) <= Math.ceil(elapsedMs / unitMs);
}

/**
 * Whether `call` returns times, and the two replies have the same ones. `elapsedMs` must span from
 * before either server set the times until both have replied.
 */
export function hasSameTimes(call: string, a: unknown, b: unknown, elapsedMs: number): boolean {
  const unitMs = UNITS.find(([command]) => command.test(call))?.[1];
  if (unitMs === undefined) return false;
  if (Array.isArray(a) && Array.isArray(b)) {
    return a.length === b.length && a.every((each, i) => hasSameTimes(call, each, b[i], elapsedMs));
  }
  return typeof a === "number" && typeof b === "number" && isSameTime(a, b, unitMs, elapsedMs);
}
