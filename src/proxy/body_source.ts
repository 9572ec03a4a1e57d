// A body that is read piece by piece: a request's, the upstream's, or a cached one.
import { BLOCK_BYTES, type Charge, freePiece } from "./buffer_budget.ts";

export type Bytes = Uint8Array<ArrayBuffer>;

export interface BodySource {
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
/** Pieces of this size take a tenth less CPU than whole blocks. */
const COPIED_PIECE_BYTES = 32_768;
/** A body is slow if it takes longer than PROMPT_MS, plus the time for its bytes at this rate. */
const PROMPT_MS = 250, PROMPT_BYTES_PER_MS = 16_384;
/** A timer can fire before the bytes that arrived while the thread was busy have been read. */
const RECHECK_MS = 25;
/** A read of bytes that have arrived resolves within this many microtasks. */
const READ_MICROTASKS_MAX = 8;

/**
 * Returns a function that fills a buffer with the next bytes of `parts`, and returns their number.
 */
export function partsReader(parts: readonly Bytes[]): (into: Bytes) => number {
  let index = 0, offset = 0;
  return (into) => {
    let filled = 0;
    while (filled < into.length && index < parts.length) {
      const part = parts[index], count = Math.min(part.length - offset, into.length - filled);
      into.set(count === part.length ? part : part.subarray(offset, offset + count), filled);
      filled += count;
      offset = offset + count === part.length ? 0 : offset + count;
      if (offset === 0) index++;
    }
    return filled;
  };
}

export function totalBytes(parts: readonly Bytes[]): number {
  return parts.reduce((sum, part) => sum + part.length, 0);
}

/** Returns a source of copies, because the runtime does not report when it has sent a piece. */
export function sourceOf(parts: readonly Bytes[]): BodySource {
  const fill = partsReader(parts);
  let leftBytes = totalBytes(parts);
  const read = () => {
    const piece = new Uint8Array(Math.min(leftBytes, COPIED_PIECE_BYTES));
    leftBytes -= fill(piece);
    return Promise.resolve(piece.length === 0 ? null : piece);
  };
  return { read, close() {} };
}

/**
 * Reads a source to its end, and closes it. If the body is longer than `bytesMax` or the charge is
 * exhausted, returns a source for the whole body instead. With `isBorrowed`, the result is valid
 * only until the charge is released.
 */
export async function gather(
  source: BodySource,
  charge: Charge,
  bytesMax: number,
  isBorrowed = false,
): Promise<Bytes | BodySource> {
  const parts: Bytes[] = [];
  try {
    for (let bytes = 0; bytes <= bytesMax && !charge.isExhausted;) {
      const piece = await source.read();
      if (piece === null) {
        source.close();
        const whole = isBorrowed ? charge.allocate(bytes) : new Uint8Array(bytes);
        partsReader(parts)(whole);
        parts.forEach(freePiece);
        charge.add(-parts.length * CHUNK_OVERHEAD_BYTES - (isBorrowed ? bytes : 0));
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
  return { read, close: () => source.close() };
}

/**
 * Returns a body as one part if all of it has already arrived, because a response that is streamed
 * costs twice as much. Otherwise returns a source for it, without waiting.
 */
export async function wholeIfArrived(
  source: BodySource,
  lengthBytes: number,
): Promise<Bytes[] | BodySource> {
  if (lengthBytes > BLOCK_BYTES) return source;
  const reads = [source.read()], parts: Bytes[] = [];
  reads[0].then((piece) => piece?.length === lengthBytes && parts.push(piece), () => {});
  for (let i = 0; i < READ_MICROTASKS_MAX && parts.length === 0; i++) await null;
  if (parts.length > 0) return source.close(), parts;
  return { read: () => reads.pop() ?? source.read(), close: () => source.close() };
}

/**
 * Calls `onSlow` if a body that starts now arrives so slowly that its client should see progress.
 * Returns a function to call at the body's end.
 */
export function whenSlow(receivedBytes: () => number, onSlow: () => void): () => void {
  const startedAtMs = performance.now();
  const check = (isRecheck: boolean) => {
    const leftMs = startedAtMs + PROMPT_MS + receivedBytes() / PROMPT_BYTES_PER_MS -
      performance.now();
    if (leftMs <= 0 && isRecheck) return onSlow();
    timer = setTimeout(check, Math.max(leftMs, RECHECK_MS), leftMs <= 0);
  };
  let timer = setTimeout(check, PROMPT_MS, false);
  return () => clearTimeout(timer);
}
