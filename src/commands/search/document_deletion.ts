// The deletion of an index's documents for FT.DROPINDEX DD, as one shard group runs it.
import type { SlotRange } from "../../bytes/slots.ts";
import {
  type BulkDelete,
  type Deletion,
  keyOf,
  type RecordFilter,
} from "../../keyspace/bulk_delete.ts";
import { viewOfKey } from "../../search/documents/document_source.ts";
import { HASH } from "../../search/documents/document_view.ts";
import type { SearchIndex } from "../../search/search_index.ts";
import { record, type Shard, type Store, TYPE_HASH, TYPE_JSON } from "../../store/store.ts";
import { deleteInServedSlots } from "../cluster/slot_deletion.ts";
import { createBulkDelete } from "../context/bulk_deletion.ts";
import type { CommandContext } from "../context/context.ts";
import { fail } from "./argument_reader.ts";

/**
 * Deletes the keys of an index's documents. Returns their number, and the slots in which none was
 * missed. Throws a SearchError if the deletion stopped early.
 */
export async function deleteDocuments(
  c: CommandContext,
  index: SearchIndex,
): Promise<{ count: number; slots: SlotRange[] }> {
  const { store, services: { searches } } = c, deletion = createBulkDelete(c);
  await searches.fill(index);
  const slots = await deleteInServedSlots(
    c,
    (isServed) => deletion.run(deleteEach(store, index, deletion, isServed)),
  );
  return typeof slots === "string" ? fail(slots) : { count: deletion.count, slots };
}

function* deleteEach(
  store: Store,
  index: SearchIndex,
  deletion: BulkDelete,
  isServed: RecordFilter,
): Deletion {
  const { documents: { ids, keys }, memory: { words }, database } = index;
  const type = index.definition.isJson ? TYPE_JSON : TYPE_HASH;
  const isDocument = (shard: Shard, ref: number) =>
    record.typeOf(shard, ref) === type && isServed(shard, ref) &&
    index.covers(record.databaseOf(shard, ref), keyOf(shard, ref));
  for (let id = 0; id < index.read(() => ids.size); id++) {
    const found = index.read(() => {
      const address = ids.get(id);
      return address === 0 ? null : { key: keys.keyOf(address), hash: words[address + HASH] };
    });
    if (found === null) continue;
    const { key, hash } = found, shard = store.lockKeyRead(hash);
    const ref = record.findHinted(shard, hash, database, viewOfKey(key), 0, key.length, 0);
    const keysToDelete = ref === 0 ? [] : [store.copyKey(shard, ref)];
    store.unlockRead(shard);
    if (!(yield* deletion.deleteKeys(shard, keysToDelete, isDocument))) return false;
  }
  return true;
}
