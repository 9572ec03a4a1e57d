// What the life of the tables' files needs of its server. A simulation replaces all of it.
// Each promise may reject with a `TableError`.
import type { FileOrder, PeerCalls } from "../../commands/tables/manager_requests.ts";
import type { Peer } from "../../commands/tables/peer_requests.ts";
import type { StoredTables } from "../../process/cluster_requests.ts";
import type { Manifest, Version } from "../../table_format/manifest.ts";

export interface Ports {
  readonly clock: { nowMs(): number; sleep(ms: number): Promise<void> };
  readonly manifests: Manifests;
  readonly disk: Disk;
  readonly memory: Memory;
  /** Null on a standalone server. */
  readonly group: Group | null;
  log(level: "info" | "warning", text: string): void;
  /** Reports a bug. */
  fail(error: unknown): void;
  afterScan(changes: TableChanges): void;
}

/** It stays the same object until the table changes. */
export interface WatchedTable {
  readonly name: string;
  /** The database's number as clients see it. */
  readonly database: number;
  readonly slot: number;
  /** Null if it cannot be parsed. */
  readonly manifest: Manifest | null;
  /** Whether its slot is being imported, or has just been given away. */
  readonly isArriving: boolean;
  /** The ID of its claim, while that load can still commit. */
  readonly loadId: string | null;
  /** Whether its claim has lapsed. */
  readonly isAbandoned: boolean;
  readonly erasureLogBytes: number;
}

export interface FoundTables {
  readonly tables: readonly WatchedTable[];
  /** False if a manifest may be missing, because it moved or the node reloaded during the scan. */
  readonly isComplete: boolean;
  /** The node's role when the scan began. A standalone server counts as a primary. */
  readonly isPrimary: boolean;
}

/** A table that has changed since the last scan is in both lists. */
export interface TableChanges {
  readonly added: readonly WatchedTable[];
  readonly removed: readonly WatchedTable[];
}

/** A version that names a file. */
export interface Use {
  readonly table: WatchedTable;
  readonly version: Version;
}

export interface RewrittenFile {
  readonly bytes: number;
  /** The rows that it has lost. */
  readonly erasedCount: number;
  readonly badPageCount: number;
}

export interface Manifests {
  /** Resolves to null while the server is not ready, or a long script runs. */
  read(): Promise<FoundTables | null>;
  /** Resolves once no crash can take back the changes so far. */
  sync(): Promise<void>;
  /** Makes a version name the file with this ID. */
  replace(use: Use, id: string, file: RewrittenFile): Promise<void>;
  /** Removes the IDs that no version needs from a table's erasure log. Resolves to false if that fails. */
  trim(table: WatchedTable): Promise<boolean>;
}

export interface PageCheck {
  readonly fileName: string;
  readonly pageCount: number;
  /** The most bytes that it may read in a millisecond. */
  readonly bytesPerMs: number;
  isCancelled?(): boolean;
  /** Takes the count so far, from time to time. */
  onProgress?(badCount: number): void;
}

export interface RewriteOrder extends Use {
  readonly copyName: string;
  /** Otherwise a damaged page throws an `UnreadableFile`. */
  readonly acceptsDamage: boolean;
  create(orders: readonly FileOrder[]): Promise<unknown>;
  isCancelled(): boolean;
}

export interface Disk {
  /** Resolves to the space that `bytes` would leave, which is negative by at most `droppableBytes`. */
  spaceLeft(bytes: number, droppableBytes: number): Promise<number>;
  freeBytes(): Promise<number>;
  /** Reserves the space for files, and creates them. */
  create(orders: readonly FileOrder[]): Promise<void>;
  /** Syncs a file, and gives it its name. It may be repeated. A failure deletes the file. */
  finish(fileName: string): Promise<void>;
  /** Renames a finished file, and replaces any file that has that name. */
  rename(from: string, to: string): Promise<void>;
  delete(fileName: string): Promise<void>;
  /** Rejects with an `UnreadableFile` unless the file is the one that the manifest describes. */
  checkFooter(use: Use): Promise<void>;
  /** Resolves to the number of bad pages, or to undefined if it was cancelled. */
  checkPages(check: PageCheck): Promise<number | undefined>;
  /** Writes a copy without the erased rows. Resolves to undefined if it was cancelled. */
  rewrite(order: RewriteOrder): Promise<RewrittenFile | undefined>;
}

export interface MemoryLevels {
  readonly limitBytes: number;
  /** The used memory, apart from resident files. */
  readonly otherBytes: number;
  /** The most that resident files may take together before the process outgrows its grant. */
  readonly residentBytesMax: number;
  /** Whether a write has taken the memory of a resident file. */
  isFreed(fileName: string): boolean;
}

export interface ReadInOrder {
  readonly fileName: string;
  readonly mayEvict: boolean;
  /** This much is counted at once, so that keys do not take what another file has just freed. */
  readonly inheritedBytes: number;
  isCancelled(): boolean;
}

export interface Memory {
  levels(): MemoryLevels;
  /** Estimates the part of `otherBytes` that eviction cannot free. A replica compacts its keys instead. */
  unevictableBytes(): Promise<number>;
  /** Resolves to the number of bad pages, or to undefined if it was cancelled or the memory ran out. */
  readIn(order: ReadInOrder): Promise<number | undefined>;
  free(fileName: string): void;
  /** Gives all workers a file's index, if that is long. */
  shareIndex(fileName: string): Promise<void>;
  /** Gives all workers the number of a file's bad pages. It never rejects. */
  shareDamage(fileName: string, badPageCount: number): Promise<void>;
}

/** A live node of any group. */
export interface Node extends Peer {
  readonly address: string;
  readonly isPrimary: boolean;
}

/** This node's shard group, and JetStream, which knows a file by its ID. */
export interface Group {
  readonly number: number;
  readonly isPrimary: boolean;
  /** It changes whenever another primary may have served the table. */
  termOf(name: string): string;
  nodesOf(group: number): Node[];
  /** Resolves to null if the node does not answer. */
  ask<Call extends keyof PeerCalls>(
    node: Node,
    call: Call,
    ...args: Parameters<PeerCalls[Call]>
  ): Promise<Awaited<ReturnType<PeerCalls[Call]>> | null>;
  list(): Promise<StoredTables>;
  /** Resolves to the bytes that further files may take. */
  roomBytes(): Promise<number>;
  upload(id: string, fileName: string): Promise<void>;
  /** Fills a file that is not finished, from the storage of `group`. */
  download(id: string, fileName: string, group: number): Promise<void>;
  /** It fails unless this node is the primary, and its changes so far are committed. */
  purge(id: string): Promise<void>;
}
