// The state of a consumer group, a consumer and a pending entry.
import type { StreamId } from "../../bytes/stream_id.ts";

/** The `entriesRead` of a group for which it cannot be determined. */
export const UNKNOWN_READ = -1;
/** The `consumer` of a pending entry that XNACK has released. */
export const NO_CONSUMER = 0;
/** The `activeAtMs` of a consumer that has never received an entry. */
export const NEVER_ACTIVE = -Infinity;
/** Delivery counts saturate here. Replies show it as Redis's maximum, 2^63 − 1. */
export const DELIVERIES_MAX = 2 ** 32 - 1;

/** A copy of a group or a consumer. */
export interface Named {
  readonly number: number;
  readonly name: Uint8Array;
}

export interface Group extends Named {
  readonly lastId: StreamId;
  readonly entriesRead: number;
}

export interface Consumer extends Named {
  /**
   * The times of the consumer's last attempt to read or claim, and of its last successful attempt.
   */
  readonly seenAtMs: number;
  readonly activeAtMs: number;
}

/** An entry that was delivered and is not acknowledged. */
export interface Pending {
  readonly id: StreamId;
  /** The consumer's number. */
  readonly consumer: number;
  readonly deliveries: number;
  /** If the consumer is NO_CONSUMER, the time at which the entry was released. */
  readonly deliveredAtMs: number;
}

/** A stream's deduplication settings (XCFGSET) and counters. */
export interface DedupState {
  /** 0 means the server's setting. */
  readonly durationS: number;
  readonly recordsMax: number;
  readonly added: number;
  readonly duplicates: number;
}

/** A message that was added with XADD IDMP. */
export interface DedupRecord {
  /** Unique within the stream, and ascending. */
  readonly sequence: number;
  readonly producer: Uint8Array;
  readonly message: Uint8Array;
  readonly id: StreamId;
}
