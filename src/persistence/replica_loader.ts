// Replay of effects on a node that is serving clients. Changes from the replication log or a slot
// migration pass through the store's change hook, like the changes of commands.
import type { KeyRange, Shard, Store } from "../store/store.ts";
import { EntryLoader } from "./entry_loader.ts";

export class ReplicaLoader extends EntryLoader {
  protected override readonly defersPatches = false;
  readonly #store: Store;

  constructor(...args: ConstructorParameters<typeof EntryLoader>) {
    super(...args);
    [this.#store] = args;
  }

  /** Effects do not name their command, so every change is reported as a new value. */
  protected override changed(shard: Shard, key: KeyRange): void {
    if (this.#store.isObserved(shard)) this.#store.notifyChange(shard, "set", key);
  }
}
