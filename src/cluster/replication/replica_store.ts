// The cluster thread's view of the store, which can apply several changes atomically.
import { type Shard, Store } from "../../store/store.ts";

export class ReplicaStore extends Store {
  override lockWrite(shard: Shard): void {
    if (!this.isHeld(shard)) super.lockWrite(shard);
  }

  override unlockWrite(shard: Shard): void {
    if (!this.isHeld(shard)) super.unlockWrite(shard);
  }

  /** Runs `change` with all shards locked. */
  changeAtomically<Result>(change: () => Result): Result {
    const { shards } = this;
    // Ascending order prevents deadlocks.
    for (const shard of shards) this.hold(shard);
    try {
      return change();
    } finally {
      for (const shard of shards) this.release(shard);
    }
  }
}
