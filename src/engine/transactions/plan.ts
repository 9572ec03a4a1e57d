// The preparation of EXEC: it queries other threads, stages large values, and locks the shards.
import { EVICTION_TRIES_MAX } from "../../limits.ts";
import type { DroppingWriter } from "../../protocol/reply_writer.ts";
import { RequestBatch, STYLE_TEXT } from "../../protocol/request_batch.ts";
import { type KeyRange, LONG_VALUE_BYTES_MAX, type Store } from "../../store/store.ts";
import type { Command } from "../../commands/command.ts";
import { UNLOCKED } from "../../commands/command_definition.ts";
import type { CommandContext } from "../../commands/context/context.ts";
import { stageLargeArguments } from "../../keyspace/large_arguments.ts";
import { blockBytes } from "../../keyspace/staging.ts";
import type { MemoryReservation } from "../memory_reservation.ts";
import type { DiskTier } from "../disk/disk_tier.ts";
import { hashKeys, keysOf } from "../command_keys.ts";
import { NestedCall } from "../nested_call.ts";
import { HeldShards } from "../held_shards.ts";
import { DatabaseTracker } from "./database_tracker.ts";
import type { QueuedCommand } from "./queued_commands.ts";
import type { Transaction } from "./transaction.ts";
import { tenureOf, type WatchedKey } from "./watched_keys.ts";
import { COMMANDS } from "../../commands/table.ts";
import type { Admission } from "../admission.ts";
import { IN_EXEC } from "../entry_path.ts";

/**
 * If a transaction's effects exceed this size, memory is freed before it takes its locks. Smaller
 * transactions evict as they run.
 */
const LONG_BYTES_MIN = 2 ** 17;
const USES_UNDECLARED_KEYS = COMMANDS.all.map(usesUndeclaredKeys);

/** Prepares and locks the running transaction. Each worker has one instance. */
export class TransactionPlan {
  readonly #store: Store;
  readonly #reservation: MemoryReservation;
  readonly #silent: DroppingWriter;
  readonly #admission: Admission;
  /** Holds the loaded command. */
  readonly #batch = new RequestBatch();
  /** The shards that `hold()` has locked. */
  readonly shards: HeldShards;

  constructor(
    store: Store,
    reservation: MemoryReservation,
    silent: DroppingWriter,
    admission: Admission,
  ) {
    this.#admission = admission;
    this.#store = store;
    this.#reservation = reservation;
    this.#silent = silent;
    this.shards = new HeldShards(store);
  }

  // ---- queued commands --------------------------------------------------------------------------

  /** Loads a queued command into the context. Its keys are hashed for `queued.database`. */
  load(c: CommandContext, queued: QueuedCommand): void {
    queued.load(this.#batch);
    c.batch = this.#batch;
    c.first = 0;
    c.argCount = this.#batch.argCount;
    c.isText = queued.style === STYLE_TEXT;
  }

  // ---- before the locks -------------------------------------------------------------------------

  /**
   * Starts the commands that query other threads, without replying. Returns null if there are none.
   */
  ask(c: CommandContext, transaction: Transaction): Promise<unknown> | null {
    const outer = new NestedCall();
    outer.save(c);
    const asked: Promise<void>[] = [];
    c.reply = this.#silent;
    for (const queued = transaction.commands.cursor(); queued.next();) {
      if (!queued.command.asksWorkers) continue;
      this.load(c, queued);
      // The command takes effect now, so it must be admitted now. If it is rejected, EXEC reports
      // that later.
      if (this.#admission.admit(queued.command, IN_EXEC) !== null) continue;
      queued.command.run(c);
      const { wait } = c;
      if (wait === null) continue;
      const attachment = queued.attachment!;
      wait.onEnd(() => attachment.finish = wait.finish);
      asked.push(wait.done);
      c.wait = null;
    }
    this.#silent.out.errors.length = 0;
    this.#silent.drop();
    outer.restore(c);
    return asked.length === 0 ? null : Promise.all(asked);
  }

  /** Requests the values on disk that the commands may need. Returns whether there are any. */
  requestValues(
    c: CommandContext,
    transaction: Transaction,
    disk: DiskTier,
    isLocked: boolean,
  ): boolean {
    const outer = new NestedCall(),
      databases = new DatabaseTracker(c),
      { session } = c,
      { database } = session;
    outer.save(c);
    for (const queued = transaction.commands.cursor(); queued.next();) {
      this.load(c, queued);
      hashKeys(c, queued.command, session.database = databases.database);
      disk.requestValues(queued.command, isLocked);
      databases.pass(c, queued.command);
    }
    session.database = database;
    outer.restore(c);
    return c.diskValues.isRequested;
  }

  /**
   * Stages the large values of all commands. Returns false, with nothing staged, if out of memory.
   */
  stage(c: CommandContext, transaction: Transaction): boolean {
    if (transaction.referredBytes > 0 && !this.#canFitBlocks(c, transaction)) return false;
    if (transaction.hasLargeArguments && !this.#stageAll(c, transaction)) return false;
    // Evicting with the shards held would stall other clients. Values that were read from disk
    // count as used memory, so evicting ahead would then remove the transaction's own keys.
    const { storedBytes, receivedBytes, effectBytes } = transaction;
    const bytes = Math.min(storedBytes - receivedBytes, effectBytes);
    if (bytes <= LONG_BYTES_MIN || c.diskValues.copies.has(c.session)) return true;
    const { evictor } = this.#reservation;
    if (evictor.hasRoomForValue(bytes)) return true;
    const addedBytes = bytes - this.#replaceableBytes(c, transaction);
    if (addedBytes > LONG_BYTES_MIN) evictor.ensureFreeForValue(addedBytes);
    return true;
  }

  /**
   * Returns how much of the writes' arguments may replace what their keys hold. If they add to it
   * instead, they use the overdraft, and eviction follows EXEC.
   */
  #replaceableBytes(c: CommandContext, transaction: Transaction): number {
    const databases = new DatabaseTracker(c);
    const { session } = c;
    const { database } = session;
    let totalBytes = 0;
    let keyBytes = 0;
    const addKey = (): void => {
      if (c.ref !== 0) keyBytes += this.#store.bytesOf(c.shard, c.ref);
    };
    for (const queued = transaction.commands.cursor(); queued.next();) {
      const { command } = queued;
      this.load(c, queued);
      if (command.deniesOom) {
        session.database = databases.database;
        keyBytes = 0;
        const { count, positions } = keysOf(c, command);
        for (let i = 0; i < count; i++) c.peekLocked(positions[i], addKey);
        // Blocks have been staged, and are not part of the estimate.
        const argumentBytes = c.batch.argEnd[c.argCount - 1] - c.batch.argStart[0];
        totalBytes += Math.min(
          keyBytes,
          Math.max(0, argumentBytes - blockBytes(c.batch, 0, c.argCount)),
        );
      }
      databases.pass(c, command);
    }
    session.database = database;
    return totalBytes;
  }

  #stageAll(c: CommandContext, transaction: Transaction): boolean {
    const databases = new DatabaseTracker(c);
    for (const queued = transaction.commands.cursor(); queued.next();) {
      const command = queued.command;
      // Visit only writes, which may store values, and unlocked commands such as SELECT, which
      // changes the database that those values go to.
      if (!command.isWrite && command.kind !== UNLOCKED) continue;
      this.load(c, queued);
      const isElement = storesLargeArguments(c, command);
      const { attachment } = queued;
      if (attachment !== null && (isElement || (command.valueArgument !== 0 && !command.appends))) {
        hashKeys(c, command, databases.database);
        const isStaged = isElement
          ? this.#reservation.sparing(
            command,
            () => stageLargeArguments(c, c.staging, command.definition.group === "hash" ? 2 : 1),
          )
          : this.#stageOne(c, command);
        if (!isStaged) return false;
        attachment.blocks = c.staging.take();
      }
      databases.pass(c, queued.command);
    }
    return true;
  }

  #canFitBlocks(c: CommandContext, transaction: Transaction): boolean {
    let bytes = 0;
    for (const queued = transaction.commands.cursor(); queued.next();) {
      const { command } = queued;
      this.load(c, queued);
      if (storesLargeArguments(c, command) || (command.valueArgument !== 0 && !command.appends)) {
        bytes += blockBytes(c.batch, 0, c.argCount);
      }
    }
    return c.staging.canFit(bytes);
  }

  /**
   * Stages one command's large values, with retries, because other threads may take the evicted
   * memory first.
   */
  #stageOne(c: CommandContext, command: Command): boolean {
    // A value that was received into a block has one attempt, because a failure frees it.
    const triesMax = this.#reservation.evictor.hasVictims && c.batch.stagedArg < 0
      ? EVICTION_TRIES_MAX
      : 1;
    for (let tries = 0; tries < triesMax; tries++) {
      if (this.#reservation.tryToStage(command)) return true;
    }
    return false;
  }

  // ---- the locks --------------------------------------------------------------------------------

  /** Locks the shards of all keys until `release()`. */
  hold(c: CommandContext, transaction: Transaction): void {
    const { settings } = c.services;
    for (;;) {
      // After a SWAPDB the keys hash to other shards.
      const version = settings.databaseVersion;
      this.shards.clear();
      if (!this.#addShards(c, transaction)) this.shards.addAll();
      this.shards.hold();
      if (version === settings.databaseVersion) return;
      this.release();
    }
  }

  release(): void {
    this.shards.release();
  }

  /** Whether a watched key has changed. The shards must be held. */
  isBroken(c: CommandContext, { watches }: Transaction): boolean {
    return watches.some((watched) => this.#isWatchBroken(c, watched));
  }

  /** Adds the shards of all keys, following SELECT. Returns false if all shards are needed. */
  #addShards(c: CommandContext, transaction: Transaction): boolean {
    const shards = this.shards, { settings } = c.services;
    for (const { key, databaseNumber } of transaction.watches) {
      shards.add(key.hash);
      shards.add(this.#hashIn(key, settings.databaseAt(databaseNumber)));
    }
    const databases = new DatabaseTracker(c);
    for (const queued = transaction.commands.cursor(); queued.next();) {
      const command = queued.command;
      if (USES_UNDECLARED_KEYS[command.number]) return false;
      const { database } = databases;
      if (command.hasOneKey && database === queued.database) {
        shards.add(queued.hashOf(command.firstKey));
        continue;
      }
      this.load(c, queued);
      if (database !== queued.database) hashKeys(c, command, database);
      shards.addKeys(c, command);
      databases.pass(c, queued.command);
    }
    return true;
  }

  /**
   * Whether a watched key has changed, including by a SWAPDB that has mapped its database number to
   * another database.
   */
  #isWatchBroken(c: CommandContext, { key, databaseNumber, watch, tenure }: WatchedKey): boolean {
    if (tenureOf(c, key) !== tenure) return true;
    if (this.#store.isWatchBroken(watch, key, c.nowMs)) return true;
    const database = c.services.settings.databaseAt(databaseNumber);
    if (database === key.database) return false;
    const other = { ...key, hash: this.#hashIn(key, database), database };
    return watch.existed || this.#store.exists(this.#store.shardOf(other.hash), other, c.nowMs);
  }

  #hashIn({ view, start, end }: KeyRange, database: number): number {
    return this.#store.hash(view, start, end, database);
  }
}

/** Whether the loaded command stores fields or elements that must be staged. */
function storesLargeArguments(c: CommandContext, command: Command): boolean {
  const { group } = command.definition;
  if ((group !== "hash" && group !== "list") || !command.has("denyoom")) return false;
  for (let i = 2; i < c.argCount; i++) if (c.argLength(i) > LONG_VALUE_BYTES_MAX) return true;
  return false;
}

/** Whether a command may access keys that it does not declare. */
function usesUndeclaredKeys(command: Command): boolean {
  const { group } = command.definition;
  return command.has("undeclared_keys") || (command.prepare !== undefined && command.copiesValue) ||
    (command.kind === UNLOCKED && group !== "connection" && group !== "transactions");
}
