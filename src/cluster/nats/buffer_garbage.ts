// Frees the buffers of messages that have been sent or received.
//
// The NATS client copies each message several times. V8 would collect the copies only once there
// are 64 MB or more of them, because they add almost nothing to its heap.

/** The message bytes between two collections of the young generation. */
const MINOR_BYTES = 2 * 2 ** 20;
/** A message of this size arrives so slowly that its buffers reach the old generation. */
export const LARGE_BYTES_MIN = 262_144;
/** The bytes of such messages between two full collections. */
const MAJOR_BYTES = 16 * 2 ** 20;

/** `gc` is defined by V8's `--expose-gc`. */
const runtime = globalThis as { gc?(options?: { type: "minor" }): void };
let youngBytes = 0, oldBytes = 0;

export function noteSent(bytes: number): void {
  if ((youngBytes += bytes) < MINOR_BYTES) return;
  youngBytes = 0;
  runtime.gc?.({ type: "minor" });
}

export function noteReceived(bytes: number): void {
  if (bytes < LARGE_BYTES_MIN || (oldBytes += bytes) < MAJOR_BYTES) return noteSent(bytes);
  youngBytes = oldBytes = 0;
  runtime.gc?.();
}
