// The interface through which the engine routes commands in a cluster. A standalone server has no
// router.
import type { Command } from "../commands/command.ts";
import type { CommandContext } from "../commands/context/context.ts";
import type { Wait } from "../commands/context/wait.ts";
import type { RequestBatch } from "../protocol/request_batch.ts";
import type { Session } from "../session.ts";
import type { EntryPath } from "./entry_path.ts";

/**
 * What to do with a command: null runs it here and now, a string rejects it with that error or
 * redirection, and a `Wait` defers it.
 */
export type Decision = null | string | Wait;

/**
 * The access that this node can give the client to the keys of its own shard group. Only the
 * primary gives "write".
 */
export type Access = "none" | "read" | "write";

/** The blocked clients of one worker. */
export interface BlockedClientList {
  /** Unblocks each client with the error that `errorOf` returns for its keys, if any. */
  refuse(errorOf: (keys: readonly Uint8Array[], session: Session) => string | null): void;
}

/** The commands of a batch that follow the loaded one. */
export interface Pipeline {
  /**
   * Loads each of them in turn, as long as admission would pass it on to `route()` with the same
   * access. It has no other effect, and restores the loaded command when the iteration ends.
   */
  followingCommands(): Iterable<Command>;
}

export interface Router {
  /**
   * Whether this node is not its group's primary now. It then changes no key, expires none, and
   * grants no lease.
   */
  readonly isReplica: boolean;
  /** Whether commands need routing. If so, `route()` and `owns()` must be used until `leave()`. */
  readonly isActive: boolean;
  /**
   * Commands run between these two calls. A slot migration waits for `leave()` before it copies the
   * last changes.
   */
  enter(): void;
  leave(): void;
  /** Finds the replies that need not wait for replication. Null if the node has no WAL ring. */
  readonly reads: ReadDependencies | null;
  /** Whether `route()` may send the command to other nodes, instead of redirecting its client. */
  mayForward(c: CommandContext, command: Command): boolean;
  /** Decides where the loaded command runs. */
  route(
    c: CommandContext,
    command: Command,
    path: EntryPath,
    access: Access,
    pipeline: Pipeline,
  ): Decision;
  /** Replies to the loaded command with the next of the session's `forwardedReplies`. */
  writeForwardedReply(c: CommandContext, command: Command): void;
  /**
   * Returns the error for a command that is rejected because the replication log is unavailable.
   */
  turnAway(c: CommandContext, command: Command, error: string): string;
  /** Whether the key at argument `at` of the batch belongs to this node's shard group. */
  owns(batch: RequestBatch, at: number): boolean;
  /**
   * Redirects blocked clients after a failover or a slot migration. Returns false if neither has
   * happened.
   */
  redirectClients(blocked: BlockedClientList): boolean;
}

/** Finds the replies that need not wait for the replication log. */
export interface ReadDependencies {
  /** Call before a client's replies or messages are produced. */
  begin(): void;
  /**
   * Notes that the commands `[from, next)` have run. `numberOf` has their command numbers, and
   * `isFinished` is false if the last reply is incomplete.
   */
  noteBatch(
    session: object,
    batch: RequestBatch,
    numberOf: Int16Array,
    from: number,
    next: number,
    isFinished: boolean,
  ): void;
  /** Returns whether the session's replies since `begin()` show only committed data. */
  isCommitted(session: object): boolean;
}
