// The store as the cluster's thread sees it: a group of several changes is applied with all shards locked.
import { type Shard, Store } from "../../store/store.ts";

export class HeldStore extends Store {
  override lockChange(shard: Shard): void {
    if (!this.isHeld(shard)) super.lockChange(shard);
  }

  override unlockChange(shard: Shard): void {
    if (!this.isHeld(shard)) super.unlockChange(shard);
  }

  /** Runs `change`, of which other threads see all or nothing. */
  changeAtOnce<Result>(change: () => Result): Result {
    const { shards } = this;
    // In the order in which every thread takes several.
    for (const shard of shards) this.hold(shard);
    try {
      return change();
    } finally {
      for (const shard of shards) this.release(shard);
    }
  }
}
