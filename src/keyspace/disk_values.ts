// The values on disk that commands have requested, and the copies that were read for them.
//
// A handler that finds a reference without a copy requests it, and returns without a change. The
// engine reads the value and runs the command again. A copy is valid only while the key has the same
// reference, which covers overwrites, FLUSHALL and SWAPDB.

import type { DiskCopy } from "../disk_cache/disk_copy.ts";
import { type KeyOnDisk, keyOnDisk } from "../disk_cache/reference_eviction.ts";
import type { Session } from "../session.ts";
import {
  diskReferences,
  isProtected,
  type KeyRange,
  type Shard,
  type Store,
} from "../store/store.ts";

/** The copies that were read for one session's current command, by their position on disk. */
export class CommandCopies extends Map<number, DiskCopy> {
  /** How often the command has requested each key, by the key's hash. */
  readonly requestCounts = new Map<number, number>();
  bytes = 0;
  /** The copies that were added without a wait, and their total size. */
  readonly immediate: DiskCopy[] = [];
  immediateBytes = 0;
}

/**
 * The disk operations that the engine provides to handlers. The caller must hold no lock other than
 * a transaction's.
 */
export interface DiskActions {
  /**
   * Reads the requested values while the thread blocks, and evicts the keys of corrupt ones.
   * Returns false if such an eviction cannot be logged.
   */
  loadRequested(): boolean;
  /** Stores the copy as the key's value. Returns false if out of memory. */
  promote(copy: DiskCopy, key: KeyRange): boolean;
  /** Lets a backed value change, by logging it. Returns false if the WAL has no space. */
  detach(found: KeyOnDisk): boolean;
  /**
   * Returns whether the key at argument `toIndex` may take the disk reference of the key found last.
   * Unlike the other operations, this requires the locks of both keys.
   */
  mayShareReference(toIndex: number): boolean;
}

export class DiskValues {
  /** The engine's disk operations, or null while the disk cache is off. */
  actions: DiskActions | null = null;
  readonly copies = new Map<Session, CommandCopies>();
  /** The values on disk that the running command needs. */
  requests: KeyOnDisk[] = [];
  /** The values on disk that later reads in the same pipeline will need. */
  upcoming: KeyOnDisk[] = [];

  constructor(readonly store: Store) {}

  get isRequested(): boolean {
    return this.requests.length > 0;
  }

  /**
   * Returns the session's copy of this record's value, even if its read is unfinished or has
   * failed. Returns null if there is none.
   */
  copyOf(session: Session, shard: Shard, ref: number): DiskCopy | null {
    const copy = this.copies.get(session)?.get(diskReferences.positionOf(shard, ref));
    if (copy === undefined) return null;
    const reference = diskReferences.referenceOf(shard, ref);
    return diskReferences.isSameReference(copy.reference, reference) ? copy : null;
  }

  request(shard: Shard, ref: number): void {
    this.requests.push(keyOnDisk(this.store, shard, ref));
  }

  /** Requests the value if it is about to be evicted from the disk cache. */
  requestIfDue(shard: Shard, ref: number): void {
    const { tail, carried } = this.store.disk;
    const position = diskReferences.positionOf(shard, ref);
    // The disk thread takes back the values that a new rule protects.
    if (position < carried && (position < tail || !isProtected(shard, ref))) {
      this.request(shard, ref);
    }
  }

  /**
   * Returns and clears the requests. Call it after a torn read too, to discard the requests that
   * the read has made.
   */
  takeRequests(): KeyOnDisk[] {
    return this.requests.splice(0);
  }
}
