// All numbers of the server at one moment, as those who tell them want them; plain data without behaviour.

import type { GroupFacts } from "../process/cluster_board.ts";

/** A histogram of times in seconds: how many were at most as long as each edge, and all of them together. */
export interface DurationHistogram {
  readonly edgesS: readonly number[];
  /** By edge, those of smaller edges included. */
  readonly counts: readonly number[];
  readonly count: number;
  readonly sumS: number;
}

export interface CommandNumbers {
  readonly name: string;
  /** Calls that ran without error, that ended in one, that were not let run. */
  readonly ok: number;
  readonly failed: number;
  readonly rejected: number;
  readonly durations: DurationHistogram;
}

export interface NamespaceNumbers {
  /** Empty for keys without one. */
  readonly name: string;
  readonly hits: number;
  readonly misses: number;
  readonly keys: number;
  readonly bytes: number;
  /** The mean time in which clients compute a value under a lease, and what hits have saved at that. */
  readonly computeS: number;
  readonly savedS: number;
  /** Values stored under a lease, and the hits of a namespace that has any. */
  readonly modelCalls: number;
  readonly savedCalls: number;
  /** Running leases, and the clients that wait for them. */
  readonly leases: number;
  readonly waiters: number;
  /** Reads that got their value by waiting, and reads that got a stale one. */
  readonly coalesced: number;
  readonly staleHits: number;
  /** The cache rules that apply to its keys. */
  readonly rules: readonly string[];
}

export interface SearchIndexNumbers {
  readonly name: string;
  readonly database: number;
  /** Documents, whether hashes or JSON. */
  readonly hashes: number;
  readonly bytes: number;
  readonly searches: number;
  /** The total time of all searches. */
  readonly searchTimeUs: number;
  /** Writes of documents that did not fit the schema. */
  readonly failures: number;
}

export interface WorkerNumbers {
  readonly connections: number;
  /** Worst lateness of the event loop in the last second, and all lateness over all looks at it. */
  readonly loopLagMaxS: number;
  readonly loopLagSumS: number;
  readonly loopLagCount: number;
}

/** What the log tells; null where nothing is kept on disk. */
export interface LogNumbers {
  readonly batches: number;
  readonly records: number;
  readonly writtenBytes: number;
  readonly fsyncDurations: DurationHistogram;
  readonly unsyncedBytes: number;
  readonly unsyncedAgeS: number;
  /** Of the last snapshot that was finished; null before the first. */
  readonly snapshotDurationS: number | null;
  readonly snapshotAgeS: number | null;
  /** Snapshots that failed or could not begin, and how often the log itself failed. */
  readonly snapshotFailures: number;
  readonly logFailures: number;
}

/** Totals are since the start, or since CONFIG RESETSTAT. */
export interface MetricsSnapshot {
  readonly version: string;
  readonly runId: string;
  readonly startedAtS: number;
  readonly uptimeS: number;
  readonly cpuUserS: number;
  readonly cpuSystemS: number;
  readonly commands: readonly CommandNumbers[];
  readonly errorKinds: readonly (readonly [kind: string, count: number])[];
  readonly hits: number;
  readonly misses: number;
  readonly expired: number;
  readonly expiry: {
    /** How late expired keys are removed, the part of all keys that waits for it, and the time that goes into it. */
    readonly lagS: number;
    readonly stalePart: number;
    readonly sweepS: number;
    readonly slicesCut: number;
    /** Keys and bytes that expire within so many seconds. */
    readonly forecast: readonly {
      readonly seconds: number;
      readonly keys: number;
      readonly bytes: number;
    }[];
  };
  readonly evicted: number;
  /** Of the evicted, those that were not admitted; and entries that were, in the place of another. */
  readonly rejected: number;
  readonly admitted: number;
  readonly databases: readonly {
    readonly number: number;
    readonly keys: number;
    readonly expiring: number;
  }[];
  readonly memory: {
    readonly usedBytes: number;
    readonly peakBytes: number;
    readonly limitBytes: number;
    readonly indexBytes: number;
    readonly freeSlotBytes: number;
    readonly freePageBytes: number;
    readonly admissionBytes: number;
    /** Large values that were replaced or evicted before the log had them; writers wait from the second number on. */
    readonly logWaitingBytes: number;
    readonly logWaitingBytesMax: number;
    /** Large values that clients are sending, or still receive after they were replaced or evicted. */
    readonly clientValueBytes: number;
    /** Values that lie compressed, and by how much less they take so. */
    readonly compressedValues: number;
    readonly compressedSavedBytes: number;
    readonly rssBytes: number;
    readonly inputBufferBytes: number;
    readonly outputBufferBytes: number;
  };
  readonly connections: {
    readonly now: number;
    readonly limit: number;
    readonly monitors: number;
    readonly accepted: number;
    readonly rejected: number;
    readonly droppedSlow: number;
    readonly droppedIdle: number;
  };
  readonly receivedBytes: number;
  readonly sentBytes: number;
  readonly protocolErrors: number;
  readonly outOfMemory: number;
  readonly handlerExceptions: number;
  readonly passwordFailures: number;
  readonly slowCommands: number;
  readonly monitorLinesLeftOut: number;
  /** What clients sent to channels, and what others got of it: each of them counts. */
  readonly messagesPublished: number;
  readonly messagesDelivered: number;
  readonly batches: number;
  readonly writeGroups: number;
  readonly writesGrouped: number;
  readonly workers: readonly WorkerNumbers[];
  readonly shards: readonly {
    readonly keys: number;
    readonly pageBytes: number;
    readonly lockWaits: number;
    readonly readRetries: number;
  }[];
  readonly namespaces: readonly NamespaceNumbers[];
  readonly indexes: readonly SearchIndexNumbers[];
  readonly log: LogNumbers | null;
  /** Null for a server by itself. */
  readonly group: GroupFacts | null;
}
