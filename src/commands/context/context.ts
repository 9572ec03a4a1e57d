// What a handler sees: its arguments, reply, session and keys, and the interfaces to the engine.
//
// The engine has taken the locks or will validate the reads. There is one context per worker,
// reused for every command.
import type { Clock } from "../../clock.ts";
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import type { Session } from "../../session.ts";
import type { Store } from "../../store/store.ts";
import type { EffectSink } from "../../wal/effects.ts";
import { NOT_AN_INTEGER } from "../../protocol/error_replies.ts";
import { HashAccess } from "../../keyspace/hash_access.ts";
import { RowAccess } from "../../keyspace/row_access.ts";
import type { RequestBatch } from "../../protocol/request_batch.ts";
import type { WaitingWork } from "../../runtime/pacing.ts";
import { LeaseMonitor } from "../../keyspace/lease_monitor.ts";
import { ListAccess } from "../../keyspace/list_access.ts";

import type { Services } from "../services.ts";
import { SetAccess } from "../../keyspace/set_access.ts";
import { StreamAccess } from "../../keyspace/stream_access.ts";
import { SortedSetAccess } from "../../keyspace/sorted_set_access.ts";
import { KeyAccess } from "../../keyspace/key_access.ts";
import { StringAccess } from "../../keyspace/string_access.ts";
import { TtlPolicy } from "../../keyspace/ttl_policy.ts";
import type { AclCommand } from "../../acl/acl_command.ts";
import type { Invocation } from "../../protocol/key_spec.ts";
import type { WorkerMetrics } from "../../telemetry/metrics.ts";
import type { ReplyMemory } from "./reply_memory.ts";
import { type Finish, Wait, WORK } from "./wait.ts";

export type { Finish };

export interface Transactions {
  /** Starts a transaction, for MULTI. */
  open(c: CommandContext): void;
  /** WATCH. All arguments are keys, and are already hashed. Returns false at the memory limit. */
  watch(c: CommandContext): boolean;
  unwatch(session: Session): void;
  /** Discards the queue and the watches. */
  end(session: Session): void;
  /** Runs the queued commands, for EXEC. */
  run(c: CommandContext): void;
}

/**
 * How a script is called. `isNamed` is true for a call by SHA-1, and `isReadOnly` for EVAL_RO and
 * EVALSHA_RO.
 */
export interface ScriptCall {
  readonly isNamed: boolean;
  readonly isReadOnly: boolean;
}

export interface FunctionLibrary {
  readonly name: string;
  readonly code: Uint8Array;
  readonly functions: readonly {
    readonly name: string;
    readonly description: string | null;
    readonly flags: readonly string[];
  }[];
}

/**
 * What happens to existing libraries when new ones are added. `keeps` rejects a new library whose
 * name is taken, `replaces` overwrites the old one, and `clears` first removes all libraries.
 */
export type LibraryPolicy = "keeps" | "replaces" | "clears";

export interface Scripts {
  /** Loads the interpreter. Returns null if it is ready. */
  prepare(): Promise<void> | null;
  /** Runs the script in argument 1, with the keys and arguments that follow. */
  run(c: CommandContext, call: ScriptCall): void;
  /** Compiles and stores a script, for SCRIPT LOAD. */
  load(c: CommandContext): void;
  /** Runs the function that argument 1 names. */
  callFunction(c: CommandContext, isReadOnly: boolean): void;
  /** Whether this call of EVAL, EVALSHA or FCALL runs code with the flag `no-writes`. */
  declaresNoWrites(commandName: string, call: Invocation): boolean;
  readonly libraries: readonly FunctionLibrary[];
  /**
   * Adds all libraries or none. Returns the name of the last one, or null after replying with an
   * error. `codes` are copied.
   */
  addLibraries(
    c: CommandContext,
    codes: readonly Uint8Array[],
    policy: LibraryPolicy,
  ): string | null;
  /** Removes one library, or all if `name` is null. Returns false after replying with an error. */
  removeLibrary(c: CommandContext, name: string | null): boolean;
}

/** A key on which a client blocks. */
export interface WaitedKey {
  /** The key's argument index in the running command. */
  readonly index: number;
  /**
   * The arguments, after the name, of the command that runs for the client when the key is ready.
   */
  readonly args: readonly Uint8Array[];
  /** The key's argument index in that command, whose name is argument 0. */
  readonly keyArgument: number;
}

export interface WaitRequest {
  /** 0 means no timeout. */
  readonly timeoutMs: number;
  /**
   * The type of value to wait for. A client that waits for TYPE_STRING (GETLEASE) may also be woken
   * while the key is missing.
   */
  readonly type: number;
  /**
   * The command that runs for a ready key. It must not block, and its reply must not depend on the
   * RESP version.
   */
  readonly command: string;
  readonly keys: readonly WaitedKey[];
  /** Whether the reply is a map, which RESP2 clients receive as an array of pairs. */
  readonly hasPairs?: boolean;
  /** Whether the wait must be polled, because the client can become ready without any write. */
  readonly isPolled?: boolean;
  readonly onTimeout: Finish;
}

/** The interface for blocking commands. */
export interface Waits {
  /**
   * Blocks the client until a key is ready or the timeout passes. A command that found no data
   * calls this with its keys locked, and never in a transaction or script.
   */
  begin(c: CommandContext, request: WaitRequest): void;
  /**
   * Checks whether the clients blocked on the key at argument `index` can be served, although its
   * value has not changed. The key's shard must be locked.
   */
  note(c: CommandContext, index: number): void;
  /**
   * Checks the clients blocked on `key`, for callers that hold no lock. `database` is the store's
   * internal database number.
   */
  wake(key: Uint8Array, database: number): void;
  /** Checks whether any blocked client, on any worker, can be served. */
  wakeAll(): void;
}

/** A read of one large value, split into pieces that each take a few tens of microseconds. */
export interface LongRead {
  readonly pieces: number;
  /**
   * Reads the pieces `[from, to)`, reopening the value because it may have moved. The first piece
   * also writes the reply's header. Returns false if elements have expired and the read must
   * restart.
   */
  read(from: number, to: number): boolean | void;
  /**
   * Does one step of any work that remains after the last piece and does not need the value. It is
   * called until it returns true.
   */
  end?(reply: ReplyWriter): boolean;
}

export interface LongReads {
  /**
   * Runs a long read, which is atomic but yields to other clients where possible. Call this under
   * the lock, as the last step of a READ handler that has not replied yet. The handler may be run
   * again.
   */
  run(c: CommandContext, read: LongRead): void;
}

/** The cache rules, for a command with `rules_per_key`. */
export interface KeyRules {
  /** Whether any write may be subject to a rule. */
  readonly isActive: boolean;
  /** Runs the write of the key at argument `index` under its rule. Returns false if either fails. */
  runForKey(command: RuledCommand, index: number, write: () => boolean): boolean;
}

/** What the cache rules need to know about a command. */
export interface RuledCommand {
  readonly definition: { readonly comparesValue?: (c: CommandContext) => boolean };
}

/** The parts of the engine that commands call. */
export interface Runners {
  readonly transactions: Transactions;
  readonly scripts: Scripts;
  readonly longReads: LongReads;
  readonly waits: Waits;
  readonly writeRules: KeyRules;
  readonly swapBarrier: { raise(): Wait | null; beginBatch(): void; endBatch(): void };
  readonly replyMemory: ReplyMemory;
  readonly clock: Clock;
  readonly metrics: WorkerMetrics;
  /** How much each of the running batch's lookups counts for its namespace. It is 0 in most batches. */
  readonly lookupWeight: number;
  /** Whether this is a cluster node other than its group's primary. */
  readonly isReplica: boolean;
  /**
   * Runs a part of a suspended write as a command of its own, with all checks and waits. `load`
   * returns it before each attempt. Returns null, or its error. Call it only between batches.
   */
  runPart(session: Session, load: () => RequestBatch): WaitingWork<string | null>;
  /** Counts the hits and misses of a command that replies later. */
  countLookups(hits: number, misses: number): void;
  /**
   * Adds the batch's earlier commands to the metrics now, instead of at the end of the batch. The
   * batch's running command must be one that is timed alone.
   */
  flushCounts(): void;
  /**
   * Makes every worker check its waiting commands again. Call this after changing the client pause
   * or the cache rules.
   */
  announceSettings(): void;
  /** Resolves when no CLIENT PAUSE forbids changes, and their keyspace events have space. */
  whenWritable(): Promise<void>;
}

export class CommandContext extends KeyAccess {
  /** The command that was admitted last. */
  command!: AclCommand;
  /** The writer for replies that are sent even after CLIENT REPLY OFF. */
  loudReply!: ReplyWriter;
  /** True while a script or function runs, and so reads the replies. */
  isInScript = false;
  /** The running script's state. It has fieldsets of its own, in place of its connection's. */
  readonly script: Pick<Session, "fieldsets"> & { hasWritten: boolean } = {
    fieldsets: null,
    hasWritten: false,
  };
  /**
   * A counter that `each()` handlers add to, such as the number of keys that EXISTS has found. It is
   * rolled back when a group of keys is read again.
   */
  count = 0;
  /**
   * A callback that the engine runs after it releases the lock. A read sets it to process copied or
   * pinned values without the lock.
   */
  afterUnlock: (() => void) | null = null;
  readonly string = new StringAccess(this);
  readonly hash = new HashAccess(this, this.staging);
  readonly members = new SetAccess(this);
  readonly sortedSet = new SortedSetAccess(this);
  readonly list = new ListAccess(this, this.staging);
  readonly stream = new StreamAccess(this);
  readonly leases: LeaseMonitor;
  /** Set by a handler that cannot finish now. See `wait.ts`. */
  wait: Wait | null = null;
  #rows: RowAccess | null = null;

  constructor(
    store: Store,
    readonly services: Services,
    effects: EffectSink | null,
    readonly runners: Runners,
  ) {
    super(
      store,
      effects,
      new TtlPolicy(services.config.ttlRules, services.settings),
      services.settings,
    );
    this.leases = new LeaseMonitor(
      store,
      ({ bytes, database }) => runners.waits.wake(bytes, database),
    );
  }

  /** Created on first use, because it has large buffers. */
  get rows(): RowAccess {
    this.#rows ??= new RowAccess(this);
    return this.#rows;
  }

  /** Suspends the command until `task` provides its reply. The client's next command waits too. */
  park(task: Promise<Finish>): void {
    this.wait = Wait.forReply(WORK, task);
  }

  /**
   * Suspends the command until `task` resolves, and then runs it again. Call this only from
   * `prepare()`, which must then return false, and never in a transaction.
   */
  parkBefore(task: Promise<void>): void {
    this.wait = Wait.toRetry(WORK, task);
  }

  /** Replies with `ERR value is not an integer or out of range`. */
  failNotInteger(): void {
    this.reply.error(NOT_AN_INTEGER);
  }
}
