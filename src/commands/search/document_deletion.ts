// FT.DROPINDEX ... DD: deletes the hashes of a search index.
import { copyKey, keyOf } from "../../keyspace/bulk_delete.ts";
import { checkOf } from "../../search/key_check.ts";
import { CHECK, HASH } from "../../search/row_layout.ts";
import type { SearchIndex } from "../../search/search_index.ts";
import { record, type Shard, TYPE_HASH } from "../../store/store.ts";
import { createBulkDelete } from "../context/bulk_deletion.ts";
import type { CommandContext } from "../context/context.ts";

/** Returns false if it stopped early. Deleting a hash removes its index entry, so it always takes the last entry. */
export async function deleteDocuments(c: CommandContext, index: SearchIndex): Promise<boolean> {
  const { store, services } = c, deletion = createBulkDelete(c);
  await services.searches.fill(index);
  while (index.isThere && index.rows.count > 0) {
    const { rows } = index, { words } = rows.memory, head = rows.headOf(rows.count - 1);
    const hash = words[head + HASH], check = words[head + CHECK], shard = store.shardOf(hash);
    const isDocument = (_: Shard, ref: number) => {
      const key = keyOf(shard, ref);
      return record.typeOf(shard, ref) === TYPE_HASH && checkOf(key, 0, key.length) === check &&
        index.has(record.databaseOf(shard, ref), key);
    };
    store.enterChange(shard);
    const ref = record.recordOfHash(shard, hash, (each) => isDocument(shard, each));
    const keys = ref === 0 ? [] : [copyKey(store, shard, ref)];
    if (ref === 0) rows.remove(hash, check);
    store.leaveChange(shard);
    if (!await deletion.deleteKeys(shard, keys, isDocument)) return false;
  }
  return true;
}
