// Builds the commands for the next keys of an `EntryTask`, one for each key. Values are encoded in
// place.
import type { BufferPool } from "../../bytes/buffer_pool.ts";
import { writeInteger } from "../../bytes/number_format.ts";
import { WORD_PADDING_BYTES } from "../../limits.ts";
import { RequestBatch } from "../../protocol/request_batch.ts";
import { type Allocator, type Bytes, COMMAND_OF, type EntryTask } from "./entry_task.ts";

/** A batch takes no further key beyond these limits, so that it runs for less than a millisecond. */
const KEYS_MAX = 64;
const FILLED_BYTES_MAX = 64 * 1024;
const BLOCK_BYTES = 2 * FILLED_BYTES_MAX;
/** The space that is kept free for the short arguments around a key or value. */
const SPARE_BYTES = 128 + WORD_PADDING_BYTES;
const encoder = new TextEncoder();

export class EntryBatch implements Allocator {
  readonly #batch = new RequestBatch();
  readonly #block = new Uint8Array(BLOCK_BYTES);
  readonly #blockView = new DataView(this.#block.buffer);
  readonly #pool: BufferPool;
  readonly #borrowed: Bytes[] = [];
  #lastAllocated: Bytes | null = null;
  #end = 0;

  /** `pool` lends the memory for large values. */
  constructor(pool: BufferPool) {
    this.#pool = pool;
    this.clear();
  }

  /** Returns the commands for some keys from index `from` on. They are valid until `clear()`. */
  fill(task: EntryTask, from: number): RequestBatch {
    const batch = this.#batch, { keys, tokens, entries } = task, name = commandOf(task);
    const to = Math.min(keys.length, from + KEYS_MAX);
    for (let i = from; i < to && this.#end < FILLED_BYTES_MAX; i++) {
      this.#addWord(name);
      this.#addKey(keys[i]);
      if (name === "LEASE") {
        this.#addInteger(tokens?.[i] ?? 0);
        this.#addInteger(0);
      } else if (name === "PEXPIREAT") {
        this.#addInteger(tokens![i]);
      } else if (name === "SET") {
        const value = entries!.encode(keys[i], this);
        if (value !== this.#lastAllocated) this.allocate(value.length).set(value);
        this.#add(this.#end - value.length, this.#end);
        this.#addWord("LEASE");
        this.#addInteger(tokens![i]);
        if (entries!.ttlMs !== 0) {
          this.#addWord("PX");
          this.#addInteger(entries!.ttlMs);
        }
      }
      batch.commandArg[++batch.commandCount] = batch.argCount;
    }
    return batch;
  }

  clear(): void {
    this.#batch.reset(this.#block, this.#blockView);
    this.#end = 0;
    this.#lastAllocated = null;
    while (this.#borrowed.length > 0) this.#pool.add(this.#borrowed.pop()!);
  }

  allocate(lengthBytes: number): Bytes {
    const batch = this.#batch, start = this.#end, end = this.#end += lengthBytes;
    if (end + SPARE_BYTES > batch.bytes.length) {
      const larger = this.#pool.take(Math.ceil((end + SPARE_BYTES) / BLOCK_BYTES) * BLOCK_BYTES);
      larger.set(batch.bytes.subarray(0, start));
      this.#borrowed.push(larger);
      batch.bytes = larger;
      batch.view = new DataView(larger.buffer);
    }
    return this.#lastAllocated = new Uint8Array(batch.view.buffer, start, lengthBytes) as Bytes;
  }

  #addKey(key: string): void {
    const { bytes } = this.#batch, start = this.#end;
    let bits = 0;
    if (start + key.length + SPARE_BYTES <= bytes.length) {
      for (let i = 0; i < key.length; i++) bits |= bytes[start + i] = key.charCodeAt(i);
      if (bits < 128) return this.#add(start, start + key.length);
    }
    // UTF-8 takes at most three bytes for each UTF-16 unit.
    this.#add(start, start + encoder.encodeInto(key, this.allocate(key.length * 3)).written);
  }

  #addWord(word: string): void {
    const { bytes } = this.#batch, start = this.#end;
    for (let i = 0; i < word.length; i++) bytes[start + i] = word.charCodeAt(i);
    this.#add(start, start + word.length);
  }

  #addInteger(value: number): void {
    this.#add(this.#end, writeInteger(this.#batch.bytes, this.#end, value));
  }

  #add(start: number, end: number): void {
    const batch = this.#batch;
    batch.argStart[batch.argCount] = start;
    batch.argEnd[batch.argCount++] = this.#end = end;
  }
}

function commandOf({ verb, space }: EntryTask): string {
  // Unlike GET, STRLEN neither decompresses a value nor reads it from disk.
  return space !== undefined && space.leftBytes < 0 ? "STRLEN" : COMMAND_OF[verb];
}
