// The interface between the native event loop and its two back ends, io_uring and epoll.
import { EAGAIN, EINTR } from "../libc.ts";

/** One buffer, or several for a vectored call. */
export type Buffers = Uint8Array | readonly Uint8Array[];

/** A special buffer. A read into it transfers nothing, and finishes when there is input. */
export const READINESS: Uint8Array = new Uint8Array(0);

/** A socket as a back end sees it. At most one read and one write are in flight. */
export interface PolledSocket {
  readonly fd: number;
  /**
   * The buffers of the operations in flight, or null. The kernel may use them until the operation
   * has finished.
   */
  readonly reading: Buffers | null;
  readonly writing: Buffers | null;
  /** Whether a read may find data without waiting. The back end maintains this flag. */
  mayHaveInput: boolean;
  /** `result` is a byte count, or a negated error number. */
  finishRead(result: number): void;
  finishWrite(result: number): void;
}

export interface Poller {
  readonly name: "uring" | "epoll";
  /** Operations were started that the kernel has not seen yet. */
  readonly hasQueued: boolean;
  /** The descriptor given to `watch()` has become readable. The loop clears this flag. */
  isWatchedReady: boolean;

  add(socket: PolledSocket): void;
  /** Call before closing the descriptor, with nothing in flight. */
  remove(socket: PolledSocket): void;
  startRead(socket: PolledSocket): void;
  startWrite(socket: PolledSocket): void;
  /** Makes one `poll()` return when `fd` becomes readable. All calls must pass the same `fd`. */
  watch(fd: number): void;
  /**
   * Submits queued operations and finishes those that are done. Returns their number, which may be
   * 0 even after a wait.
   */
  poll(mayWait: boolean): number;
  /** Signals the loop's eventfd as soon as `poll()` has something to do. */
  enableSignal(): void;
  disableSignal(): void;
}

/**
 * Whether a receive or send with this result has transferred nothing and must be repeated. Any
 * other error ends the connection.
 */
export function isRetryable(result: number): boolean {
  return result === -EAGAIN || result === -EINTR;
}

export function lengthOf(buffers: Buffers): number {
  if (buffers instanceof Uint8Array) return buffers.length;
  let bytes = 0;
  for (const buffer of buffers) bytes += buffer.length;
  return bytes;
}
