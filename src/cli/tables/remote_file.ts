// The file of a kept version behind a connection. It reads ahead, so that the server and the tool overlap.
import { resultOf, type WaitingWork } from "../../runtime/pacing.ts";
import { CHUNK_BYTES } from "../../table_format/file_builder.ts";
import type { ByteSource } from "../../table_format/file_reading.ts";

const BLOCKS_AHEAD = 2;
/** Each block ahead takes a connection, which a short read, such as a load's sample, does not need. */
const FIRST_BLOCKS = 8;

export class RemoteFile implements ByteSource {
  /** By their numbers: the last block that was read, and the following ones. */
  readonly #blocks = new Map<number, Promise<Uint8Array>>();
  /** A new buffer for each block would take a sixth of an update's CPU. */
  readonly #spares: ArrayBufferLike[] = [];
  #fetchedCount: number = 0;

  /** `fetch` fills `into`, or rejects. */
  constructor(
    readonly fileName: string,
    readonly bytes: number,
    readonly fetch: (into: Uint8Array, offset: number) => Promise<unknown>,
  ) {}

  *read(into: Uint8Array, offset: number): WaitingWork {
    for (let at = 0; at < into.length;) {
      const number = Math.floor((offset + at) / CHUNK_BYTES);
      const start = offset + at - number * CHUNK_BYTES;
      const block = yield* resultOf(this.#blockOf(number));
      into.set(block.subarray(start, start + into.length - at), at);
      at += CHUNK_BYTES - start;
    }
  }

  #blockOf(number: number): Promise<Uint8Array> {
    const blocks = this.#blocks;
    const ahead = this.#fetchedCount < FIRST_BLOCKS ? 0 : BLOCKS_AHEAD;
    const last = Math.min(number + ahead, Math.ceil(this.bytes / CHUNK_BYTES) - 1);
    for (const [old, block] of blocks) {
      if (old >= number && old <= last) continue;
      blocks.delete(old);
      block.then(({ buffer }) => this.#spares.push(buffer), () => {});
    }
    for (let next = number; next <= last; next++) {
      if (blocks.has(next)) continue;
      const offset = next * CHUNK_BYTES;
      const buffer = this.#spares.pop() ?? new ArrayBuffer(CHUNK_BYTES);
      const bytes = new Uint8Array(buffer, 0, Math.min(CHUNK_BYTES, this.bytes - offset));
      const block = this.fetch(bytes, offset).then(() => bytes);
      // Its error counts only once the block is read.
      block.catch(() => {});
      blocks.set(next, block);
      this.#fetchedCount++;
    }
    return blocks.get(number)!;
  }
}
