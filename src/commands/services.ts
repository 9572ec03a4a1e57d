// The server services that command handlers use: settings, statistics, other workers and clients.
import type { Bus } from "../process/bus.ts";
import type { SendOptions } from "../process/node_inboxes.ts";
import type { Config } from "../config/config.ts";
import type { Parameter } from "../config/parameter_kinds.ts";
import type { ValueReader } from "../disk_cache/value_reader.ts";
import type { ReplyWriter } from "../protocol/reply_writer.ts";
import type { Messages } from "../pubsub/messages.ts";
import type { Searches } from "../search/searches.ts";
import type { Session, Sessions } from "../session.ts";
import type { LatencyEvents } from "../telemetry/latency_events.ts";
import type { MonitorFeed } from "../telemetry/monitor_feed.ts";
import type { ServerFacts } from "../telemetry/server_facts.ts";
import type { SlowLog } from "../telemetry/slow_log.ts";
import type { DenialLog } from "../acl/denial_log.ts";
import type { Users } from "../acl/users.ts";
import type { Wait } from "./context/wait.ts";
import type { TableFolder } from "./tables/table_folder.ts";
import type { PageReads, VersionMemory } from "./tables/version_memory.ts";

/** The ACL file. Errors are returned as one-line messages. */
export interface UserFile {
  read(): { readonly ok: string } | { readonly error: string };
  write(text: string): string | null;
}

/** Sends Pub/Sub messages to the other nodes of a cluster. */
export interface MessageRelay {
  /**
   * Queues a message for the other nodes. Returns null, or a promise that the publisher must wait
   * for because the queue is full.
   */
  publish(kind: number, channel: Uint8Array, data: Uint8Array): Promise<unknown> | null;
}

/** Sends the parts of one client's command to the primaries of their keys. */
export interface KeyOwners {
  /**
   * Splits keys by the owners of their `slots`, and repeats the parts whose slots move. The callbacks
   * receive a part's indexes in `slots`. Resolves to null once each key has had its RESP3 reply, or to
   * an error.
   */
  read(
    slots: readonly number[],
    argumentsFor: (keys: readonly number[]) => Uint8Array[],
    onReply: (reply: Uint8Array, keys: readonly number[]) => void,
  ): Promise<string | null>;
  /** Like `read()`, for a write that WAIT then covers. Only a part that was refused is repeated. */
  write(
    slots: readonly number[],
    argumentsFor: (keys: readonly number[]) => Uint8Array[],
  ): Promise<string | null>;
}

/** Sends commands to the shard groups of a cluster. */
export interface ShardGroups {
  /** For a running command with `runOnOwners`. Returns null if it must not be forwarded. */
  ownersFor(session: Session): KeyOwners | null;
  /** Has the primary of `slot` answer a read that this node has begun. The client must be forwardable. */
  forwardRead(
    client: { readonly session: Session; readonly services: Services },
    slot: number,
    args: readonly Uint8Array[],
  ): Promise<(reply: ReplyWriter) => void>;
  /** For a command that cannot do without other nodes. They answer at this consistency level. */
  ownersAt(session: Session, level: number): KeyOwners;
  /**
   * Runs a command on a shard group. Returns its RESP3 reply, or an error reply if the group is
   * unavailable.
   */
  ask(
    session: Session,
    group: number,
    args: readonly Uint8Array[],
    isRead: boolean,
  ): Promise<Uint8Array>;
  /**
   * Runs a command on all groups with slots, which answer with a `groupReply()`. Returns the sum of
   * their counts, or an error.
   */
  askAll(session: Session, args: readonly Uint8Array[]): Promise<Uint8Array>;
  /**
   * Runs a command on a shard group at the level ALL. Returns null if the group is unavailable, or
   * the outcome is unknown.
   */
  askForAllReplicas(
    session: Session,
    group: number,
    args: readonly Uint8Array[],
  ): Promise<Uint8Array | null>;
  /** Sends a request for database 0 to a group's primary. Returns null on a timeout. */
  send(group: number, args: readonly Uint8Array[], how: SendOptions): Promise<Uint8Array | null>;
  hasForwardedWrites(session: Session): boolean;
  /** Starts WAIT for a client that has forwarded writes. */
  waitForReplicas(session: Session, wanted: number, timeoutMs: number): Wait;
}

/** A temporary file. Its methods throw errors that name the cause and the remedy. */
export interface ScratchFile {
  write(bytes: Uint8Array, offset: number): void;
  /** Fills `into`. */
  read(into: Uint8Array, offset: number): void;
  close(): void;
}

export interface Services extends ServerFacts {
  readonly config: Config;
  readonly parameters: readonly Parameter[];
  /** This worker's SLOWLOG, LATENCY events and MONITOR feed. */
  readonly slowLog: SlowLog;
  readonly latencyEvents: LatencyEvents;
  readonly monitor: MonitorFeed;
  /** Pub/Sub channels and their subscribers. */
  readonly messages: Messages;
  /** The disk cache's reader, or undefined if the disk cache is off. */
  readonly diskReader?: ValueReader | undefined;
  readonly searches: Searches;
  readonly tableFolder: TableFolder;
  readonly versionMemory: VersionMemory;
  readonly pageReads: PageReads;
  /** Returns the store's free pages to the system now. Only the first worker has it, and only with FFI. */
  releaseSparePages?: () => Generator<void>;
  /** The Pub/Sub relay and the link to other shard groups. Both are null on a standalone server. */
  readonly relay: MessageRelay | null;
  readonly shardGroups: ShardGroups | null;
  readonly bus: Bus;
  readonly sessions: Sessions;
  readonly workerIndex: number;
  readonly processId: number;
  /** Operating system and architecture. */
  readonly systemName: string;
  /** The name of the network backend: `uring`, `epoll` or `runtime`. */
  readonly ioBackend: string;
  /** Returns the names of Deno's internals that the process does without. */
  takenFallbacks(): readonly string[];
  /** The runtime and its version, such as `Deno 2.9.9`. */
  readonly runtimeName: string;
  /** Writes a line to the server log. */
  log(level: "debug" | "info" | "warning" | "error", text: string): void;
  /** Exits with 70, because the store has changes that must not be served or logged. */
  abort(error: unknown): never;
  /** Sends the main thread a heartbeat during long work that blocks this worker's event loop. */
  reportAlive(): void;
  /** Yields. Resolves once this worker has served its ready sockets. */
  yieldToClients(): Promise<void>;
  /** Whether a client's address belongs to this machine. */
  isLocal(address: string): boolean;
  readonly users: Users;
  /** This worker's ACL LOG. */
  readonly denials: DenialLog;
  /** The ACL file, or null without --aclfile. */
  readonly userFile: UserFile | null;
  /** Resolves to a function that opens the temporary file of a backup. Set in a server. */
  prepareScratchFile?: () => Promise<() => ScratchFile>;
  /** Set by the proxy, for MODELVERSION. Resolves to an error reply, or null. */
  declareVersion?: (url: string, version: string) => Promise<string | null>;
  /** Records a failed authentication. Resolves when the throttle allows the reply. */
  wrongPassword(): Promise<void>;
}
