// Counts the hits and misses of a group of lock-free reads by namespace. The counts are buffered
// until the group is validated, and overwritten if it is retried.
import { KEYS_PER_GROUP } from "../limits.ts";
import type { RequestBatch } from "../protocol/request_batch.ts";
import type { BatchAccounts } from "./batch_accounts.ts";
import type { Command } from "../commands/command.ts";
import type { CommandContext } from "../commands/context/context.ts";
import { COMMANDS } from "../commands/table.ts";

/** Two counts are packed into one number, as `hits + misses * MISS_FACTOR`. */
const MISS_FACTOR = 2 ** 26;

export class GroupLookups {
  readonly #accounts: BatchAccounts;
  /** The cumulative hits and misses after each lookup of the group. */
  #totalsAfter = new Float64Array(KEYS_PER_GROUP);
  /** The running totals of hits and misses before the lookup that `#count()` handles next. */
  #hits = 0;
  #misses = 0;

  constructor(accounts: BatchAccounts) {
    this.#accounts = accounts;
  }

  /** Prepares for a group of `count` lookups. The memory for a long one is kept until it is counted. */
  reserve(count: number): void {
    if (count > this.#totalsAfter.length) this.#totalsAfter = new Float64Array(count);
  }

  /** Records the counts after the group's lookup number `index`. */
  note(index: number, { hits, misses }: CommandContext): void {
    this.#totalsAfter[index] = hits + misses * MISS_FACTOR;
  }

  /** Counts a group of single-key commands. `hits` and `misses` are the totals before the group. */
  countCommands(
    batch: RequestBatch,
    numberOf: Int16Array,
    first: number,
    next: number,
    hits: number,
    misses: number,
  ): void {
    this.#hits = hits;
    this.#misses = misses;
    for (let index = first; index < next; index++) {
      const key = batch.commandArg[index] + COMMANDS.all[numberOf[index]].firstKey;
      this.#count(batch, key, index - first);
    }
  }

  /** Counts keys `from` to `to` of one command. `hits` and `misses` are the totals before them. */
  countKeys(
    { batch, first }: CommandContext,
    command: Command,
    from: number,
    to: number,
    hits: number,
    misses: number,
  ): void {
    this.#hits = hits;
    this.#misses = misses;
    for (let key = from; key <= to; key += command.keyStep) {
      this.#count(batch, first + key, Math.floor((key - from) / command.keyStep));
    }
    if (this.#totalsAfter.length > KEYS_PER_GROUP) {
      this.#totalsAfter = new Float64Array(KEYS_PER_GROUP);
    }
  }

  #count(batch: RequestBatch, key: number, index: number): void {
    const after = this.#totalsAfter[index],
      hits = after % MISS_FACTOR,
      misses = Math.floor(after / MISS_FACTOR);
    this.#accounts.noteLookup(batch, key, hits - this.#hits, misses - this.#misses);
    this.#hits = hits;
    this.#misses = misses;
  }
}
