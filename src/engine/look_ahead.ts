// A pass over a batch before it runs. It resolves the command names, hashes the keys and prefetches
// their records, so that the cache misses overlap. This gains 8 % on pipelines, and more on large
// data sets. It takes no lock.
import { BATCH_COMMANDS_MAX, type RequestBatch } from "../protocol/request_batch.ts";
import type { KeyPrefetcher, Store } from "../store/store.ts";
import type { Command } from "../commands/command.ts";
import { ONE_FIELD } from "../commands/command_definition.ts";
import { COMMANDS } from "../commands/table.ts";
import { findArguments } from "../protocol/key_spec.ts";

const TABLE = COMMANDS.all, LOOKUP = COMMANDS.lookup;
const SELECT = COMMANDS.get("select").number, SWAPDB = COMMANDS.get("swapdb").number;
/** Special values in KEY_AT, which otherwise has the position of each command's only key. */
const NO_KEYS = 0, KEY_RANGE = -1, OTHER_KEYS = -2, CONTAINER = -3;
const KEY_AT = Int8Array.from(TABLE, ({ subcommands, hasOneKey, firstKey, lastKey, keys }) => {
  if (subcommands !== null) return CONTAINER;
  return hasOneKey
    ? firstKey
    : keys.length === 0
    ? NO_KEYS
    : lastKey !== 0
    ? KEY_RANGE
    : OTHER_KEYS;
});
const PREFETCH = Int8Array.from(TABLE, ({ definition }) => definition.prefetch ?? 0);

export class LookAhead {
  /** The command number of each request of the batch, or -1 if its name is unknown. */
  readonly numberOf = new Int16Array(BATCH_COMMANDS_MAX);
  /** The last argument of the batch that was prefetched. */
  loadedTo = 0;
  /** The first command whose keys are not hashed for the current database. */
  hashedTo = 0;

  readonly #store: Store;
  readonly #loader: KeyPrefetcher;
  /** The argument indexes of the keys to prefetch together. */
  readonly #keyArg = new Int32Array(BATCH_COMMANDS_MAX);
  /** The keys of hash commands, each as its argument index times 4 plus its prefetch kind. */
  readonly #hashArg = new Int32Array(BATCH_COMMANDS_MAX);

  constructor(store: Store) {
    this.#store = store;
    this.#loader = store.createPrefetcher(BATCH_COMMANDS_MAX);
  }

  /**
   * Repeats the pass after the database has changed. It stops at the next SELECT or SWAPDB,
   * because continuing to the end of the batch each time would take quadratic time.
   */
  passAgain(batch: RequestBatch, from: number, database: number): void {
    let to = from;
    while (to < batch.commandCount) {
      const number = this.numberOf[to++];
      if (number === SELECT || number === SWAPDB) break;
    }
    this.pass(batch, from, database, to);
  }

  /** Resolves each command and hashes its keys. Prefetches them if there are several. */
  pass(batch: RequestBatch, from: number, database: number, to: number = batch.commandCount): void {
    const { view, bytes, argStart, argEnd, argHash, argSlot, commandArg } = batch;
    this.hashedTo = to;
    const store = this.#store, numberOf = this.numberOf, keyArg = this.#keyArg;
    const hashArg = this.#hashArg;
    let keys = 0, named = -1, lastWord = 0, lastBytes = -1, hashes = 0;
    for (let i = from; i < to; i++) {
      const first = commandArg[i], argCount = commandArg[i + 1] - first;
      const start = argStart[first], end = argEnd[first];
      const word = view.getInt32(start, true);
      // Pipelines repeat one command, so the name is first compared with the previous one.
      if (word !== lastWord || end - start !== lastBytes) {
        named = LOOKUP.find(view, bytes, start, end);
        lastWord = word;
        lastBytes = end - start <= 4 ? end - start : -1;
      }
      const number = numberOf[i] = named >= 0 && KEY_AT[named] === CONTAINER
        ? COMMANDS.resolve(batch, first, argCount)?.number ?? -1
        : named;
      if (number < 0) continue;
      const keyAt = KEY_AT[number];
      if (keyAt > 0 && keyAt < argCount) {
        const at = first + keyAt, prefetch = PREFETCH[number];
        argHash[at] = store.hash(view, argStart[at], argEnd[at], database);
        argSlot[at] = 0;
        if (keys < keyArg.length) keyArg[keys++] = at;
        // A read of one field (`prefetch` 1) needs three arguments, and a read of a whole hash
        // (`prefetch` 2) needs two.
        if (prefetch !== 0 && argCount > 3 - prefetch) hashArg[hashes++] = at * 4 + prefetch;
      } else if (keyAt === KEY_RANGE) {
        const command = TABLE[number], last = first + command.lastKeyIn(argCount);
        for (let at = first + command.firstKey; at <= last; at += command.keyStep) {
          argHash[at] = store.hash(view, argStart[at], argEnd[at], database);
          argSlot[at] = 0;
          if (keys < keyArg.length) keyArg[keys++] = at;
        }
      } else if (keyAt === OTHER_KEYS) {
        const { count, positions } = findArguments(TABLE[number].keys, batch, first, argCount);
        for (let key = 0; key < count; key++) {
          const at = first + positions[key];
          argHash[at] = store.hash(view, argStart[at], argEnd[at], database);
          argSlot[at] = 0;
          if (keys < keyArg.length) keyArg[keys++] = at;
        }
      }
    }
    this.loadedTo = keys < keyArg.length ? batch.argCount : keyArg[keys - 1];
    // Separate short loops keep many memory loads in flight at once.
    if (keys <= 1) return;
    this.#load(batch, keys);
    if (hashes > 0) this.#loadHashes(batch, hashes);
  }

  /** Prefetches keys `from` to `to` of the command whose name is argument `first`. */
  loadGroup(batch: RequestBatch, command: Command, first: number, from: number, to: number): void {
    let keys = 0;
    for (let key = from; key <= to; key += command.keyStep) this.#keyArg[keys++] = first + key;
    this.#load(batch, keys);
  }

  /**
   * Prefetches the buckets and then the records of the keys in `#keyArg`. Sets hints in `argSlot`.
   */
  #load({ argHash, argSlot }: RequestBatch, keys: number): void {
    this.#loader.prefetchRecords(argHash, argSlot, this.#keyArg, keys);
  }

  /**
   * Prefetches hash contents after their records. For a single field it sets a hint in `argSlot`.
   */
  #loadHashes(batch: RequestBatch, hashes: number): void {
    const { view, argStart, argEnd, argHash, argSlot } = batch;
    const hashArg = this.#hashArg, loader = this.#loader;
    let fields = 0;
    for (let i = 0; i < hashes; i++) {
      const key = hashArg[i] >> 2;
      if ((hashArg[i] & 3) === ONE_FIELD) hashArg[fields++] = key;
      else loader.prefetchValue(argHash[key], argSlot[key]);
    }
    if (fields > 0) {
      loader.prefetchFields(argHash, argSlot, hashArg, fields, view, argStart, argEnd);
    }
  }
}
