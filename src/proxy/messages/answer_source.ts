// A response, and the source of a body that its client takes piece by piece.
import { totalBytes } from "../../bytes/piecewise_bytes.ts";
import { PIECE_BYTES_MAX } from "../resources/proxy_limits.ts";
import { type Bytes, partsReader } from "./body_source.ts";
import type { Header } from "./proxy_headers.ts";

/** Bytes that the taker owns, or the way in which the body has ended. */
export type Piece = Bytes | "end" | "cut";

export interface AnswerSource {
  /** Calls `take` once, now or later, with all that has arrived, up to a limit. */
  next(take: (piece: Piece) => void): void;
  /** Frees the source. Call it in any case, even after the end. Idempotent. */
  close(): void;
}

export interface ProxyAnswer {
  readonly status: number;
  readonly headers: Header[];
  /** The complete body as a list of parts, or a source for a body that is still arriving. */
  readonly body: readonly Bytes[] | AnswerSource;
}

/** Returns a source of copies, because the runtime does not report when it has sent a piece. */
export function sourceOf(parts: readonly Bytes[]): AnswerSource {
  const fill = partsReader(parts);
  let leftBytes = totalBytes(parts);
  return {
    next(take) {
      const piece = new Uint8Array(Math.min(leftBytes, PIECE_BYTES_MAX));
      leftBytes -= fill(piece);
      take(piece.length === 0 ? "end" : piece);
    },
    close() {},
  };
}
