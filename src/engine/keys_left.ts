// The keys of a long read whose replies had to wait for the client: copied, since its request makes room for the next.
import type { Command } from "../commands/command.ts";
import type { CommandContext } from "../commands/context/context.ts";
import { KEYS_PER_GROUP } from "../limits.ts";
import type { RequestBatch } from "../protocol/request_batch.ts";
import type { Store } from "../store/store.ts";

/** Whole words are loaded past the end of an argument. */
const SLACK_BYTES = 8;

export class KeysLeft {
  readonly isText: boolean;
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  /** Where each key begins; the last one is where they all end. */
  readonly #starts: Int32Array;
  #next = 0;

  /** Of the command that is loaded: its keys from argument `from` to `last`. */
  constructor(
    { batch, first, isText }: CommandContext,
    readonly row: Command,
    from: number,
    last: number,
  ) {
    const { argStart, argEnd } = batch, { keyStep } = row;
    this.isText = isText;
    const starts = this.#starts = new Int32Array(Math.floor((last - from) / keyStep) + 2);
    for (let i = 1, key = first + from; i < starts.length; i++, key += keyStep) {
      starts[i] = starts[i - 1] + argEnd[key] - argStart[key];
    }
    const bytes = this.#bytes = new Uint8Array(starts[starts.length - 1] + SLACK_BYTES);
    for (let i = 0, key = first + from; i < starts.length - 1; i++, key += keyStep) {
      bytes.set(batch.bytes.subarray(argStart[key], argEnd[key]), starts[i]);
    }
    this.#view = new DataView(bytes.buffer);
  }

  get count(): number {
    return this.#starts.length - 1 - this.#next;
  }

  /** Makes the next group of keys the arguments from 1 on of a batch without a command; gives how many they are. */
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
