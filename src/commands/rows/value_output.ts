// The reply of HROWS: a flat array of values and nils.
//
// It is built in a writer of its own, because the client's writer serves others between time slices.
// Its size is unknown until the end, so its reservation follows the mean size of the rows so far.
import { ReplyCursor } from "../../bytes/reply_cursor.ts";
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import type { WaitingWork } from "../../runtime/pacing.ts";
import type { FieldSelection } from "../../store/store.ts";
import type { CommandContext } from "../context/context.ts";
import { FOUND, UNREADABLE } from "../context/matrix_reply.ts";
import { UNCOUNTED_REPLY_BYTES_MAX } from "../context/reply_memory.ts";
import { ReservedReply } from "../context/reserved_reply.ts";
import type { RowCall } from "./row_call.ts";
import { NEEDS_LOCK, NEEDS_MEMORY, type RowOutput, type RowPart } from "./row_output.ts";

/** The size of a nil in RESP3, which is the shortest element. */
const ELEMENT_BYTES_MIN = 3;
/** The assumed size of a value before any has been read. */
const ELEMENT_BYTES_EXPECTED = 64;
/** The memory for the first rows, from which the size of the others is estimated. */
const FIRST_BYTES = UNCOUNTED_REPLY_BYTES_MAX / 2;
/** A reservation is this multiple of the bytes that are certain, and of those that are expected. */
const GROWTH_FACTOR = 1.25;
const ESTIMATE_FACTOR = 1.05;
/** The values that are copied from other nodes' replies in one step. */
const STEP_VALUES_MAX = 8192;
const DOLLAR = 36;
const NO_BYTES = new Uint8Array(0);

export class ValueOutput extends ReservedReply implements RowOutput {
  readonly #keyCount: number;
  readonly #fieldCount: number;
  /** Whether another node asks. It gets integers instead of nils for a key that is no hash. */
  readonly #isPart: boolean;
  #writer: ReplyWriter;
  #reservedBytes: number = 0;
  /** The size that the reply has certainly reached, or would have with the row that did not fit. */
  #neededBytes: number = 1;

  constructor(c: CommandContext, { keyCount, fieldCount, bytes }: RowCall) {
    super(c, bytes);
    this.#keyCount = keyCount;
    this.#fieldCount = fieldCount;
    this.#isPart = c.session.isNode === true && !c.isInTransaction;
    this.#writer = c.reply.createDetached!();
    this.#writer.array(keyCount * fieldCount);
  }

  get variableBytes(): number {
    const { out } = this.#writer;
    return out.segmentBytes + out.valueBytes + out.position;
  }

  expectedRowBytes(rowCount: number): number {
    return rowCount === 0
      ? this.#fieldCount * ELEMENT_BYTES_EXPECTED
      : this.variableBytes / rowCount;
  }

  *prepare(rowCount: number): WaitingWork<string | null> {
    // This also fails if the client has left.
    if (this.#neededBytes <= this.#reservedBytes) return yield* this.reserve(0);
    const bytesMin = Math.max(
      this.#neededBytes,
      this.#keyCount * this.#fieldCount * ELEMENT_BYTES_MIN,
    );
    // A command that cannot wait must not fail for an estimate.
    const expectedBytes = rowCount > 0 && this.mayWait
      ? this.expectedRowBytes(rowCount) * this.#keyCount
      : 0;
    const wantedBytes = Math.max(
      FIRST_BYTES,
      bytesMin * GROWTH_FACTOR,
      expectedBytes * ESTIMATE_FACTOR,
    );
    this.#reservedBytes = Math.max(bytesMin, Math.min(Math.ceil(wantedBytes), this.replyBytesMax));
    return yield* this.reserve(this.#reservedBytes);
  }

  clear(): void {
    const writer = this.#writer.createDetached!();
    this.free();
    writer.array(this.#keyCount * this.#fieldCount);
    this.#writer = writer;
  }

  beginRow(): void {
    this.#writer.mark();
  }

  undoRow(): void {
    this.#writer.rewind();
  }

  addRow(_index: number, fields: FieldSelection, isLocked: boolean): number {
    const writer = this.#writer;
    for (let i = 0; i < this.#fieldCount; i++) {
      if (!fields.seek(i)) {
        writer.nil();
        continue;
      }
      const { bank, valueStart, valueBytes } = fields;
      if (!this.#fits(valueBytes)) return NEEDS_MEMORY;
      if (!fields.isOutside) {
        writer.bulkWords(bank.i32, bank.u8, valueStart, valueBytes, bank.view);
        continue;
      }
      const value = fields.hash.longValue();
      if (value !== null) writer.bulkPieces(value, 0, value.lengthBytes);
      else if (isLocked) writer.bulkSource(fields.hash.pinValue());
      else return NEEDS_LOCK;
    }
    return this.#fits(0) ? FOUND : NEEDS_MEMORY;
  }

  addEmptyRow(_index: number, status: number): number {
    const isMarked = status === UNREADABLE && this.#isPart;
    for (let i = 0; i < this.#fieldCount; i++) {
      if (isMarked) this.#writer.integer(status);
      else this.#writer.nil();
    }
    return this.#fits(0) ? status : NEEDS_MEMORY;
  }

  *addParts(parts: readonly RowPart[], from: number, to: number): WaitingWork<string | null> {
    const cursors = new Array<ReplyCursor>(to - from);
    let bytes = 0;
    for (const { reply, indexes } of parts) {
      const cursor = new ReplyCursor(reply);
      cursor.skipLine();
      for (const index of indexes) cursors[index - from] = cursor;
      bytes += reply.length;
    }
    const rowsPerStep = Math.ceil(STEP_VALUES_MAX / this.#fieldCount);
    this.#fits(bytes);
    for (const [i, cursor] of cursors.entries()) {
      if (i % rowsPerStep === 0) {
        yield null;
        const error = yield* this.prepare(from + i);
        if (error !== null) return error;
      }
      this.#copyRow(cursor);
    }
    return null;
  }

  protected write(reply: ReplyWriter): void {
    const bytes = this.variableBytes;
    reply.attach!(this.#writer);
    if (bytes <= UNCOUNTED_REPLY_BYTES_MAX) this.release();
    else reply.out.pushSource(this.source(NO_BYTES, bytes));
  }

  protected free(): void {
    this.#writer.out.close();
  }

  /** Returns whether the reply may grow by `bytes`. If not, `prepare()` then reserves them. */
  #fits(bytes: number): boolean {
    const neededBytes = this.variableBytes + bytes;
    if (neededBytes <= this.#reservedBytes) return true;
    this.#neededBytes = neededBytes;
    return false;
  }

  #copyRow(cursor: ReplyCursor): void {
    const writer = this.#writer;
    for (let i = 0; i < this.#fieldCount; i++) {
      if (cursor.type() === DOLLAR) {
        const length = cursor.number();
        const start = cursor.skip(length);
        writer.bulk(cursor.bytes, start, start + length);
      } else {
        cursor.skipLine();
        writer.nil();
      }
    }
  }
}
