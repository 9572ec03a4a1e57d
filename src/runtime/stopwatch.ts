// A monotonic clock for timing commands. It takes 28 ns, and `performance.now()` takes 83.
import { boundLibc } from "./libc.ts";

const CLOCK_MONOTONIC = 1;
/** A `struct timespec`, and the indexes of the low halves of its two fields. */
const timespec = new Uint8Array(new ArrayBuffer(16)), fields = new Uint32Array(timespec.buffer);
const SECONDS = 0, NANOSECONDS = 2;

/**
 * Returns the time in ms from an arbitrary origin, which changes when the thread calls
 * `bindLibc()`. It can be compared only with other results of this function.
 */
export function stopwatchMs(): number {
  const libc = boundLibc();
  if (libc === null) return performance.now();
  libc.clock_gettime(CLOCK_MONOTONIC, timespec);
  return fields[SECONDS] * 1e3 + fields[NANOSECONDS] * 1e-6;
}
