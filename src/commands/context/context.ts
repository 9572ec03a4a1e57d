// What a running command sees: its arguments, its reply, its session, and the entries of its keys, which it may change.
//
// The engine has taken the locks or will check what was read; a handler takes none, reads no clock, knows no
// protocol. One context per worker, refilled for each command.
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import type { Session } from "../../session.ts";
import { record, type Store } from "../../store/store.ts";
import type { EffectSink } from "../../wal/effects.ts";
import { NOT_AN_INTEGER } from "../error_replies.ts";
import { HashAccess } from "../hashes/hash_access.ts";
import { LeaseKeeper } from "../leases/lease_keeper.ts";
import { ListAccess } from "../lists/list_access.ts";
import type { Services } from "../services.ts";
import { SetAccess } from "../sets/set_access.ts";
import { StreamAccess } from "../streams/stream_access.ts";
import { SortedSetAccess } from "../sorted_sets/sorted_set_access.ts";
import { StringChanges } from "./string_changes.ts";
import { TtlPolicy } from "./ttl_policy.ts";
import type { RuledCommand } from "../../users/ruled_command.ts";

/** Ends a parked command: writes its reply. */
export type Finish = (reply: ReplyWriter) => void;

/** What the commands around a transaction ask of the engine. */
export interface Transactions {
  /** MULTI. */
  open(c: CommandContext): void;
  /** WATCH: all arguments are keys, hashed already. */
  watch(c: CommandContext): void;
  unwatch(session: Session): void;
  /** Drops what is queued and watched. */
  end(session: Session): void;
  /** EXEC. */
  run(c: CommandContext): void;
}

/** How a script is called: by its SHA-1 or by its text, and whether it may change entries. */
export interface ScriptCall {
  readonly isNamed: boolean;
  readonly isReadOnly: boolean;
}

/** A library of functions, with its code. */
export interface FunctionLibrary {
  readonly name: string;
  readonly code: Uint8Array;
  readonly functions: readonly {
    readonly name: string;
    readonly description: string | null;
    readonly flags: readonly string[];
  }[];
}

/** What new libraries do to those that are there: with `keeps` one of a name that is taken is refused. */
export type LibraryPolicy = "keeps" | "replaces" | "clears";

/** What the commands for scripts ask of the engine. */
export interface Scripts {
  /** Runs the script that argument 1 is or names, with the keys and arguments behind it. */
  run(c: CommandContext, call: ScriptCall): void;
  /** SCRIPT LOAD. */
  load(c: CommandContext): void;
  /** Runs the function that argument 1 names. */
  callFunction(c: CommandContext, isReadOnly: boolean): void;
  readonly libraries: readonly FunctionLibrary[];
  /** Adds libraries, all or none; gives the name of the last one, or the error as the reply and null. */
  addLibraries(
    c: CommandContext,
    codes: readonly Uint8Array[],
    policy: LibraryPolicy,
  ): string | null;
  /** Removes a library, or all (null); false: the error is the reply. */
  removeLibrary(c: CommandContext, name: string | null): boolean;
}

/** A key that a client waits for. */
export interface WaitedKey {
  /** Which argument of the running command it is. */
  readonly index: number;
  /** What is run in the client's name once the key has something: the arguments behind the command's name. */
  readonly args: readonly Uint8Array[];
  /** Which argument of that command the key is; its name is number 0. */
  readonly keyArgument: number;
}

export interface WaitRequest {
  /** 0: for as long as it takes. */
  readonly timeoutMs: number;
  /** Of the values that it waits for; with TYPE_STRING also while there is none. */
  readonly type: number;
  /** The command that is run, for one of the keys. It replies at once, and the same in all versions of RESP. */
  readonly command: string;
  readonly keys: readonly WaitedKey[];
  /** The reply is a map, which clients of RESP2 get as an array with a pair for each key. */
  readonly hasPairs?: boolean;
  /** Replies where nothing came. */
  readonly onTimeout: Finish;
}

/** What commands that wait for keys ask of the engine. */
export interface Waits {
  /**
   * The client waits until one of the keys has something for it: the reply comes then, or after the timeout. For commands of
   * kind CHANGE_ALL, whose keys are locked, once they have found nothing; never within a transaction or a script.
   */
  begin(c: CommandContext, request: WaitRequest): void;
  /**
   * Clients may get an answer though the value at argument `index` is the same. Its shard is locked, and they are asked before
   * it is unlocked.
   */
  note(c: CommandContext, index: number): void;
  /** The same at any time, with nothing locked; `database` as the store numbers it. */
  wake(key: Uint8Array, database: number): void;
}

/** A read of one value, in pieces of some ten microseconds each. */
export interface LongRead {
  readonly pieces: number;
  /**
   * Reads the pieces from `from` to before `to` of the value that the context has found, which it opens anew: its memory may
   * have been moved. The first has the reply's head before it. False: elements have expired since, and all begins anew.
   */
  read(from: number, to: number): boolean | void;
  /** What is to be done without the value once all was read, a step after the other, until it gives true. */
  end?(reply: ReplyWriter): boolean;
}

/** What commands that read much of a value ask of the engine. */
export interface LongReads {
  /**
   * Runs a read as the last act of a command of kind READ, under the lock: in turns with the worker's other clients where
   * that can be, and still of one moment. The handler may run anew for it, and has written no reply yet.
   */
  run(c: CommandContext, read: LongRead): void;
}

/** What DELPREFIX asks of the engine. */
export interface Removals {
  /** Removes the keys of a database, as the store numbers it, that begin with one of the prefixes; gives their number. */
  byPrefix(database: number, prefixes: readonly Uint8Array[]): Promise<number>;
}

export class CommandContext extends StringChanges {
  /** The command that was admitted last. */
  command!: RuledCommand;
  /** Where replies go that a silent client gets all the same. */
  loudReply!: ReplyWriter;
  /** For the kinds `*_EACH`: a sum over keys, kept right when a group is read again. */
  count = 0;
  /** Set by a reader that runs under the lock: what it does, with what it pinned, once the lock is released. */
  afterUnlock: (() => void) | null = null;
  /** What commands do with hashes. */
  readonly hash: HashAccess;
  /** And with sets. */
  readonly members: SetAccess;
  readonly sortedSet: SortedSetAccess;
  readonly list: ListAccess;
  readonly stream: StreamAccess;
  /** What MULTI and its like do; set by the engine. */
  transactions!: Transactions;
  /** Runs scripts; set by the engine. */
  scripts!: Scripts;
  /** Reads that take long; set by the engine. */
  longReads!: LongReads;
  /** Clients that wait for keys; set by the engine. */
  waits!: Waits;
  /** Counts look-ups of a command that replies late, and so cannot by itself; set by the engine. */
  countLookups!: (hits: number, misses: number) => void;
  /** Removes many keys; set by the engine. */
  removals!: Removals;
  /** What this worker does about leases while no command runs. */
  readonly leases: LeaseKeeper;
  /** Set by `park()` and `parkBefore()`. */
  parked: Promise<Finish> | null = null;
  /** Whether what is parked comes before the command, which then runs anew. */
  isParkedBefore = false;

  constructor(
    store: Store,
    readonly services: Services,
    effects: EffectSink | null,
  ) {
    super(
      store,
      effects,
      new TtlPolicy(services.config.ttlRules, services.settings),
      services.settings,
    );
    this.hash = new HashAccess(this, this.staging);
    this.members = new SetAccess(this);
    this.sortedSet = new SortedSetAccess(this);
    this.leases = new LeaseKeeper(store, ({ bytes, database }) => this.waits.wake(bytes, database));
    this.list = new ListAccess(this, this.staging);
    this.stream = new StreamAccess(this);
  }

  /**
   * Stores at argument `toIndex` what `findForChange()` found for argument `fromIndex`; its expiry is given, and the handler
   * tells the event. A value in a block is copied outside the lock first. False: no memory, or to be run again; return without
   * reply.
   */
  putCopy(fromIndex: number, toIndex: number, expiresAtMs: number): boolean {
    if (!this.isPlain(fromIndex)) return false;
    const { type } = this, softEndsAtMs = record.softEndsAtMsOf(this.shard, this.ref);
    if (!record.isBlock(this.shard, this.ref)) {
      return this.putBytes(toIndex, this.valueCopy(), expiresAtMs, type, softEndsAtMs);
    }
    const staged = this.staging.of(toIndex);
    if (staged !== null && this.staging.isCopy(staged, this.shard, this.ref)) {
      return this.putFresh(toIndex, expiresAtMs, type, softEndsAtMs);
    }
    this.needsCopyOf = fromIndex;
    return this.needOpened(toIndex, 0);
  }

  // ---- waiting --------------------------------------------------------------------------------------

  /** The reply comes later: the connection keeps its place, and goes on with its next command after it. */
  park(task: Promise<Finish>): void {
    this.parked = task;
  }

  /** For a row's `prepare()`, which gives false then: the command runs anew once this is done. Not within a transaction. */
  parkBefore(task: Promise<void>): void {
    this.parked = task.then(() => () => {});
    this.isParkedBefore = true;
  }

  /** `ERR value is not an integer or out of range`. */
  failNotInteger(): void {
    this.reply.error(NOT_AN_INTEGER);
  }
}
