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
  /** The time of the consumer's last attempt to read or claim entries. */
  readonly seenAtMs: number;
  /** The time of its last successful attempt, or NEVER_ACTIVE. */
  readonly activeAtMs: number;
}

/** An entry that was delivered and is not acknowledged. */
export interface Pending {
  readonly id: StreamId;
  /** The consumer's number. */
  readonly consumer: number;
  readonly deliveries: number;
  /** The time of the last delivery or, if `consumer` is NO_CONSUMER, of the entry's release. */
  readonly deliveredAtMs: number;
}

/** A stream's deduplication settings (XCFGSET) and counters. */
export interface DedupState {
  /** How long a message is remembered, or 0 to use the server's setting. */
  readonly durationS: number;
  /** The most messages remembered per producer, or 0 to use the server's setting. */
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
