// What commands about the server itself may ask for: facts, settings, counters, other workers, other clients.
import type { Bus } from "../process/bus.ts";
import type { Config } from "../config/config.ts";
import type { Parameter } from "../config/parameter_kinds.ts";
import type { Messages } from "../messages/messages.ts";
import type { Searches } from "../search/searches.ts";
import type { Session, Sessions } from "../session.ts";
import type { LatencyEvents } from "../telemetry/latency_events.ts";
import type { MonitorFeed } from "../telemetry/monitor_feed.ts";
import type { ServerFacts } from "../telemetry/server_facts.ts";
import type { SlowLog } from "../telemetry/slow_log.ts";
import type { DenialLog } from "../users/denial_log.ts";
import type { Users } from "../users/users.ts";

/** The file of users; what is wrong is reported in one line. */
export interface UserFile {
  read(): { readonly ok: string } | { readonly error: string };
  write(text: string): string | null;
}

/** Sends Pub/Sub messages to the other nodes of a cluster. */
export interface MessageRelay {
  /** Returns a promise if so much is queued that a publisher should wait for it. */
  publish(kind: number, channel: Uint8Array, data: Uint8Array): Promise<unknown> | null;
}

/** Sends commands to the shard groups of a cluster. */
export interface ShardGroups {
  /** Returns the group's reply in RESP3, which is an error if the group is unavailable. */
  ask(
    session: Session,
    group: number,
    args: readonly Uint8Array[],
    isRead: boolean,
  ): Promise<Uint8Array>;
}

export interface Services extends ServerFacts {
  readonly config: Config;
  readonly parameters: readonly Parameter[];
  /** What this worker keeps of slow commands, of slow events, and tells those who watch. */
  readonly slowLog: SlowLog;
  readonly latencyEvents: LatencyEvents;
  readonly monitor: MonitorFeed;
  /** Channels, and who listens to them. */
  readonly messages: Messages;
  /** Search indexes. */
  readonly searches: Searches;
  /** Null on a standalone server. */
  readonly relay: MessageRelay | null;
  readonly shardGroups: ShardGroups | null;
  readonly bus: Bus;
  readonly sessions: Sessions;
  readonly workerIndex: number;
  readonly processId: number;
  /** Operating system and architecture. */
  readonly systemName: string;
  /** `uring`, `epoll` or `runtime`. */
  readonly ioBackend: string;
  /** Writes a line into the server's log. */
  log(level: "debug" | "info" | "warning" | "error", text: string): void;
  /** Ends the process because an invariant is broken. This worker runs nothing more. */
  abort(error: unknown): never;
  /** Tells main that this worker is alive, from within what keeps it from its event loop for long. */
  signOfLife(): void;
  /** Resolves once what this worker's sockets had waiting was served. */
  othersTurn(): Promise<void>;
  /** Whether a client's address is one of this machine. */
  isLocal(address: string): boolean;
  readonly users: Users;
  /** What this worker has refused to users. */
  readonly denials: DenialLog;
  /** Null without --aclfile. */
  readonly userFile: UserFile | null;
  /** Counts a wrong password; resolves when it may be answered. */
  wrongPassword(): Promise<void>;
}
