// The protocol-independent interface through which commands reply.
import type { PiecewiseBytes } from "../bytes/piecewise_bytes.ts";
import type { ReplyBuffer, ValueSource } from "./reply_buffer.ts";

export type { ValueSource };

/** A writer for replies that are not sent. */
export interface DroppingWriter extends ReplyWriter {
  /** Discards what was written. */
  drop(): void;
  createBuffered(): ReplyWriter;
}

/** Encodes replies for one protocol. Each call appends one reply or the header of an aggregate. */
export interface ReplyWriter {
  readonly out: ReplyBuffer;
  /**
   * Sets the point to which `rewind()` returns, which may be inside a reply. Replaces any earlier
   * mark.
   */
  mark(): void;
  /**
   * Discards everything since the mark, and may be called repeatedly. Use this instead of
   * `out.rewind()`, which would not restore the writer's own state.
   */
  rewind(): void;
  /**
   * Creates a writer of the same protocol with its own buffer, whose replies can later be moved to
   * this one. Absent if the protocol does not allow that.
   */
  createBuffered?(): ReplyWriter;
  /**
   * Creates a writer of the same protocol and version for one reply that is built over several time
   * slices. Absent in writers that serve only fixed commands.
   */
  createDetached?(): ReplyWriter;
  /** Moves the complete reply of such a writer here. It may be an element of an aggregate. */
  attach?(detached: ReplyWriter): void;
  /**
   * Writes a long reply that never changes. `cache` keeps its bytes, so `write` runs once for each
   * protocol version. Absent if the protocol's replies cannot be cached.
   */
  cachedReply?(cache: Uint8Array[], write: (reply: ReplyWriter) => void): void;
  /** `+OK`. */
  ok(): void;
  /** A simple string: ASCII without CR and LF. */
  status(text: string): void;
  /** An error with its code first: `ERR syntax error`. CR and LF are replaced by spaces. */
  error(text: string): void;
  /** An integer within ±2^53. */
  integer(value: number): void;
  /** A signed 64-bit integer. */
  bigInteger(value: bigint): void;
  /** A binary-safe bulk string. */
  bulk(bytes: Uint8Array, start: number, end: number): void;
  /** A string, sent as UTF-8. */
  bulkText(text: string): void;
  /**
   * A bulk string from the store: `lengthBytes` at offset `start`. `words`, `bytes` and `memory`
   * are views of the same memory. Without `memory`, `start` must be a multiple of 4, and short copies
   * take three times as long. Up to 8 more bytes may be read. The content may be torn, so the caller
   * validates the read.
   */
  bulkWords(
    words: Int32Array,
    bytes: Uint8Array,
    start: number,
    lengthBytes: number,
    memory?: DataView,
  ): void;
  /** A copy of the bytes `[start, end)`. They may be torn, so the caller validates the read. */
  bulkPieces(from: PiecewiseBytes, start: number, end: number): void;
  /** A bulk string that is sent in place. The writer releases `source`. */
  bulkSource(source: ValueSource): void;
  /** A null bulk string. */
  nil(): void;
  /** A null array. */
  nilArray(): void;
  /** An array header. `count` elements follow. */
  array(count: number): void;
  /** The header of a push message in RESP3, or of an array in RESP2. */
  push(count: number): void;
  /** Resumes an array whose reply was interrupted, with `count` elements left. 0 ends the array. */
  continueArray?(count: number): void;
  /** A map header. `count` pairs of elements follow. */
  map(count: number): void;
  /** A set header. `count` elements follow. */
  set(count: number): void;
  /**
   * The header of a list of `count` pairs. Write each as `pair()` followed by two elements. RESP2
   * flattens the list.
   */
  pairs(count: number): void;
  pair(): void;
  /** A double, which may be infinite or NaN. */
  double(value: number): void;
  /** A double that is already formatted, for numbers that Redis prints with another precision. */
  decimal(digits: string): void;
  boolean(value: boolean): void;
  /** An integer of any size, in decimal. */
  bigNumber(digits: string): void;
  /** Human-readable text, sent as UTF-8. */
  verbatim(text: string): void;
  /** Selects RESP version 2 or 3 for the following replies. Other protocols ignore it. */
  useVersion(version: number): void;
  /**
   * Whether a RESP writer uses RESP3. This can differ from the client's version, because a script
   * chooses its own.
   */
  readonly isResp3?: boolean;
}
