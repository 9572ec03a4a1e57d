// Follows the keys of tables through the effects of one shard group's backup.
import { visitEffects } from "../../cluster/migration/copy_format.ts";
import { isTableKey } from "../../config/table_prefix.ts";
import { DATABASES, FLUSH, PUT, REMOVE, VALUE_STRING } from "../../wal/effect_kinds.ts";
import { TableInventory } from "../transfer/table_inventory.ts";

export class GroupTables {
  readonly #inventory = new TableInventory();
  /** The internal database of each number, which may differ between groups. */
  #databases: Uint8Array | null = null;

  apply(effects: Uint8Array): void {
    const inventory = this.#inventory;
    visitEffects(effects, ({ kind, type, database, keyStart, keyEnd, valueStart, valueEnd }) => {
      if (kind === DATABASES) this.#databases = effects.slice(valueStart, valueEnd);
      if (kind === FLUSH) inventory.flush(database);
      if (kind !== PUT && kind !== REMOVE || !isTableKey(effects, keyStart, keyEnd)) return;
      const key = effects.subarray(keyStart, keyEnd);
      if (kind === REMOVE || type !== VALUE_STRING) inventory.remove(database, key);
      else inventory.add(database, key, () => effects.subarray(valueStart, valueEnd));
    });
  }

  addTo(cluster: TableInventory): void {
    cluster.merge(this.#inventory, (database) => this.#databases?.indexOf(database) ?? database);
  }
}
