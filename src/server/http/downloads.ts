// Large response bodies, which are streamed in pieces.
//
// Each holds memory or pins a value, so a download ends if its client stops reading.
import { LARGE_PIECE_BYTES } from "../../limits.ts";
import { COUNTER } from "../../telemetry/metrics.ts";
import { joinPieces } from "../../bytes/piecewise_bytes.ts";
import type { ValueSource } from "../../protocol/reply_buffer.ts";
import type { Turns } from "../loop_turns.ts";
import { ReplyBudget } from "./reply_budget.ts";

/** Each piece has a buffer of its own. A consumer that stops early must call `return()`. */
export type Pieces = AsyncGenerator<Uint8Array<ArrayBuffer>, void, void>;

interface Download {
  takenAtMs: number;
  end: (error: Error) => void;
}

export class Downloads {
  /**
   * Whether the reader sends each piece before it requests the next, as the runtime does. A test
   * that collects a body keeps all pieces.
   */
  isSentAtOnce = false;
  readonly #open = new Set<Download>();
  readonly #counters: Float64Array;
  readonly #turns: Turns;

  constructor(
    counters: Float64Array,
    turns: Turns,
    readonly budget: ReplyBudget = new ReplyBudget(Infinity),
  ) {
    this.#counters = counters;
    this.#turns = turns;
  }

  /**
   * Streams the pieces, and counts `heldBytes` as output memory meanwhile. Calls `release` exactly
   * once, when the stream has ended or was abandoned.
   */
  stream(
    pieces: Pieces,
    release: () => void,
    heldBytes = 0,
  ): ReadableStream<Uint8Array<ArrayBuffer>> {
    const open = this.#open, counters = this.#counters, turns = this.#turns;
    const sent = this.isSentAtOnce ? freeingPieces(pieces) : pieces;
    const endHold = heldBytes > 0 ? this.budget.hold(heldBytes) : null;
    counters[COUNTER.outputBytesNow] += heldBytes;
    const finish = () => {
      if (!open.delete(download)) return;
      counters[COUNTER.outputBytesNow] -= heldBytes;
      release();
      endHold?.();
    };
    const download: Download = { takenAtMs: performance.now(), end: () => {} };
    open.add(download);
    return new ReadableStream({
      start(controller) {
        download.end = (error) => {
          controller.error(error);
          finish();
        };
      },
      async pull(controller) {
        download.takenAtMs = performance.now();
        const { done, value } = await sent.next();
        if (!open.has(download)) return;
        if (done) {
          finish();
          controller.close();
        } else {
          counters[COUNTER.bytesOut] += value.length;
          controller.enqueue(value);
          if (turns.isDue) await turns.wait();
        }
      },
      cancel: finish,
    });
  }

  /** Ends the downloads that have stalled for `stallMs`. */
  sweep(stallMs: number): void {
    const nowMs = performance.now();
    for (const download of this.#open) {
      if (nowMs - download.takenAtMs >= stallMs) {
        download.end(new Error(`the body was not read for ${stallMs / 1000} s`));
      }
    }
  }
}

/** Yields copies of a source's pieces, because a stream cannot take shared memory. */
export async function* sourcePieces(source: ValueSource): Pieces {
  for (let at = 0; at < source.lengthBytes;) {
    const piece = source.piece(at, LARGE_PIECE_BYTES).slice() as Uint8Array<ArrayBuffer>;
    at += piece.length;
    yield piece;
  }
}

/** Frees each piece after its use, since the garbage collector would let most of them accumulate. */
async function* freeingPieces(pieces: Pieces): Pieces {
  let previous: Uint8Array<ArrayBuffer> | null = null;
  for await (const piece of pieces) {
    yield piece;
    // The reader has finished with the previous piece. The runtime has its own copy of any unsent
    // part.
    previous?.buffer.transfer(0);
    previous = piece;
  }
}

/** Copies all bytes of a source, and releases it. */
export function sourceBytes(source: ValueSource): Uint8Array<ArrayBuffer> {
  const bytes = joinPieces(source, 0, source.lengthBytes);
  source.release();
  return bytes;
}
