// The interface through which the proxy reads, claims and writes its entries.
//
// A lease is the right to store a value. It lapses when its key is written or deleted, also by
// DELPREFIX or FLUSHALL, so an answer that was under way then is not stored. Expiry and eviction of
// the key do not affect it. A key may have several valid leases, and the first write wins. Only the
// latest can be running, which makes other requests wait. It runs for LEASE_MS unless it is renewed.

type Bytes = Uint8Array<ArrayBuffer>;

export interface Allocator {
  allocate(lengthBytes: number): Bytes;
}

export interface Lease {
  readonly key: string;
  readonly token: number;
  /** The number of other valid leases that the key had when this one was granted. */
  readonly rivalCount: number;
}

export interface ReadOptions {
  /** Provides the values' memory. It is not used after the read has resolved. */
  readonly memory: Allocator;
  /** The limit on the values' total size. */
  readonly bytesMax: number;
  /**
   * Whether this is a request's first look at the keys. Only that counts as hits and misses of the
   * keyspace.
   */
  readonly isLookup: boolean;
  /** Whether a replica may answer, which can lag behind. The default is `isLookup`. */
  readonly allowsReplica?: boolean;
}

/** A value, null for a missing key, or the estimated length of a value beyond `bytesMax`. */
export type ReadResult = Bytes | null | number | "failed";

/**
 * `vacant` claims a key only if it has neither a value nor a running lease. `shared` claims it in any
 * case, and `exclusive` also makes its other leases lapse.
 */
export type ClaimMode = "vacant" | "shared" | "exclusive";
export type ClaimResult = Lease | "present" | "busy" | "failed";

/**
 * `renew` extends a running lease, and keeps any other valid. `progress` also marks a running lease
 * for twice PROGRESS_MS. `suspend` stops it running, and `release` gives it up. None of them affects
 * the key's other leases.
 */
export type LeaseAction = "renew" | "progress" | "suspend" | "release";
/** A valid lease that is not running is `overtaken` if a later one is, and otherwise `suspended`. */
export type LeaseState = "running" | "overtaken" | "suspended" | "lapsed" | "failed";

/** `ended` means that the lease has stopped running, and `progress` that it has the mark. */
export type WaitResult = "ended" | "busy" | "progress" | "failed";

export interface NewEntries {
  /** 0 stores the values without an explicit TTL. */
  readonly ttlMs: number;
  /** Builds a key's value in `memory`. It is not called after the write has resolved. */
  encode(key: string, memory: Allocator): Bytes;
}

/**
 * Each method takes any number of distinct keys, and has one result for each. None rejects: a key is
 * `failed` if its shard group is down, or does not serve it within STORE_WAIT_MS_MAX.
 */
export interface EntryStore {
  read(keys: readonly string[], options: ReadOptions): Promise<ReadResult[]>;
  claim(keys: readonly string[], mode: ClaimMode): Promise<ClaimResult[]>;
  /** Returns the leases' states after the action. */
  update(leases: readonly Lease[], action: LeaseAction): Promise<LeaseState[]>;
  /** Suspends the running leases of other calls. */
  interrupt(keys: readonly string[]): Promise<void>;
  /** Waits up to PROGRESS_MS for a key's running lease to end. All who wait see that end. */
  wait(key: string): Promise<WaitResult>;
  /** Stores the values of the valid leases, and gives all up. Returns how many it has stored. */
  write(leases: readonly Lease[], entries: NewEntries): Promise<number>;
  /** Postpones the expiry of keys to these Unix times, where that gains PROXY_RENEWAL_MS_MIN. */
  extend(keys: readonly string[], expiresAtMs: readonly number[]): Promise<void>;
  delete(keys: readonly string[]): Promise<void>;
}
