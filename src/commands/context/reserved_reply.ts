// A reply whose memory is reserved while its command reads in time slices.
import type { ReplyWriter, ValueSource } from "../../protocol/reply_writer.ts";
import type { WaitingWork } from "../../runtime/pacing.ts";
import type { CommandContext, Finish } from "./context.ts";
import type { ReplyMemory, Reservation } from "./reply_memory.ts";

/** The parts of the context that a reply needs. They stay valid while its command yields. */
export type ReplyOwner = Pick<CommandContext, "runners" | "session" | "isInTransaction">;

export abstract class ReservedReply {
  readonly #memory: ReplyMemory;
  readonly #reservation: Reservation;

  /** `argumentBytes` is the memory of the command's copy of its arguments. */
  constructor({ runners, session, isInTransaction }: ReplyOwner, argumentBytes: number) {
    const free = (): void => this.free();
    this.#memory = runners.replyMemory;
    this.#reservation = this.#memory.open(session, !isInTransaction, argumentBytes, free);
  }

  /**
   * Runs the work that builds this reply, whose result is null or an error. If the work fails or is
   * cancelled, the memory is released.
   */
  *build(work: WaitingWork<string | null>): WaitingWork<Finish> {
    let isBuilt = false;
    try {
      const error = yield* work;
      if (error !== null) return (reply) => reply.error(error);
      isBuilt = true;
      return (reply) => this.write(reply);
    } finally {
      if (!isBuilt) this.release();
    }
  }

  /** Like `reserve()`, for an estimate, which is never too large. */
  expect(bytes: number): WaitingWork<string | null> {
    return this.reserve(Math.min(bytes, this.replyBytesMax));
  }

  /** Writes the finished reply. It must call `release()` or write a `source()`. */
  protected abstract write(reply: ReplyWriter): void;

  /** Frees the reply's buffers. */
  protected abstract free(): void;

  protected get replyBytesMax(): number {
    return this.#memory.replyBytesMaxOf(this.#reservation.session);
  }

  protected get mayWait(): boolean {
    return this.#reservation.mayWait;
  }

  /** Waits until the reply may take `bytes`. Returns null, or the error to reply with. */
  protected reserve(bytes: number): WaitingWork<string | null> {
    return this.#memory.reserve(this.#reservation, bytes);
  }

  protected release(): void {
    this.#memory.release(this.#reservation);
  }

  /** Returns a source of `bytes`, which holds the memory of a reply of `replyBytes` until it is sent. */
  protected source(bytes: Uint8Array, replyBytes: number): ValueSource {
    this.#memory.handOver(this.#reservation, replyBytes);
    return {
      lengthBytes: bytes.length,
      isOwned: true,
      piece: (offset, bytesMax) => bytes.subarray(offset, offset + bytesMax),
      release: () => this.release(),
    };
  }
}
