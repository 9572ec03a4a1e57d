// Atomic reads of large values that yield to other clients between pieces.
//
// The reply is built in a separate buffer while the key is watched. If the key changes before the
// last piece, the buffer is dropped and the command runs again. The last attempt does not yield.
import type { Command } from "../commands/command.ts";
import type { CommandContext, Finish, LongRead, LongReads } from "../commands/context/context.ts";
import { readWhole } from "../commands/context/long_read.ts";
import { continueInTimeSlices } from "../commands/context/turns.ts";
import { followSwaps } from "../commands/databases.ts";
import { atomicReplyTooLarge } from "../protocol/error_replies.ts";
import { COMMANDS } from "../commands/table.ts";
import { LONG_READ_TRIES_MAX, LONG_READ_TURN_MS } from "../limits.ts";
import type { ReplyWriter } from "../protocol/reply_writer.ts";
import { RequestBatch } from "../protocol/request_batch.ts";
import type { Session } from "../session.ts";
import type { KeyWatch, Shard } from "../store/store.ts";
import type { BatchAccounts } from "./batch_accounts.ts";
import type { DiskTier } from "./disk/disk_tier.ts";
import { awaitInRuntime } from "../runtime/runtime_work.ts";
import { hashKeys } from "./command_keys.ts";
import { loadArguments } from "../commands/context/loaded_arguments.ts";
import { untilDone } from "../runtime/pacing.ts";

/** A long read's command. Its arguments are copied, because the read buffer is reused. */
interface Reader {
  readonly session: Session;
  readonly command: Command;
  readonly args: readonly Uint8Array[];
  /** The time spent so far. */
  ms: number;
}

/** The progress of one attempt. */
interface Attempt {
  /** The read in progress, or null if the handler has not run yet or has replied directly. */
  read: LongRead | null;
  /** The index of the next piece of the reply to read. */
  at: number;
  /** The shard's change count when the handler ran. */
  changes: number;
  isChanged: boolean;
}

/** Runs a worker's long reads one at a time, so that it buffers at most one such reply. */
export class LongReader implements LongReads {
  /** The disk cache, or null if it is off. Set by the engine. */
  disk: DiskTier | null = null;
  readonly #context: CommandContext;
  readonly #accounts: BatchAccounts;
  readonly #prepare: () => void;
  readonly #batch = new RequestBatch();
  /** A buffer for each pool, because a client releases the reply's chunks into its own pool. */
  readonly #replies = new WeakMap<ReplyWriter["out"]["pool"], ReplyWriter>();
  /** Resolves when all queued reads have ended, without keeping their replies alive. */
  #last: Promise<void> = Promise.resolve();
  /**
   * Set while `#runHandler()` runs a handler. When that handler calls `run()`, its read is only
   * stored in `#captured`, instead of being queued.
   */
  #isCapturing = false;
  #captured: LongRead | null = null;

  /** `prepare` sets up the context for commands that run between two batches. */
  constructor(
    context: CommandContext,
    accounts: BatchAccounts,
    prepare: () => void,
  ) {
    this.#context = context;
    this.#accounts = accounts;
    this.#prepare = prepare;
  }

  run(c: CommandContext, read: LongRead): void {
    if (this.#isCapturing) {
      this.#captured = read;
      return;
    }
    // Read everything at once in a transaction, which must not yield, and for protocols whose
    // replies cannot be moved between buffers.
    if (c.isInTransaction || c.reply.createBuffered === undefined) return readWhole(read, c.reply);
    const { batch, first, argCount, session } = c, { bytes, argStart, argEnd } = batch;
    const command = COMMANDS.resolve(batch, first, argCount)!, args: Uint8Array[] = [];
    for (let at = first; at < first + argCount; at++) {
      args.push(bytes.slice(argStart[at], argEnd[at]));
    }
    const reader = { session, command, args, ms: 0 };
    const { pool } = c.reply.out, reply = this.#replies.get(pool) ?? c.reply.createBuffered();
    this.#replies.set(pool, reply);
    const gathered = this.#last.then(() => this.#buildReply(reader, reply));
    this.#last = gathered.then(() => {}, () => {});
    c.park(gathered);
  }

  async #buildReply(reader: Reader, reply: ReplyWriter): Promise<Finish> {
    const { session } = reader, { services } = this.#context, { out } = reply;
    let read: LongRead | null | undefined;
    for (let tries = 1; read === undefined && !session.isClosing; tries++) {
      out.discard();
      read = await this.#attempt(reader, reply, tries >= LONG_READ_TRIES_MAX);
    }
    this.disk?.release(session);
    const end = read?.end?.bind(read);
    if (end !== undefined) {
      await continueInTimeSlices(
        services,
        session,
        untilDone(() => end(reply)),
        LONG_READ_TURN_MS,
      );
    }
    // The command has not run if its client disconnected while it was queued.
    if (reader.ms > 0) this.#accounts.noteLate(session, this.#batch, reader.command, reader.ms);
    if (session.isClosing) out.discard();
    const errors = out.errors.texts.splice(0), segments = out.takeSegments();
    out.errors.length = 0;
    return (to) => {
      for (const text of errors) to.out.errors.push(text);
      to.out.append(segments);
    };
  }

  /**
   * Makes one attempt. Returns the read, null if the handler replied directly, or undefined if the
   * value changed.
   */
  async #attempt(
    reader: Reader,
    reply: ReplyWriter,
    isFinal: boolean,
  ): Promise<LongRead | null | undefined> {
    const c = this.#context, { store, services } = c, { session, command } = reader;
    await services.yieldToClients();
    for (let wait = session.outputWait; wait; wait = session.outputWait) await wait;
    followSwaps(session, services.settings);
    this.#load(reader, reply);
    const watch = store.watch(c.key(command.firstKey), c.nowMs);
    const attempt: Attempt = { read: null, at: 0, changes: 0, isChanged: false };
    try {
      for (;;) {
        services.reportAlive();
        const beganAtMs = performance.now();
        this.#readPieces(
          attempt,
          command,
          watch,
          isFinal ? Infinity : beganAtMs + LONG_READ_TURN_MS,
        );
        reader.ms += performance.now() - beganAtMs;
        if (c.diskValues.isRequested) {
          // The value has moved to disk since the command began.
          this.disk!.begin(c.first);
          await awaitInRuntime(this.disk!.wait().done);
          return undefined;
        }
        if (this.#isTooLarge(reply)) attempt.read = null;
        const { read, at, isChanged } = attempt;
        if (isChanged) return undefined;
        if (read === null || at === read.pieces || session.isClosing) return read;
        await services.yieldToClients();
        this.#load(reader, reply);
      }
    } finally {
      store.unwatch(watch);
    }
  }

  /**
   * Reads pieces under the shard's lock until `endsAtMs`. Unlike a write, a read that throws cannot
   * leave the shard inconsistent, so it is safe to unlock after an exception.
   */
  #readPieces(
    attempt: Attempt,
    command: Command,
    watch: KeyWatch,
    endsAtMs: number,
  ): void {
    const c = this.#context, { store } = c;
    const shard = this.#lock(c.key(command.firstKey).hash);
    try {
      // A swap needs this lock, so the database stays the client's until it is released.
      if (c.session.databaseVersion !== c.services.settings.databaseVersion) {
        attempt.isChanged = true;
      } else if (attempt.read === null) {
        attempt.read = this.#runHandler(command);
        attempt.changes = store.changeCountOf(shard);
      } else {
        attempt.isChanged = store.isWatchBroken(watch, c.key(command.firstKey), c.nowMs) ||
          this.#isReplica && store.changeCountOf(shard) !== attempt.changes ||
          c.peek(command.firstKey) === 0 || c.isOnDisk;
      }
      const { read } = attempt;
      while (read !== null && !attempt.isChanged && attempt.at < read.pieces) {
        const at = attempt.at++;
        attempt.isChanged = read.read(at, at + 1) === false;
        if (performance.now() >= endsAtMs) break;
      }
    } finally {
      this.#unlock(shard);
    }
  }

  /** Runs the handler. Returns its long read, or null if it replied directly. */
  #runHandler(command: Command): LongRead | null {
    this.#isCapturing = true;
    try {
      command.run(this.#context);
      return this.#captured;
    } finally {
      this.#isCapturing = false;
      this.#captured = null;
    }
  }

  #load({ session, command, args }: Reader, reply: ReplyWriter): void {
    const c = this.#context;
    loadArguments(c, this.#batch, args);
    c.session = session;
    c.reply = c.loudReply = reply;
    c.isText = false;
    reply.useVersion(session.protocolVersion);
    this.#prepare();
    hashKeys(c, command, session.database);
  }

  #lock(hash: number): Shard {
    const c = this.#context;
    c.isLocked = true;
    c.needsLock = false;
    return c.store.lockKeyRead(hash);
  }

  #unlock(shard: Shard): void {
    const c = this.#context;
    c.isLocked = false;
    c.store.unlockRead(shard);
  }

  /**
   * Whether this node is a replica. A watch there does not notice changes from the replication log.
   */
  get #isReplica(): boolean {
    return this.#context.runners.isReplica;
  }

  #isTooLarge(reply: ReplyWriter): boolean {
    const { settings } = this.#context.services;
    if (reply.out.segmentBytes <= settings.atomicReplyBytesMax) return false;
    reply.out.discard();
    reply.error(atomicReplyTooLarge(settings));
    return true;
  }
}
