// Finds the replies that need not wait for the replication log, because their commands have only
// read keys without uncommitted writes. Any doubt makes a reply wait.
import { READ, READ_ALL, READ_EACH } from "../../commands/command_definition.ts";
import { COMMANDS } from "../../commands/table.ts";
import type { ReadDependencies } from "../../engine/router.ts";
import type { RingCursors, UncommittedKeys } from "../../process/uncommitted_keys.ts";
import { findArguments } from "../../protocol/key_spec.ts";
import type { RequestBatch } from "../../protocol/request_batch.ts";

/** By command number: whether the command sees no data except the keys among its arguments. */
const READS_ONLY_ITS_KEYS = COMMANDS.all.map((command) => {
  const { kind, name, definition: { group, takesAnyKeys } } = command;
  if (kind === READ || kind === READ_EACH || kind === READ_ALL) {
    return !command.has("undeclared_keys");
  }
  return takesAnyKeys === true && !command.isWrite || group === "connection" ||
    name === "cluster|slots";
});

/** Marks a session whose last batch has left a reply to be written later, outside any batch. */
const UNFINISHED = NaN;

export class CommittedReads implements ReadDependencies {
  readonly #keys: UncommittedKeys;
  readonly #ring: RingCursors;
  /** For each session, the ring position that its replies so far may depend on, or UNFINISHED. */
  readonly #positions = new WeakMap<object, number>();
  /** The session that has run the latest batch since `begin()`. */
  #session: object | null = null;

  constructor(keys: UncommittedKeys, ring: RingCursors) {
    this.#keys = keys;
    this.#ring = ring;
  }

  begin(): void {
    this.#session = null;
  }

  noteBatch(
    session: object,
    batch: RequestBatch,
    numberOf: Int16Array,
    from: number,
    next: number,
    isFinished: boolean,
  ): void {
    const positions = this.#positions, ring = this.#ring, { tail } = ring;
    this.#session = session;
    if (!isFinished) return void positions.set(session, UNFINISHED);
    const before = positions.get(session);
    if (ring.isSynced(tail)) positions.delete(session);
    else if (Number.isNaN(before) || !this.#readsCommittedKeys(batch, numberOf, from, next)) {
      positions.set(session, tail);
    }
  }

  isCommitted(session: object): boolean {
    if (session !== this.#session) return false;
    const position = this.#positions.get(session), ring = this.#ring;
    return position === undefined || !Number.isNaN(position) && ring.isSynced(position);
  }

  #readsCommittedKeys(
    batch: RequestBatch,
    numberOf: Int16Array,
    from: number,
    next: number,
  ): boolean {
    const keys = this.#keys, { commandArg, argHash } = batch;
    for (let i = from; i < next; i++) {
      const number = numberOf[i]!, first = commandArg[i]!, argCount = commandArg[i + 1]! - first;
      if (READS_ONLY_ITS_KEYS[number] !== true) return false;
      const command = COMMANDS.all[number]!;
      if (!command.hasArity(argCount)) continue;
      const { count, positions } = findArguments(command.keys, batch, first, argCount);
      for (let key = 0; key < count; key++) {
        if (keys.has(argHash[first + positions[key]!]!)) return false;
      }
    }
    return !keys.hasAll;
  }
}
