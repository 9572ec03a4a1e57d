// What EXEC does around the commands that it runs: it asks others before, puts large values into blocks, and holds
// the shards that the commands and the watched keys lie in. Runs nothing that changes entries.
import { EVICTION_TRIES_MAX } from "../../limits.ts";
import type { DroppingWriter } from "../../protocol/reply_writer.ts";
import { RequestBatch, STYLE_TEXT } from "../../protocol/request_batch.ts";
import { type KeyRange, LONG_VALUE_BYTES_MAX, type Store } from "../../store/store.ts";
import type { Command } from "../../commands/command.ts";
import { UNLOCKED } from "../../commands/command_definition.ts";
import type { CommandContext, Finish } from "../../commands/context/context.ts";
import { stageLargeArguments } from "../../commands/context/large_arguments.ts";
import type { CommandRoom } from "../command_room.ts";
import { hashKeys } from "../command_keys.ts";
import { NestedCall } from "../nested_call.ts";
import { HeldShards } from "../held_shards.ts";
import { DatabaseWalk } from "./database_walk.ts";
import type { QueuedCommand, Transaction, WatchedKey } from "./transaction.ts";
import type { Admission } from "../admission.ts";
import { IN_EXEC } from "../entry_path.ts";

/** Shorter transactions leave it to eviction while they run. */
const LONG_BYTES_MIN = 2 ** 17;

/** One per worker: the plan is that of the transaction that runs. */
export class TransactionPlan {
  readonly #store: Store;
  readonly #room: CommandRoom;
  readonly #silent: DroppingWriter;
  readonly #admission: Admission;
  /** The command that is loaded. */
  readonly #batch = new RequestBatch();
  /** Those that `hold()` holds. */
  readonly shards: HeldShards;
  /** Which databases the numbers meant when long values were put into blocks of their keys' shards. */
  #stagedVersion = 0;

  constructor(store: Store, room: CommandRoom, silent: DroppingWriter, admission: Admission) {
    this.#admission = admission;
    this.#store = store;
    this.#room = room;
    this.#silent = silent;
    this.shards = new HeldShards(store);
  }

  // ---- queued commands, one at a time ---------------------------------------------------------------

  /** Makes a queued command the running one. */
  load(c: CommandContext, transaction: Transaction, command: QueuedCommand): void {
    transaction.load(command, this.#batch);
    c.batch = this.#batch;
    c.first = 0;
    c.argCount = this.#batch.argCount;
    c.isText = command.style === STYLE_TEXT;
  }

  // ---- before the locks -----------------------------------------------------------------------------

  /** Asks, for every command that has to, and writes nothing; null if there was nothing to ask. */
  ask(c: CommandContext, transaction: Transaction): Promise<Finish> | null {
    const outer = new NestedCall();
    outer.save(c);
    const asked: Promise<void>[] = [];
    c.reply = this.#silent;
    for (const command of transaction.commands) {
      if (!command.command.has("asks_workers")) continue;
      this.load(c, transaction, command);
      // It takes effect now, so it must be permitted now. EXEC reports a rejection.
      if (this.#admission.admit(command.command, IN_EXEC) !== null) continue;
      command.command.run(c);
      if (c.parked === null) continue;
      asked.push(c.parked.then((finish) => {
        command.finish = finish;
      }));
      c.parked = null;
    }
    this.#silent.out.errors.length = 0;
    this.#silent.drop();
    outer.restore(c);
    return asked.length === 0 ? null : Promise.all(asked).then(() => () => {});
  }

  /** Puts the large values of all commands into blocks; false if there is no memory, and then nothing is staged. */
  stage(c: CommandContext, transaction: Transaction): boolean {
    this.#stagedVersion = c.services.settings.databaseVersion;
    const walk = new DatabaseWalk(c);
    for (const command of transaction.commands) {
      const row = command.command;
      this.load(c, transaction, command);
      const isElement = storesLargeArguments(c, row);
      if (isElement || (row.valueArgument !== 0 && !row.appends)) {
        hashKeys(c, row, walk.database);
        const isStaged = isElement
          ? this.#room.sparing(row, () => stageLargeArguments(c, c.staging))
          : this.#stageOne(c, row);
        if (!isStaged) return false;
        command.blocks = c.staging.take();
      }
      walk.pass(c, command.command);
    }
    // Whatever else is missing can be had with the shards held, and then others wait for it.
    const bytes = transaction.effectBytes;
    if (bytes > LONG_BYTES_MIN) this.#room.evictor.makeSure(this.#store.shards.length, bytes);
    return true;
  }

  /** Where entries are let go, others may be quicker to take the room that was made. */
  #stageOne(c: CommandContext, row: Command): boolean {
    // A value that was received into a block is staged once: it is gone with the first failure.
    const triesMax = this.#room.evictor.isOn && c.batch.stagedArg < 0 ? EVICTION_TRIES_MAX : 1;
    for (let tries = 0; tries < triesMax; tries++) {
      if (this.#room.tryToStage(row)) return true;
    }
    return false;
  }

  // ---- the locks ------------------------------------------------------------------------------------

  /** Holds the shards of all keys; ends with `release()`. False, and nothing is held, if there is no memory. */
  hold(c: CommandContext, transaction: Transaction): boolean {
    const { settings } = c.services;
    for (;;) {
      // SWAPDB since the plan: the keys lie elsewhere, and their blocks are of shards that are not theirs. With all
      // shards held no other comes.
      const version = settings.databaseVersion, isMoved = version !== this.#stagedVersion;
      this.shards.clear();
      if (isMoved || !this.#addShards(c, transaction)) this.shards.addAll();
      this.shards.hold();
      if (isMoved ? this.#bringHome(c, transaction) : version === settings.databaseVersion) {
        return true;
      }
      this.release();
      if (isMoved) return false;
    }
  }

  /** With all shards held: long values lie in blocks of their keys' shards; false: there is no memory for one. */
  #bringHome(c: CommandContext, transaction: Transaction): boolean {
    const walk = new DatabaseWalk(c);
    for (const command of transaction.commands) {
      this.load(c, transaction, command);
      if (command.blocks.length > 0) {
        hashKeys(c, command.command, walk.database);
        c.staging.give(command.blocks.splice(0));
        const isHome = c.staging.bringHome(c.batch, command.command, c.nowMs);
        command.blocks = c.staging.take();
        if (!isHome) return false;
      }
      walk.pass(c, command.command);
    }
    return true;
  }

  release(): void {
    this.shards.release();
  }

  /** With the shards held: whether any of the watched keys is not as it was. */
  isBroken(c: CommandContext, { watches }: Transaction): boolean {
    return watches.some((watched) => this.#isWatchBroken(c, watched));
  }

  /** Adds the shards of all keys, in the databases that the commands will be in; false: all shards are needed. */
  #addShards(c: CommandContext, transaction: Transaction): boolean {
    const shards = this.shards, { settings } = c.services;
    for (const { key, databaseNumber } of transaction.watches) {
      shards.add(key.hash);
      shards.add(this.#hashIn(key, settings.databaseAt(databaseNumber)));
    }
    const walk = new DatabaseWalk(c);
    for (const command of transaction.commands) {
      const row = command.command;
      if (looksFurther(row)) return false;
      this.load(c, transaction, command);
      hashKeys(c, row, walk.database);
      shards.addKeys(c, row);
      walk.pass(c, command.command);
    }
    return true;
  }

  /** SWAPDB may have given the number another database. */
  #isWatchBroken(c: CommandContext, { key, databaseNumber, watch }: WatchedKey): boolean {
    if (this.#store.isWatchBroken(watch, key, c.nowMs)) return true;
    const database = c.services.settings.databaseAt(databaseNumber);
    if (database === key.database) return false;
    const other = { ...key, hash: this.#hashIn(key, database), database };
    return watch.isThere || this.#store.isThere(this.#store.shardOf(other.hash), other, c.nowMs);
  }

  #hashIn({ view, start, end }: KeyRange, database: number): number {
    return this.#store.hash(view, start, end, database);
  }
}

/** Whether the command that is loaded stores fields or elements that are put into blocks before. */
function storesLargeArguments(c: CommandContext, command: Command): boolean {
  const { group } = command.definition;
  if ((group !== "hash" && group !== "list") || !command.has("denyoom")) return false;
  for (let i = 2; i < c.argCount; i++) if (c.argLength(i) > LONG_VALUE_BYTES_MAX) return true;
  return false;
}

/** Whether a command may look at entries that are not its keys. */
function looksFurther(row: Command): boolean {
  const { group } = row.definition;
  return row.has("undeclared_keys") || (row.prepare !== undefined && row.copiesValue) ||
    (row.kind === UNLOCKED && group !== "connection" && group !== "transactions");
}
