// The interface of import sources, which supply keys as batches of commands that store them.
import type { Collection } from "../../rdb/collection.ts";
import type { FileIndexes } from "../../rdb/search_indexes.ts";
import type { CommandBatch } from "./command_batch.ts";

/** What the user can exclude with `--skip`. */
export const EXPORTED_PARTS = [
  "evicted",
  "functions",
  "indexes",
  "point-in-time",
  "stray-keys",
  "tables",
] as const;
export const SKIPPED_PARTS = [...EXPORTED_PARTS, "existing", "truncated"] as const;
export type SkippedPart = typeof SKIPPED_PARTS[number];

/** Reported with the indexes of RediSearch, whose definitions do not include the dialect. */
export const DIALECT_NOTE =
  "set search-default-dialect to the source's value (1 by default), or queries that depend on it fail";

/** What a source has besides keys. */
export interface Definitions extends Partial<FileIndexes> {
  /** The source code of each function library. */
  readonly codes: readonly Uint8Array[];
}

/** A collection that is too large for one DUMP or RESTORE. */
export interface LargeKey {
  readonly key: Uint8Array;
  readonly collection: Collection;
  /** 0 if the key has no TTL. */
  readonly expiresAtMs: number;
  readonly replaces?: boolean;
}

/**
 * Stores a batch or a large key in one database. The batch may be reused once the promise resolves.
 * If the key's pages throw, so does this function, and no part of the key remains.
 */
export type StoreBatch = (batch: CommandBatch | LargeKey, database: number) => Promise<void>;

export interface ImportSource {
  /** Passes batches to `store` until the source is exhausted. Calls may run concurrently. */
  transfer(store: StoreBatch): Promise<void>;
  /** Throws if keys may have been missed. Call it after `transfer()`. */
  verify?(): Promise<void>;
  /** Returns the function libraries and search indexes. Call it after all keys have been read. */
  definitions(): Definitions | Promise<Definitions>;
  /** The number of keys skipped because they had expired. */
  readonly expired: number;
  /** The fraction read so far, from 0 to 1, or NaN if unknown. */
  readonly part: number;
  close(): void;
}
