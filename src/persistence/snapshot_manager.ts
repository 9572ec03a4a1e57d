// The life cycle of a snapshot: it is written while the WAL continues, renamed once the WAL is
// synced, and the files that it replaces are deleted.
//
// Invariant: at every step, a server can start from the files on disk.
import type { Disk } from "../wal/disk/disk_interface.ts";
import { sequenceOfName } from "../wal/files/segment.ts";
import type { Store } from "../store/store.ts";
import { type SnapshotWritten, writeSnapshot } from "./snapshot_writer.ts";

/**
 * What a snapshot needs from the WAL writer. The methods block, and return false if the WAL is
 * stalled.
 */
export interface SnapshotLog {
  /** Starts a new segment, unless the current one is empty. */
  rotate(): boolean;
  /** Makes everything in the ring durable, unless the WAL fails. */
  sync(): boolean;
  /** The number of WAL failures, and the reason for the last one. */
  readonly failures: number;
  readonly reason: string;
  /** The first sequence number of the current segment. */
  readonly segmentFirst: number;
}

export interface SnapshotManagerOptions {
  readonly disk: Disk;
  readonly store: Store;
  readonly log: SnapshotLog;
  readonly serverId: Uint8Array;
  readonly table: () => Uint8Array;
  /** Called between two holds of a lock, to let other threads take it. */
  readonly pause: () => void;
  /** Called once the snapshot is durable, before the files that it replaces are deleted. */
  readonly onDurable: (written: SnapshotWritten, sequence: number) => void;
}

interface Scanned {
  readonly written: SnapshotWritten;
  readonly sequence: number;
}

export const UNWANTED = "the snapshot is no longer wanted";

class ScanCancelled extends Error {}

export class SnapshotManager {
  readonly #options: SnapshotManagerOptions;

  constructor(options: SnapshotManagerOptions) {
    this.#options = options;
  }

  /**
   * Writes a snapshot and deletes the files that it replaces. Returns an error message or null, and
   * throws on a disk error.
   *
   * `failures` is the WAL's failure count, read before any request was sent to the WAL. It is
   * needed because a failed WAL also completes requests, but without starting the expected segment.
   * `mayYield` is asked before each attempt whether a RENAME may cancel it, instead of waiting.
   * If `isWanted` returns false after the scan, the files stay as they are.
   */
  snapshot(
    failures: number,
    mayYield: (restarts: number) => boolean = () => false,
    isWanted: () => boolean = () => true,
  ): string | null {
    const { disk, log, onDurable } = this.#options;
    let scanned: Scanned | string | null = null;
    for (let restarts = 0; scanned === null; restarts++) {
      scanned = mayYield(restarts) ? this.#scanUnlessCancelled() : this.#scanWithoutRenames();
    }
    if (typeof scanned === "string") return scanned;
    const { written, sequence } = scanned;
    // Without this sync, a crash could leave the snapshot with half of a record that the WAL has
    // lost.
    if (!log.sync()) return "the WAL is stalled";
    if (log.failures !== failures) return `the WAL failed meanwhile: ${log.reason}`;
    if (!isWanted()) {
      this.removeIncomplete();
      return UNWANTED;
    }
    disk.rename(written.temporaryName, written.name);
    disk.syncDirectory();
    onDurable(written, sequence);
    this.#deleteObsoleteFiles(sequence, written.name);
    return null;
  }

  /** Like `#scan()`, but returns null if a RENAME has cancelled the scan. */
  #scanUnlessCancelled(): Scanned | string | null {
    const { store: { renameGate }, pause } = this.#options;
    let scanned: Scanned | string | null = null;
    renameGate.beginYieldingScan();
    try {
      scanned = this.#scan((writtenBytes) => {
        renameGate.noteWritten(writtenBytes);
        pause();
        if (renameGate.isScanCancelled) throw new ScanCancelled();
      });
    } catch (error) {
      if (!(error instanceof ScanCancelled)) throw error;
    } finally {
      if (!renameGate.endYieldingScan()) scanned = null;
    }
    if (scanned === null) this.removeIncomplete();
    return scanned;
  }

  #scanWithoutRenames(): Scanned | string {
    const openGate = this.#options.store.renameGate.close();
    try {
      return this.#scan(this.#options.pause);
    } finally {
      openGate();
    }
  }

  /** Writes the temporary file, or returns an error message. The rename gate must be closed. */
  #scan(pause: (writtenBytes: number) => void): Scanned | string {
    const { disk, log, store, serverId, table } = this.#options;
    // A rename that has passed the gate must be in an earlier segment.
    for (const shard of store.shards) {
      store.lockRead(shard);
      store.unlockRead(shard);
    }
    if (!log.sync() || !log.rotate()) return "the WAL is stalled";
    const sequence = log.segmentFirst;
    return {
      sequence,
      written: writeSnapshot({ disk, store, serverId, sequence, table: table(), pause }),
    };
  }

  /** Removes incomplete snapshots. */
  removeIncomplete(): void {
    const { disk } = this.#options;
    for (const name of disk.list()) {
      if (name.startsWith("snapshot-") && name.endsWith(".tmp")) disk.remove(name);
    }
  }

  /** Returns the size of the WAL in bytes, without the current segment. */
  measureBytes(): number {
    const { disk } = this.#options;
    let bytes = 0;
    const segments = disk.list().filter((name) => sequenceOfName(name, "wal") !== null);
    for (const name of segments.sort().slice(0, -1)) {
      const file = disk.openToRead(name);
      bytes += file.sizeBytes();
      file.close();
    }
    return bytes;
  }

  /** Deletes older snapshots, and the segments whose successor starts at or before `sequence`. */
  #deleteObsoleteFiles(sequence: number, snapshot: string): void {
    const { disk } = this.#options, names = disk.list();
    const segments = names.filter((name) => sequenceOfName(name, "wal") !== null).sort();
    for (let i = 0; i + 1 < segments.length; i++) {
      if (sequenceOfName(segments[i + 1], "wal")! <= sequence) disk.remove(segments[i]);
    }
    for (const name of names) {
      if (sequenceOfName(name, "snapshot") !== null && name < snapshot) disk.remove(name);
    }
    disk.syncDirectory();
  }
}
