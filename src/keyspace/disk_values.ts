// The values on disk that commands have requested, and the copies that were read for them.
//
// A handler that finds a reference without a copy requests it, and returns without a change. The
// engine reads the value and runs the command again. A copy is valid only while the key has the same
// reference, which covers overwrites, FLUSHALL and SWAPDB.

import type { DiskCopy } from "../disk_cache/disk_copy.ts";
import { type KeyOnDisk, keyOnDisk } from "../disk_cache/reference_eviction.ts";
import type { Session } from "../session.ts";
import { diskReferences, type Shard, type Store } from "../store/store.ts";

/** The copies of one session's waiting or running command, by position. */
export class CommandCopies extends Map<number, DiskCopy> {
  /** The times that the command has waited for the disk. */
  rounds = 0;
  bytes = 0;
}

/** What handlers need from the engine. Neither may be called under a lock, except a transaction's. */
export interface DiskActions {
  /** Evicts the requested keys. Returns false if the evictions cannot be logged. */
  evictRequested(): boolean;
  /** Stores the copy as its key's value. Returns false if out of memory. */
  promote(copy: DiskCopy): boolean;
}

export class DiskValues {
  /** Null while the disk cache is off. */
  actions: DiskActions | null = null;
  readonly copies = new Map<Session, CommandCopies>();
  /**
   * The values that the running command needs, and those that later reads of its pipeline will
   * need.
   */
  requests: KeyOnDisk[] = [];
  upcoming: KeyOnDisk[] = [];

  constructor(readonly store: Store) {}

  get isRequested(): boolean {
    return this.requests.length > 0;
  }

  /** Returns the session's copy for the record's reference, in any state, or null. */
  copyOf(session: Session, shard: Shard, ref: number): DiskCopy | null {
    const copy = this.copies.get(session)?.get(diskReferences.positionOf(shard, ref));
    if (copy === undefined) return null;
    const reference = diskReferences.referenceOf(shard, ref);
    return diskReferences.isSameReference(copy.reference, reference) ? copy : null;
  }

  request(shard: Shard, ref: number): void {
    this.requests.push(keyOnDisk(this.store, shard, ref));
  }

  /** Requests the value if the ring is about to overwrite it. */
  requestIfDue(shard: Shard, ref: number): void {
    if (this.store.disk.isDueForEviction(diskReferences.positionOf(shard, ref))) {
      this.request(shard, ref);
    }
  }

  /**
   * Returns and clears the requests. Also call it if the reads that made them may have been torn.
   */
  takeRequests(): KeyOnDisk[] {
    return this.requests.splice(0);
  }
}
