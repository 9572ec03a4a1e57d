// A pool of reply writers for requests. More than one is in use only while commands wait.
import { HTTP_WRITERS_KEPT_MAX } from "../../limits.ts";
import { type JsonFrame, JsonWriter } from "../../protocol/json_writer.ts";
import { type ChunkPool, ReplyBuffer } from "../../protocol/reply_buffer.ts";
import { RawWriter } from "../../protocol/raw_writer.ts";
import { ValueWriter } from "../../protocol/value_writer.ts";

export class ReplyWriters {
  readonly #pool: ChunkPool;
  readonly #json: JsonWriter[] = [];
  readonly #raw: RawWriter[] = [];
  readonly #values: ValueWriter[] = [];

  constructor(pool: ChunkPool) {
    this.#pool = pool;
  }

  /** Returns an empty writer. */
  takeJson(frame: JsonFrame): JsonWriter {
    const writer = this.#json.pop() ?? new JsonWriter(new ReplyBuffer(this.#pool));
    writer.begin(frame);
    return writer;
  }

  releaseJson(writer: JsonWriter): void {
    writer.discard();
    if (this.#json.length < HTTP_WRITERS_KEPT_MAX) this.#json.push(writer);
    else this.#pool.release(writer.out.takeChunk());
  }

  takeRaw(): RawWriter {
    const writer = this.#raw.pop() ?? new RawWriter(new ReplyBuffer(this.#pool));
    writer.begin();
    return writer;
  }

  releaseRaw(writer: RawWriter): void {
    writer.discard();
    if (this.#raw.length < HTTP_WRITERS_KEPT_MAX) this.#raw.push(writer);
    else this.#pool.release(writer.out.takeChunk());
  }

  takeValues(): ValueWriter {
    return this.#values.pop() ?? new ValueWriter(new ReplyBuffer(this.#pool));
  }

  releaseValues(writer: ValueWriter): void {
    if (this.#values.length < HTTP_WRITERS_KEPT_MAX) this.#values.push(writer);
    else this.#pool.release(writer.out.takeChunk());
  }
}
