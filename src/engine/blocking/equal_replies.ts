// The detection of equal long replies, so that the clients that one write unblocks share one copy.
import { Buffer } from "node:buffer";
import { piecesOf } from "../../bytes/piecewise_bytes.ts";
import { SHARED_MESSAGE_BYTES_MIN } from "../../limits.ts";
import type { ReplyWriter } from "../../protocol/reply_writer.ts";

/** The number of different replies that are remembered. Each new reply is compared with them. */
const REPLIES_MAX = 32;

/** Whether the output is long enough to be worth sharing. */
export function isLongReply(out: ReplyWriter["out"]): boolean {
  return out.position >= SHARED_MESSAGE_BYTES_MIN || out.segments.length > 0;
}

export class EqualReplies {
  /** The remembered replies, newest first. */
  readonly #replies: Uint8Array[] = [];

  /**
   * Empties `out`, and returns its bytes, which must not be changed. If they equal a remembered
   * reply, returns that array instead of allocating one.
   */
  take(out: ReplyWriter["out"]): Uint8Array {
    const lengthBytes = out.segments.reduce(
      (sum, { endBytes }) => sum + endBytes,
      out.position + out.valueBytes,
    );
    const known = this.#replies.find((each) => each.length === lengthBytes && holds(out, each));
    if (known !== undefined) {
      out.discard();
      return known;
    }
    const reply = out.takeBytes();
    if (this.#replies.unshift(reply) > REPLIES_MAX) this.#replies.pop();
    return reply;
  }

  forget(reply: Uint8Array): void {
    const index = this.#replies.indexOf(reply);
    if (index >= 0) this.#replies.splice(index, 1);
  }
}

/** Whether the output equals `reply`, which has the same length. */
function holds(out: ReplyWriter["out"], reply: Uint8Array): boolean {
  let at = 0;
  for (const piece of outputPieces(out)) {
    if (Buffer.compare(piece, reply.subarray(at, at + piece.length)) !== 0) return false;
    at += piece.length;
  }
  return true;
}

function* outputPieces(out: ReplyWriter["out"]): Generator<Uint8Array> {
  for (const { chunk, endBytes, source } of out.segments) {
    if (chunk !== null) yield chunk.bytes.subarray(0, endBytes);
    else yield* piecesOf(source, 0, source.lengthBytes);
  }
  yield out.bytes.subarray(0, out.position);
}
