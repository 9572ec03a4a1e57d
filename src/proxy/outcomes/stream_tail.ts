// Passes a stream on, and keeps its last bytes to tell how it has ended.
//
// The transport cannot tell. Model servers report a failure in an event and then end normally, and
// many clients disconnect at the last event. Only reports depend on this, so no event is parsed.
import { latin1 } from "../../bytes/latin1.ts";
import type { Ending } from "../../telemetry/proxy_requests.ts";
import type { Piece, ProxyAnswer } from "../messages/answer_source.ts";

const TAIL_BYTES = 1024;
/** Quotes and line breaks in a model's text are escaped, so that cannot match. */
const ERROR_EVENT =
  /\n(?:event: ?(?:error|response\.failed)\b|(?:data: ?)?\{"(?:error": ?[{"]|type": ?"error"))/;
/** These two are applied to the last line. */
const MIDDLE_EVENT = /"finish_reason": ?null|"done": ?false|"type": ?"[\w.]+[._]delta"/;
const LAST_EVENT = /^data: ?\[DONE\]$|"type": ?"message_stop"|"done": ?true|"total_tokens": ?\d/;

export class StreamTail {
  /** A ring. The stream is preceded by a line break. */
  readonly #bytes: Uint8Array = new Uint8Array(TAIL_BYTES).fill(10);
  #at = 0;

  /** Returns the body to send instead. */
  watch(body: ProxyAnswer["body"]): ProxyAnswer["body"] {
    if (!("next" in body)) {
      for (const part of body) this.#keep(part);
      return body;
    }
    let take: (piece: Piece) => void;
    const onPiece = (piece: Piece): void => {
      if (typeof piece !== "string") this.#keep(piece);
      take(piece);
    };
    return {
      next(taker): void {
        take = taker;
        body.next(onPiece);
      },
      close: () => body.close(),
    };
  }

  /** Corrects the ending that the transport has seen. */
  endingAfter(ending: Ending): Ending {
    const ring = latin1(this.#bytes);
    const text = (ring.slice(this.#at) + ring.slice(0, this.#at)).trimEnd();
    const line = text.slice(text.lastIndexOf("\n") + 1);
    if (ending === "broken" || ERROR_EVENT.test(text)) return "broken";
    const isLast = LAST_EVENT.test(line);
    if (isLast === MIDDLE_EVENT.test(line)) return ending;
    return isLast ? "whole" : ending === "whole" ? "broken" : ending;
  }

  #keep(piece: Uint8Array): void {
    // A long piece must get no second view; see `freePiece()`.
    const kept = piece.length > TAIL_BYTES ? piece.slice(-TAIL_BYTES) : piece;
    const roomBytes = TAIL_BYTES - this.#at;
    if (kept.length <= roomBytes) this.#bytes.set(kept, this.#at);
    else {
      this.#bytes.set(kept.subarray(0, roomBytes), this.#at);
      this.#bytes.set(kept.subarray(roomBytes));
    }
    this.#at = (this.#at + kept.length) % TAIL_BYTES;
  }
}
