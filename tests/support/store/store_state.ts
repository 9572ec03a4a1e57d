// Dumps a store's contents as text, for comparison with another store or a model.
import assert from "node:assert/strict";
import { joinPieces } from "../../../src/bytes/piecewise_bytes.ts";
import { DATABASE_COUNT } from "../../../src/limits.ts";
import {
  NameReader,
  record,
  type Shard,
  streamRows,
  TYPE_LIST,
  TYPE_SET,
  TYPE_SORTED_SET,
  TYPE_STREAM,
} from "../../../src/store/store.ts";
import { field, put, StateModel } from "../engine/log_maker.ts";
import { type StoreAccess } from "./store_access.ts";
import { StoreHashes } from "./store_hashes.ts";

/** A replay leaves an emptied hash as a key that expired at this time. */
export const GONE_MS = 1;

const names = new NameReader();

/**
 * Readers for the elements of the types other than strings and hashes. An empty value counts as
 * absent.
 */
const ELEMENTS: Readonly<
  Record<number, (access: StoreAccess, shard: Shard, ref: number) => string[]>
> = {
  [TYPE_SET]: ({ store }, shard, ref) => {
    const set = store.createSet(), members: string[] = [];
    // A replay leaves an emptied set as a key that has expired by this time.
    set.open(shard, ref, GONE_MS);
    for (set.rewind(); set.next();) members.push(set.bytes.slice(set.start, set.end).toBase64());
    return members.sort();
  },
  [TYPE_STREAM]: ({ store }, shard, ref) => {
    const stream = store.createStream(), rows: string[] = [];
    stream.open(shard, ref);
    const head = streamRows.streamRow(stream);
    rows.push(new TextDecoder().decode(head.bytes).split(" ").slice(0, 3).join(" "));
    for (let is = stream.seekRow(null); is; is = stream.nextRow()) {
      const row = stream.readRow();
      if (row === null) continue;
      rows.push(`${row.name}=${row.bytes.slice(0, row.end).toBase64()}`);
    }
    return rows;
  },
  [TYPE_LIST]: ({ store }, shard, ref) => {
    const list = store.createList(), elements: string[] = [];
    list.open(shard, ref);
    for (let exists = list.count > 0; exists; exists = list.next()) {
      if (elements.length === 0) list.seek(0);
      const { start, bytes, isOutside, lengthBytes } = list;
      const element = isOutside
        ? joinPieces(list.outsideValue, 0, lengthBytes)
        : list.memory.u8.slice(start, start + bytes);
      elements.push(element.toBase64());
    }
    return elements;
  },
  [TYPE_SORTED_SET]: ({ store }, shard, ref) => {
    const set = store.createSortedSet(), members: string[] = [];
    set.open(shard, ref);
    for (let rank = 0; rank < set.count; rank++) {
      set.seekRank(rank);
      const { u8 } = names.read(set.bank, set.location.word, set.location.bytes);
      const member = u8.slice(names.start, names.end);
      members.push(`${member.toBase64()}=${set.score}`);
    }
    return members;
  },
};

/** All persistent entries of the store, as the model writes them. */
export function stateOf(access: StoreAccess, table: Uint8Array | null): string {
  const { store } = access, hashes = new StoreHashes(access);
  const model = new StateModel(), others: string[] = [];
  model.table = table;
  for (const shard of store.shards) {
    const found: { database: number; key: Uint8Array; expiresAtMs: number }[] = [];
    let cursor = 0;
    do {
      cursor = store.scanShard(shard, cursor, 32, (_, ref) => {
        const start = record.keyStartOf(shard, ref);
        const key = shard.u8.slice(start, start + record.keyBytesOf(shard, ref));
        const expiresAtMs = record.expiresAtMsOf(shard, ref), type = record.typeOf(shard, ref);
        if (record.isTransient(shard, ref)) return;
        const { softEndsAtMs, ageEndsAtMs } = record.deadlinesOf(shard, ref);
        if (ageEndsAtMs !== 0) {
          assert.ok(
            expiresAtMs !== 0 && expiresAtMs <= ageEndsAtMs,
            "a TTL exceeds the maximum age",
          );
          const name = `${record.databaseOf(shard, ref)}:${new TextDecoder().decode(key)}`;
          others.push(`deadlines ${name} ${softEndsAtMs} ${ageEndsAtMs}`);
        }
        if (type in ELEMENTS) {
          const elements = ELEMENTS[type](access, shard, ref), name = new TextDecoder().decode(key);
          if (elements.length === 0) return;
          const database = record.databaseOf(shard, ref);
          others.push(`${type} ${database}:${name} ${expiresAtMs} ${elements}`);
          return;
        }
        found.push({ database: record.databaseOf(shard, ref), key, expiresAtMs });
      });
    } while (cursor !== 0);
    for (const { database, key, expiresAtMs } of found) {
      assert.ok(database < DATABASE_COUNT);
      const name = new TextDecoder().decode(key), fields = hashes.get(access.key(key, database));
      if (fields === null) {
        model.apply(put(name, access.get(key, 0, database)!, expiresAtMs, database));
        continue;
      }
      const told = [...fields].map(([each, { value, expiresAtMs }]) =>
        field(each, value, expiresAtMs)
      ).filter((each) => each.expiresAtMs !== GONE_MS);
      model.apply({ kind: "putHash", database, key: name, expiresAtMs, fields: told });
    }
  }
  return `${model}${others.sort().map((each) => `\n${each}`).join("")}`;
}
