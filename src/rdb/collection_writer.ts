// The encoding of a collection for an RDB file, page by page. The number of elements precedes them
// but is known only at the end, so it is filled in afterwards.
import { dataViewOf } from "../bytes/pooled_arrays.ts";
import type { StreamId } from "../bytes/stream_id.ts";
import type { Collection, Element } from "./collection.ts";
import { LENGTH_64_BITS } from "./encoding.ts";
import { type ConversionListener, type FileFormat, listpackFor } from "./file_formats.ts";
import type { ReadRange } from "./file_collection.ts";
import { TYPE_HASH_EXPIRY, TYPE_HASH_TIMES } from "./hash.ts";
import { portableStream } from "./portable_stream.ts";
import {
  packNodes,
  type StreamEntry,
  streamTypeOf,
  writeNode,
  writeStreamState,
} from "./stream.ts";
import { RdbWriter } from "./writer.ts";

const PLAIN_TYPES = { list: 1, set: 2, hash: 4, zset: 5 } as const;
const FIELD_TTL_TYPES = {
  portable: null,
  "redis-7.0": null,
  "redis-8.8": TYPE_HASH_TIMES,
  "valkey-9": TYPE_HASH_EXPIRY,
} as const;

/** A file that is being appended to, and whose earlier bytes can be read and changed. */
export interface EditableFile {
  readonly length: number;
  readonly read: ReadRange;
  /** Writes at the offset `at`, or at the end. */
  write(bytes: Uint8Array, at?: number): void;
  truncate(length: number): void;
}

export type WriteResult = "written" | "empty" | "not representable";

export class CollectionWriter {
  readonly #writer = new RdbWriter();

  constructor(
    readonly file: EditableFile,
    readonly format: FileFormat,
    readonly listener: ConversionListener,
  ) {}

  /** Appends the type, the key and the value. After any other result than "written", truncate. */
  async write(key: Uint8Array, collection: Collection): Promise<WriteResult> {
    if (collection.type === "stream") return await this.#writeStream(key, collection);
    const start = this.file.length, typeWithTtls = FIELD_TTL_TYPES[this.format];
    const result = await this.#writeElements(key, collection, PLAIN_TYPES[collection.type]);
    if (result !== "not representable" || typeWithTtls === null) return result;
    this.file.truncate(start);
    return await this.#writeElements(key, collection, typeWithTtls);
  }

  async #writeElements(
    key: Uint8Array,
    collection: Collection,
    type: number,
  ): Promise<WriteResult> {
    const countAt = this.#begin(type, key);
    let count = 0;
    for await (const page of collection.pages()) {
      for (const element of page) {
        if (element.expiresAtMs && type === PLAIN_TYPES.hash) return "not representable";
        this.#writeElement(element, type);
        count++;
      }
      this.#flush();
    }
    this.#fillCount(countAt, count);
    return count > 0 ? "written" : "empty";
  }

  #writeElement({ strings, score, expiresAtMs = 0 }: Element, type: number): void {
    const writer = this.#writer;
    if (type === TYPE_HASH_TIMES) writer.length(expiresAtMs);
    for (const string of strings) writer.string(string, 0, string.length);
    if (score !== undefined) writer.float(score);
    if (type === TYPE_HASH_EXPIRY) writer.time(expiresAtMs || -1);
  }

  async #writeStream(key: Uint8Array, collection: Collection): Promise<WriteResult> {
    const { format, listener } = this, original = collection.stream!;
    const stream = format === "redis-8.8" ? original : portableStream(original, listener.onLoss);
    const countAt = this.#begin(streamTypeOf(stream), key);
    let nodeCount = 0, entryCount = 0, firstId: StreamId | undefined;
    for await (const page of collection.pages()) {
      const { nodes, length } = packNodes([...page] as StreamEntry[]);
      for (const { id, bytes } of nodes) {
        writeNode(this.#writer, id, listpackFor(format, bytes, listener));
      }
      firstId ??= nodes[0]?.id;
      nodeCount += nodes.length;
      entryCount += length;
      this.#flush();
    }
    writeStreamState(this.#writer, stream, entryCount, firstId);
    this.#flush();
    this.#fillCount(countAt, nodeCount);
    return "written";
  }

  /** Writes everything before the first element. Returns the offset of the count. */
  #begin(type: number, key: Uint8Array): number {
    const writer = this.#writer;
    writer.clear();
    writer.byte(type);
    writer.verbatim(key);
    // With a base time of 1, each field's TTL is encoded as its expiry time.
    if (type === TYPE_HASH_TIMES) writer.time(1);
    writer.byte(LENGTH_64_BITS);
    this.#flush();
    const countAt = this.file.length;
    this.#fillCount(countAt, 0);
    return countAt;
  }

  #fillCount(at: number, count: number): void {
    const bytes = new Uint8Array(8);
    dataViewOf(bytes).setBigUint64(0, BigInt(count));
    this.file.write(bytes, at);
  }

  #flush(): void {
    this.file.write(this.#writer.finish(0));
    this.#writer.clear();
  }
}
