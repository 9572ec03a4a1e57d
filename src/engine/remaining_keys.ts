// The remaining keys of an MGET that was paused for a slow client. They are copied, because the
// read buffer is reused.
import type { Command } from "../commands/command.ts";
import type { CommandContext } from "../commands/context/context.ts";
import { KEYS_PER_GROUP, WORD_PADDING_BYTES } from "../limits.ts";
import type { RequestBatch } from "../protocol/request_batch.ts";
import type { Store } from "../store/store.ts";

export class RemainingKeys {
  readonly isText: boolean;
  /** That of the batch in which the command began. */
  readonly lookupWeight: number;
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  /** The start offset of each key, followed by the end of the last. */
  readonly #starts: Int32Array;
  #next = 0;

  /** Takes arguments `from` to `last` of the loaded command. */
  constructor(
    { batch, first, isText, runners }: CommandContext,
    readonly command: Command,
    from: number,
    last: number,
  ) {
    const { argStart, argEnd } = batch, { keyStep } = command;
    this.isText = isText;
    this.lookupWeight = runners.lookupWeight;
    const starts = this.#starts = new Int32Array(Math.floor((last - from) / keyStep) + 2);
    for (let i = 1, key = first + from; i < starts.length; i++, key += keyStep) {
      starts[i] = starts[i - 1] + argEnd[key] - argStart[key];
    }
    const bytes = this.#bytes = new Uint8Array(starts[starts.length - 1] + WORD_PADDING_BYTES);
    for (let i = 0, key = first + from; i < starts.length - 1; i++, key += keyStep) {
      bytes.set(batch.bytes.subarray(argStart[key], argEnd[key]), starts[i]);
    }
    this.#view = new DataView(bytes.buffer);
  }

  get count(): number {
    return this.#starts.length - 1 - this.#next;
  }

  /** Puts back the `count` keys that were loaded last. */
  unload(count: number): void {
    this.#next -= count;
  }

  /** Loads the next group of keys as arguments 1 and up of `batch`, and returns their number. */
  load(batch: RequestBatch, store: Store, database: number): number {
    const count = Math.min(this.count, KEYS_PER_GROUP), starts = this.#starts;
    batch.reset(this.#bytes, this.#view);
    for (let i = 1; i <= count; i++) {
      const start = batch.argStart[i] = starts[this.#next++];
      const end = batch.argEnd[i] = starts[this.#next];
      batch.argHash[i] = store.hash(this.#view, start, end, database);
      batch.argSlot[i] = 0;
    }
    return count;
  }
}
