// What the server remembers of one client between its commands; knows no socket and no protocol's syntax.

/** Whether a client gets replies: all, none, or none to its next command. */
export const REPLY_ON = 0;
export const REPLY_OFF = 1;
export const REPLY_SKIP = 2;

/** How cache rules treat a client's plain reads: they may wait for a lease, never wait, or are exempt. */
export const READ_MAY_WAIT = 0;
export const READ_NO_WAIT = 1;
export const READ_PLAIN = 2;
export type ReadMode = typeof READ_MAY_WAIT | typeof READ_NO_WAIT | typeof READ_PLAIN;

/** The numbers that stand for a client in the lease of a stale key: one for its connection, and one for its user. */
export type LeaseHolders = readonly [connection: number, user: number];

/**
 * What a reply waits for in a cluster, as bits: the group's log, an append that is sent after the command has run, and all
 * replicas.
 */
export const CONSISTENCY_ONE = 0;
export const CONSISTENCY_QUORUM = 1;
export const CONSISTENCY_STRONG = 3;
export const CONSISTENCY_ALL = 5;

/** A client's own choice among these levels. */
export interface SessionConsistency {
  /** Of the command that runs, or ran last. */
  readonly running: number;
  /** The level of the command that starts next. */
  readonly upcoming: number;
  /** A command begins to run. Gives whether those behind it have the same level. */
  step(): boolean;
  /** All levels together that commands had since the last call; those of that call where none has run. */
  take(): number;
}

/** The state of MULTI and WATCH. `engine/transactions/transaction.ts` declares its other members. */
export interface SessionTransaction {
  /** Whether commands are being queued. */
  isOpen: boolean;
}

/** What a client listens to, as others may see it. */
export interface SessionSubscriptions {
  readonly channelCount: number;
  readonly patternCount: number;
  readonly shardChannelCount: number;
  /** Whether it may hardly ask for anything else meanwhile. */
  readonly isRestricted: boolean;
}

/** What a client that keeps copies of keys is notified of, as far as the engine goes by it. */
export interface SessionTracking {
  /** Whether the keys that it reads now are noted. */
  readonly notesReads: boolean;
  /** CLIENT CACHING was called for the next command. */
  isCaching: boolean;
  /** Whether it is notified of keys that it has not read, too. */
  readonly isBroadcast: boolean;
  /** The client that is notified in its place, 0 for itself; and whether that one is gone. */
  readonly redirectId: number;
  readonly isBroken: boolean;
}

/** The permissions of a restricted user. `users/user_permissions.ts` declares their other members, so this file imports nothing. */
export interface SessionPermissions {
  readonly userName: string;
}

/** A connection's totals, and the size of its read buffer. */
export interface SessionTraffic {
  readonly receivedBytes: number;
  readonly sentBytes: number;
  readonly reads: number;
  readonly readBufferBytes: number;
}

/** Who a client is and what it has chosen. One per connection. */
export interface Session {
  /** Unique over all workers. */
  readonly id: number;
  /** `address:port` of the client and of the end it reached. */
  readonly address: string;
  readonly localAddress: string;
  readonly createdAtMs: number;
  lastCommandAtMs: number;
  /** The commands that have run, including those of its transactions and scripts. */
  commandCount: number;
  /** Lower case, `command|subcommand` where it has one; empty before the first. */
  lastCommand: string;
  /** Of RESP: 2 or 3. */
  protocolVersion: number;
  /** As entries know it, at `databaseVersion` of the settings; SWAPDB changes it. */
  database: number;
  databaseVersion: number;
  /** As the client knows it: 0 to 15. */
  databaseNumber: number;
  isAuthenticated: boolean;
  user: string;
  /** Null while the client has not chosen: then it is the server's. */
  consistency: SessionConsistency | null;
  /** Null while its user may do everything. */
  permissions: SessionPermissions | null;
  /** The version of the users that `rights` reflects. The engine renews stale rights. Infinity for internal sessions. */
  permissionsVersion: number;
  name: string;
  libraryName: string;
  libraryVersion: string;
  /** The letters of the capabilities that CLIENT CAPA has declared. */
  capabilities?: string;
  /** One of REPLY_ON, REPLY_OFF, REPLY_SKIP. */
  replyMode: number;
  /** Its reads leave the access clocks as they are. */
  isNoTouch: boolean;
  /** Noted for CLIENT LIST; no client is closed to save memory but for what it holds itself. */
  isNoEvict: boolean;
  /** Set by QUIT and CLIENT KILL: the connection closes once its replies are sent. */
  isClosing: boolean;
  /** Whether it counts in `blocked_clients`. Set by `WaitingSessions`. */
  isWaiting: boolean;
  /** The client has disconnected or half-closed its socket during a wait. Set by `WaitingSessions`. */
  hasInputEnded: boolean;
  readonly readMode: ReadMode;
  /** When the coalesced reads of the current pipeline stop waiting. 0 before the first wait, −1 if none may wait. */
  readDeadlineMs: number;
  /** Whether it gets every command that is run; set by `services.monitor` alone. */
  isMonitor: boolean;
  /** Null while it listens to nothing; set by `services.messages` alone. */
  subscriptions: SessionSubscriptions | null;
  /** Null while it keeps no copies of keys; set by `services.messages.tracking` alone. */
  tracking: SessionTracking | null;
  /** Whether what it is sent are lines of JSON, and each command has one reply. */
  readonly speaksJson: boolean;
  /** True where another node of the cluster asks for its client: keys of several slots may go together. */
  readonly isNode?: boolean;
  /** True if the client's next command has another session, as with HTTP. */
  readonly isOneRequest?: boolean;
  /** For a forwarded command: its client, as the other node has identified it. */
  holders?: LeaseHolders;
  /** True for the session that imports data before the server is ready. */
  readonly isLoader?: boolean;
  /** Set by CLUSTER STRAYKEYS READ: read-only commands on slots with stray keys run on this node. */
  readsStrayKeys?: boolean;
  /** Null outside of MULTI, while nothing is watched. */
  transaction: SessionTransaction | null;
  /** Sends bytes that are no reply; never while commands run. Drops the client past `waitingBytesMax` unread ones. */
  push(bytes: Uint8Array, waitingBytesMax: number): void;
  /** Ends the connection at once, from any command of this worker. */
  kill(): void;
  /** Bytes that wait in the read buffer, and in replies: for CLIENT LIST. */
  bufferedBytes(): { input: number; output: number };
  /** What to wait for before a long reply is built, while its worker's clients have too much unread. */
  readonly outputWait?: Promise<void> | null;
  /** For CLIENT LIST. Only TCP connections have it. */
  readonly traffic?: SessionTraffic;
}

/** All sessions of this worker, by id. */
export type Sessions = Map<number, Session>;
