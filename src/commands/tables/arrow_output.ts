// The reply of TABLE.GET with ARROW: one IPC stream, with a record batch for each step.
import { BoundedMap } from "../../bytes/bounded_map.ts";
import { POOLED_BYTES_MAX, pooledBytes } from "../../bytes/pooled_arrays.ts";
import { recycle, recycledBytes } from "../../bytes/recycled_bytes.ts";
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import type { WaitingWork } from "../../runtime/pacing.ts";
import { STATUS_COLUMN } from "../../table_format/schema.ts";
import { WordBuffer } from "../../table_format/word_buffer.ts";
import { UNCOUNTED_REPLY_BYTES_MAX } from "../context/reply_memory.ts";
import { ReservedReply } from "../context/reserved_reply.ts";
import { ArrowBatch, BATCH_BYTES_MAX } from "./arrow_batch.ts";
import { type ArrowField, batchTemplate, schemaMessage } from "./arrow_messages.ts";
import type { GatheredRows } from "./gathered_rows.ts";
import type { Selection } from "./selection.ts";
import { expectedBytes, type OutputOrder, type TableOutput } from "./table_output.ts";

/** A continuation and a length of 0 end the stream. */
const END_BYTES = 8;
const CONTINUATION = -1;
const STATUS_FIELD: ArrowField = { name: STATUS_COLUMN, type: { name: "uint8" } };
const NO_BYTES = new Uint8Array(0);
const BATCH_TOO_LARGE = "TOOLARGE a few rows of these columns exceed the 2 GiB of an Arrow batch";
/** Tables with the same columns share a plan, and their versions have different numbers. */
const SCHEMAS_MAX = 256;

interface ArrowPlan {
  readonly fields: readonly ArrowField[];
  /** The stream's first message, by the version's number. */
  readonly schemas: BoundedMap<number, Uint8Array>;
  readonly batch: ArrowBatch;
}

export class ArrowOutput extends ReservedReply implements TableOutput {
  readonly #batch: ArrowBatch;
  readonly #schema: Uint8Array;
  readonly #rowCount: number;
  /** It is zero beyond `#length`, which may exceed 2 GiB. */
  #stream: Uint8Array<ArrayBuffer> = NO_BYTES;
  #length: number;
  /** The bound on the batch for which `makeRoom()` has made room. */
  #batchBytes: number = 0;
  #doneCount: number = 0;

  constructor({ owner, selection, rowCount, versionNumber, argumentBytes }: OutputOrder) {
    super(owner, argumentBytes);
    selection.plan ??= planOf(selection);
    const plan = selection.plan as ArrowPlan;
    this.#batch = plan.batch;
    this.#schema = plan.schemas.get(versionNumber) ?? addSchema(plan, versionNumber);
    this.#rowCount = rowCount;
    this.#length = this.#schema.length;
  }

  *makeRoom(rows: GatheredRows): WaitingWork<string | null> {
    this.#batchBytes = this.#batch.bytesMax(rows) + END_BYTES;
    if (this.#batchBytes > BATCH_BYTES_MAX) return BATCH_TOO_LARGE;
    const neededBytes = this.#length + this.#batchBytes;
    // This also fails if the client has left.
    if (neededBytes <= this.#stream.byteLength) return yield* this.reserve(neededBytes);
    const doneCount = this.#doneCount + rows.count;
    const bytesMax = doneCount === this.#rowCount ? 0 : this.replyBytesMax;
    const { rowBytes } = this.#batch;
    const bytes = expectedBytes(neededBytes, doneCount, this.#rowCount, rowBytes, bytesMax);
    // A command that cannot wait must not fail for an estimate. Unwritten pages take no memory.
    const error = yield* this.reserve(this.mayWait ? bytes : neededBytes);
    if (error !== null) return error;
    const stream = bytes > POOLED_BYTES_MAX ? recycledBytes(bytes) : pooledBytes(bytes);
    stream.set(this.#stream === NO_BYTES ? this.#schema : this.#stream.subarray(0, this.#length));
    this.free();
    this.#stream = stream;
    return null;
  }

  add(rows: GatheredRows): void {
    const { buffer, byteOffset } = this.#stream;
    const out = new WordBuffer(new Uint8Array(buffer, byteOffset + this.#length, this.#batchBytes));
    const bytes = this.#batch.write(rows, out);
    this.#length += bytes;
    this.#doneCount += rows.count;
    if (this.#doneCount === this.#rowCount) out.i32[bytes / 4] = CONTINUATION;
  }

  protected write(reply: ReplyWriter): void {
    const length = this.#length + END_BYTES;
    if (length > UNCOUNTED_REPLY_BYTES_MAX) {
      const source = this.source(this.#stream.subarray(0, length), length);
      return reply.bulkSource({ ...source, freeBinary: () => this.free() });
    }
    reply.bulk(this.#stream, 0, length);
    this.release();
  }

  protected free(): void {
    const stream = this.#stream;
    this.#stream = NO_BYTES;
    if (stream.byteLength > POOLED_BYTES_MAX) recycle(stream.buffer);
  }
}

function planOf(selection: Selection): ArrowPlan {
  const fields = [...selection.columns.map(({ column }) => column), STATUS_FIELD];
  const batch = new ArrowBatch(selection, batchTemplate(fields));
  return { fields, schemas: new BoundedMap(SCHEMAS_MAX), batch };
}

function addSchema({ fields, schemas }: ArrowPlan, versionNumber: number): Uint8Array {
  const bytes = schemaMessage(fields, ["mayfly.version", String(versionNumber)]);
  schemas.set(versionNumber, bytes);
  return bytes;
}
