// A request's body that is read piece by piece, and functions on lists of such pieces.
import { sleep } from "../../runtime/sleep.ts";
import { type Charge, freePiece } from "../resources/buffer_budget.ts";

export type Bytes = Uint8Array<ArrayBuffer>;

export interface BodySource {
  /** The length that the client has announced, if any. */
  readonly lengthBytes?: number | undefined;
  /**
   * Resolves to null at the end, and rejects if the body is cut. The caller owns the piece's
   * buffer. One call at a time.
   */
  read(): Promise<Bytes | null>;
  /** Frees the source. Call it once in any case, even after the end. */
  close(): void;
}

/** The memory that the runtime needs for a chunk in addition to its bytes. */
const CHUNK_OVERHEAD_BYTES = 256;
/** The most that is copied before other clients are served. New pages take about 1 ms per MiB. */
const COPIED_BYTES_MAX = 2 * 2 ** 20;

export const NO_BYTES: Bytes = new Uint8Array(0);

/**
 * Returns a function that fills a buffer with the next bytes of `parts`, and returns their number.
 */
export function partsReader(parts: readonly Bytes[]): (into: Bytes) => number {
  let index = 0, offset = 0;
  return (into) => {
    let filled = 0;
    while (filled < into.length && index < parts.length) {
      const part = parts[index], count = Math.min(part.length - offset, into.length - filled);
      if (count === 1) into[filled] = part[offset];
      else into.set(count === part.length ? part : part.subarray(offset, offset + count), filled);
      filled += count;
      offset = offset + count === part.length ? 0 : offset + count;
      if (offset === 0) index++;
    }
    return filled;
  };
}

/**
 * Reads a source to its end, and closes it. If the body is longer than `bytesMax` or the charge is
 * exhausted, returns a source for the whole body instead.
 */
export async function gather(
  source: BodySource,
  charge: Charge,
  bytesMax: number,
): Promise<Bytes | BodySource> {
  const parts: Bytes[] = [];
  try {
    for (let bytes = 0; bytes <= bytesMax && !charge.isExhausted;) {
      const piece = await source.read();
      if (piece === null) {
        source.close();
        const whole = await joinPieces(parts, bytes);
        charge.add(-parts.length * CHUNK_OVERHEAD_BYTES);
        return whole;
      }
      // A short piece may be a view of a long buffer.
      parts.push(piece.length < piece.buffer.byteLength ? piece.slice() : piece);
      bytes += piece.length;
      charge.add(piece.length + CHUNK_OVERHEAD_BYTES);
    }
  } catch (error) {
    source.close();
    throw error;
  }
  parts.reverse();
  const read = () => parts.length > 0 ? Promise.resolve(parts.pop()!) : source.read();
  return { lengthBytes: source.lengthBytes, read, close: () => source.close() };
}

/** Joins and frees pieces. Each is copied whole, because `freePiece()` allows no second view. */
async function joinPieces(pieces: readonly Bytes[], lengthBytes: number): Promise<Bytes> {
  const whole = new Uint8Array(lengthBytes);
  let at = 0;
  let pausedAt = 0;
  for (const piece of pieces) {
    if (at - pausedAt >= COPIED_BYTES_MAX) {
      pausedAt = at;
      await sleep(0);
    }
    whole.set(piece, at);
    at += piece.length;
    freePiece(piece);
  }
  return whole;
}
