// A large value that a connection receives directly into the store.
import { fillPieces, gatherPieces } from "../../bytes/piecewise_bytes.ts";
import { OUT_OF_LINE_BYTES_MIN, VECTORED_IO_BYTES_MAX } from "../../limits.ts";
import { LONG_VALUE_BYTES_MAX, type StagedBlock } from "../../store/store.ts";
import type { ClientSession } from "../../engine/client_session.ts";
import type { ReadBuffer, ReadBufferPool } from "./read_buffer.ts";

/**
 * Returns the minimum length of a value that is received directly into the store. Medium values
 * are normally buffered, because they would be copied again into their final form anyway. They
 * are not buffered in a transaction, or while the worker's read buffers are already large.
 */
export function uploadBytesMin(client: ClientSession, readBuffers: ReadBufferPool): number {
  return client.transaction?.isOpen || readBuffers.largeBytes > readBuffers.largeBytesMax
    ? OUT_OF_LINE_BYTES_MIN
    : LONG_VALUE_BYTES_MAX + 1;
}

export class Upload {
  /** The offset in the read buffer at which the value is left out, or -1 until it is complete. */
  stagedAt = -1;
  receivedBytes: number;
  /** The offset of the value within its request. */
  readonly #openAt: number;

  /** Moves the bytes received so far into `block`, and leaves the request's header in `input`. */
  constructor(readonly block: StagedBlock, input: ReadBuffer, requestAt: number, valueAt: number) {
    this.receivedBytes = input.filled - valueAt;
    this.#openAt = valueAt - requestAt;
    fillPieces(block, 0, input.bytes.subarray(valueAt, input.filled));
    input.filled = valueAt;
  }

  /** Returns the memory for the next read. */
  nextPiece(): Uint8Array {
    return this.block.piece(this.receivedBytes, VECTORED_IO_BYTES_MAX);
  }

  /** Returns the memory for the next vectored read. */
  nextPieces(): Uint8Array[] {
    const { block, receivedBytes: from } = this, pieces: Uint8Array[] = [];
    gatherPieces(block, from, Math.min(block.lengthBytes, from + VECTORED_IO_BYTES_MAX), pieces);
    return pieces;
  }

  /** Marks the value as complete. Returns the input length that includes the CRLF after it. */
  complete(): number {
    this.stagedAt = this.#openAt;
    return this.#openAt + 2;
  }
}
