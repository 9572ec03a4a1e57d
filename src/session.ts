// The state of one client between its commands, independent of transport and protocol.

/** Whether a client gets replies: all, none, or none to its next command. */
export const REPLY_ON = 0;
export const REPLY_OFF = 1;
export const REPLY_SKIP = 2;

/**
 * How cache rules treat a client's ordinary reads. A read may wait for another client's lease
 * (READ_MAY_WAIT), must not wait (READ_NO_WAIT), or ignores the rules (READ_PLAIN).
 */
export const READ_MAY_WAIT = 0;
export const READ_NO_WAIT = 1;
export const READ_PLAIN = 2;
export type ReadMode = typeof READ_MAY_WAIT | typeof READ_NO_WAIT | typeof READ_PLAIN;

/**
 * The two IDs that can identify a client as the holder of a stale key's lease: the ID of its
 * connection, and the ID of its user.
 */
export type LeaseHolders = readonly [connection: number, user: number];

/**
 * The consistency levels, as bit masks of what a reply waits for. Bit 0 is the commit of the
 * changes to the replication log. Bit 1 is an append that was sent after the command ran, which
 * proves that the node is still the primary. Bit 2 is the acknowledgment of all replicas.
 */
export const CONSISTENCY_ONE = 0;
export const CONSISTENCY_QUORUM = 1;
export const CONSISTENCY_STRONG = 3;
export const CONSISTENCY_ALL = 5;

/** The consistency level that a client has chosen. */
export interface SessionConsistency {
  /** The level of the current or last command. */
  readonly running: number;
  /** The level of the command that starts next. */
  readonly upcoming: number;
  /** Whether `upcoming` applies to that command only. */
  readonly isForNext: boolean;
  /** Called when a command starts. Returns whether the following commands have the same level. */
  step(): boolean;
  /**
   * Returns the union of the levels of all commands since the last call. Returns the previous
   * result if no command has run.
   */
  take(): number;
}

/**
 * The state of MULTI and WATCH. `engine/transactions/transaction.ts` declares its other members.
 */
export interface SessionTransaction {
  /** Whether commands are being queued. */
  isOpen: boolean;
}

/** A client's Pub/Sub subscriptions. */
export interface SessionSubscriptions {
  readonly channelCount: number;
  readonly patternCount: number;
  readonly shardChannelCount: number;
  /** Whether the client is limited to the commands that are allowed in subscribed mode. */
  readonly isRestricted: boolean;
}

/** The part of a client's CLIENT TRACKING state that the engine reads. */
export interface SessionTracking {
  /** Whether the keys that the client reads now are tracked. */
  readonly notesReads: boolean;
  /** CLIENT CACHING was called for the next command. */
  isCaching: boolean;
  /** Whether the client is also notified of keys that it has not read. */
  readonly isBroadcast: boolean;
  /** The ID of the client that receives the invalidations, or 0 for the tracking client itself. */
  readonly redirectId: number;
  /** Whether the client with `redirectId` has disconnected. */
  readonly isBroken: boolean;
}

/**
 * The permissions of a restricted user. `users/user_permissions.ts` declares their other members,
 * so this file imports nothing.
 */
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

/**
 * An operation of the model proxy on its keys; see `proxy/store/entry_store.ts`. Only `lookup` counts
 * hits and misses. The first line reads and writes entries, the second claims leases with LEASE, and
 * the third changes the leases that a call holds.
 */
export type ProxyVerb =
  | ("lookup" | "read" | "write" | "extend" | "delete")
  | ("vacant" | "shared" | "exclusive" | "wait")
  | ("renew" | "progress" | "suspend" | "release" | "interrupt");

/** A client's identity and options. One per connection. */
export interface Session {
  /** Unique across all workers. */
  readonly id: number;
  /** The client's and the server's `address:port`. */
  readonly address: string;
  readonly localAddress: string;
  readonly createdAtMs: number;
  lastCommandAtMs: number;
  /**
   * The number of commands that have run, including those of the client's transactions and scripts.
   */
  commandCount: number;
  /**
   * The last command's name in lower case, such as `get` or `client|list`. Empty before the first
   * command.
   */
  lastCommand: string;
  /** The RESP version: 2 or 3. */
  protocolVersion: number;
  /** The selected database's number in the store. It differs from `databaseNumber` after SWAPDB. */
  database: number;
  /** The value of `Settings.databaseVersion` when `database` was last looked up. */
  databaseVersion: number;
  /** The number that the client selected: 0 to 15. */
  databaseNumber: number;
  isAuthenticated: boolean;
  user: string;
  /** The chosen consistency level, or null while the client uses the server's default. */
  consistency: SessionConsistency | null;
  /** The user's permissions, or null if the user is unrestricted. */
  permissions: SessionPermissions | null;
  /**
   * The version of the ACL users from which `permissions` was derived. The engine refreshes the
   * permissions when that version changes. Infinity for internal sessions, which are never
   * refreshed.
   */
  permissionsVersion: number;
  name: string;
  libraryName: string;
  libraryVersion: string;
  /** Whether the client has announced a GLIDE library. See `glide_clients.ts`. */
  isGlide: boolean;
  /** The letters of the capabilities that CLIENT CAPA has declared. */
  capabilities?: string;
  /** One of REPLY_ON, REPLY_OFF, REPLY_SKIP. */
  replyMode: number;
  /** Set by CLIENT NO-TOUCH: the client's reads do not update the keys' LRU or LFU data. */
  isNoTouch: boolean;
  /**
   * Set by CLIENT NO-EVICT, and only shown by CLIENT LIST. It has no effect, because a client is
   * closed to save memory only for its own buffers.
   */
  isNoEvict: boolean;
  /** Set by QUIT and CLIENT KILL: the connection closes once its replies are sent. */
  isClosing: boolean;
  /** Whether the client counts in `blocked_clients`. Set by `WaitingSessions`. */
  isWaiting: boolean;
  /**
   * The client has disconnected or half-closed its socket during a wait. Set by `WaitingSessions`.
   */
  hasInputEnded: boolean;
  readonly readMode: ReadMode;
  /**
   * When the coalesced reads of the current pipeline stop waiting. 0 before the first wait, −1 if
   * none may wait.
   */
  readDeadlineMs: number;
  /** Set when a wait ends, for the command that runs again. The engine clears it after that command. */
  pastWaits: PastWaits | null;
  /** Whether this node has admitted a write of the client or its scripts. */
  hasWritten: boolean;
  /** The replies of the client's next commands, which another node has already run, last first. */
  forwardedReplies: Uint8Array[] | null;
  /** Whether the client is in MONITOR mode. Only `services.monitor` sets this. */
  isMonitor: boolean;
  /** The client's subscriptions, or null if it has none. Only `services.messages` sets this. */
  subscriptions: SessionSubscriptions | null;
  /**
   * The CLIENT TRACKING state, or null while tracking is off. Only `services.messages.tracking`
   * sets this.
   */
  tracking: SessionTracking | null;
  /** Whether its replies are lines of JSON, exactly one per command. */
  readonly speaksJson: boolean;
  /** Set only for a WebSocket: its part of `Settings.socketBytes`. */
  socketBytes?: number;
  /** True if another node or the proxy has routed the commands. Their keys may span slots. */
  readonly isNode?: boolean;
  /** True if the session lasts for only one request, as with HTTP. */
  readonly isOneRequest?: boolean;
  /** True for an HTTP read of one key, whose PTTL needs only the permission for GET. */
  readonly readsTtlWithValue?: boolean;
  /** Set for the dashboard's key browser, whose lookups count neither as hits nor as misses. */
  readonly isBrowsing?: boolean;
  /** The lease holder IDs of a forwarded command's client, as the other node has computed them. */
  holders?: LeaseHolders;
  /** True for the session that imports data before the server is ready. */
  readonly isLoader?: boolean;
  /** True while no replica may answer another node or the model proxy. */
  readonly needsPrimary?: boolean;
  /** The running operation, in a session of the model proxy. No command can set it. */
  readonly proxyVerb?: ProxyVerb;
  /**
   * Set by CLUSTER STRAYKEYS READ: read-only commands on slots with stray keys run on this node.
   */
  readsStrayKeys?: boolean;
  /** Set by READONLY: a replica serves reads even while it is cut off from its log. */
  acceptsOldData?: boolean;
  /** The client's latest change of users, while it is on its way to the shard groups. */
  userChange?: Promise<unknown> | null;
  /**
   * Set by CLIENT REPLAY: an upper bound, possibly Infinity, on the current time that the client's
   * commands see. 0 or absent for an ordinary client.
   */
  replayAtMs?: number;
  /** What HIMPORT PREPARE has defined. `commands/hashes/fieldsets.ts` declares its other members. */
  fieldsets?: { readonly bytes: number } | null;
  /** The state of MULTI and WATCH, or null outside of MULTI while nothing is watched. */
  transaction: SessionTransaction | null;
  /**
   * Sends a push message. Must not be called while commands run. Drops the client if more than
   * `waitingBytesMax` are unread.
   */
  push(bytes: Uint8Array, waitingBytesMax: number): void;
  /** Closes the connection immediately. Any command on this worker may call it. */
  kill(): void;
  /** Returns the buffered input and output bytes, for CLIENT LIST. */
  bufferedBytes(): { input: number; output: number };
  /**
   * While the worker's unread replies exceed their limit, a promise that must be awaited before a
   * long reply is built. Otherwise null.
   */
  readonly outputWait?: Promise<void> | null;
  /** The traffic counters for CLIENT LIST. Only TCP connections have them. */
  readonly traffic?: SessionTraffic;
}

/** All sessions of this worker, by id. */
export interface Sessions {
  readonly size: number;
  has(id: number): boolean;
  get(id: number): Session | undefined;
  set(id: number, session: Session): void;
  delete(id: number): void;
  values(): Iterable<Session>;
}

/** What a command has already waited for. */
export interface PastWaits {
  /** The number of waits for memory that was about to be freed. */
  readonly forMemory?: number;
  /** Whether a rename has waited in vain for a scan to end, and now logs the whole value. */
  readonly hasScanTimedOut?: boolean;
}
