// The reply of TABLE.GET with ARROW: one IPC stream, with a record batch for each step.
import { POOLED_BYTES_MAX, pooledBytes } from "../../bytes/pooled_arrays.ts";
import { recycle, recycledBytes } from "../../bytes/recycled_bytes.ts";
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import type { WaitingWork } from "../../runtime/pacing.ts";
import { STATUS_COLUMN } from "../../tables/schema.ts";
import { WordBuffer } from "../../tables/word_buffer.ts";
import { UNCOUNTED_REPLY_BYTES_MAX } from "../context/reply_memory.ts";
import { ReservedReply } from "../context/reserved_reply.ts";
import { ArrowBatch } from "./arrow_batch.ts";
import { type ArrowField, batchTemplate, schemaMessage } from "./arrow_messages.ts";
import type { GatheredRows } from "./gathered_rows.ts";
import type { Selection } from "./selection.ts";
import { expectedBytes, type OutputOrder, type TableOutput } from "./table_output.ts";

/** A continuation and a length of 0 end the stream. */
const END_BYTES = 8;
const STATUS_FIELD: ArrowField = { name: STATUS_COLUMN, type: { name: "uint8" } };
const NO_BYTES = new WordBuffer(new Uint8Array(0));

interface ArrowPlan {
  readonly schema: Int32Array;
  readonly batch: ArrowBatch;
}

export class ArrowOutput extends ReservedReply implements TableOutput {
  readonly #plan: ArrowPlan;
  readonly #rowCount: number;
  /** It is zero beyond `#length`. */
  #stream: WordBuffer = NO_BYTES;
  #length: number;
  #doneCount: number = 0;

  constructor({ owner, selection, rowCount, versionNumber, argumentBytes }: OutputOrder) {
    super(owner, argumentBytes);
    selection.plan ??= planOf(selection, versionNumber);
    this.#plan = selection.plan as ArrowPlan;
    this.#rowCount = rowCount;
    this.#length = this.#plan.schema.byteLength;
  }

  *makeRoom(rows: GatheredRows): WaitingWork<string | null> {
    const neededBytes = this.#length + this.#plan.batch.bytesMax(rows) + END_BYTES;
    // This also fails if the client has left.
    if (neededBytes <= this.#stream.u8.length) return yield* this.reserve(0);
    const doneCount = this.#doneCount + rows.count;
    const bytesMax = doneCount === this.#rowCount ? 0 : this.replyBytesMax;
    const bytes = expectedBytes(neededBytes, doneCount, this.#rowCount, bytesMax);
    const error = yield* this.reserve(bytes);
    if (error !== null) return error;
    const isLong = bytes > POOLED_BYTES_MAX;
    const stream = new WordBuffer(isLong ? recycledBytes(bytes) : pooledBytes(bytes));
    if (this.#stream === NO_BYTES) stream.i32.set(this.#plan.schema);
    else stream.u8.set(this.#stream.u8.subarray(0, this.#length));
    this.free();
    this.#stream = stream;
    return null;
  }

  add(rows: GatheredRows): void {
    this.#length = this.#plan.batch.write(rows, this.#stream, this.#length);
    this.#doneCount += rows.count;
  }

  protected write(reply: ReplyWriter): void {
    const { u8, i32 } = this.#stream;
    const length = this.#length + END_BYTES;
    i32[this.#length / 4] = -1;
    if (length > UNCOUNTED_REPLY_BYTES_MAX) {
      const source = this.source(u8.subarray(0, length), u8.length);
      return reply.bulkSource({ ...source, freeBinary: () => this.free() });
    }
    reply.bulk(u8, 0, length);
    this.release();
  }

  protected free(): void {
    const { u8 } = this.#stream;
    this.#stream = NO_BYTES;
    if (u8.length > POOLED_BYTES_MAX) recycle(u8.buffer as ArrayBuffer);
  }
}

function planOf(selection: Selection, versionNumber: number): ArrowPlan {
  const fields = [...selection.columns.map(({ column }) => column), STATUS_FIELD];
  return {
    schema: schemaMessage(fields, ["mayfly.version", String(versionNumber)]),
    batch: new ArrowBatch(selection, batchTemplate(fields)),
  };
}
