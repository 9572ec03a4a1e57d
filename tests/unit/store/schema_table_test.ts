// The schema table's bounds, and reads of packed rows and schemas that are torn.
import assert from "node:assert/strict";
import { NameList } from "../../../src/store/rows/name_list.ts";
import { createStoreMemory, record, Store } from "../../../src/store/store.ts";
import { featureName, rowKey, thinnedRow, writeRows } from "../../support/data/feature_rows.ts";
import { EngineClient } from "../../support/engine/engine_client.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { SEED } from "../../support/seed.ts";
import { randomFrom } from "../../support/store/store_access.ts";
import { checkInvariants } from "../../support/store/store_invariants.ts";

const names = new NameList();
const view = new DataView(new ArrayBuffer(32));

function listOf(id: number, count: number): NameList {
  names.clear();
  view.setInt32(0, id);
  for (let i = 0; i < count; i++) {
    view.setInt32(4, i);
    names.add(view, 0, 8);
  }
  return names;
}

Deno.test("a full table refuses schemas, and takes any size again once they are freed", () => {
  const store = new Store(createStoreMemory({ maxmemoryBytes: 2 ** 26, maxValueBytes: 2 ** 20 }));
  const { schemas } = store.shards[0];
  const emptyBytes = store.account.usedBytes;
  for (const count of [50, 512]) {
    const held: number[] = [];
    do held.push(schemas.acquire(held.length % 2, listOf(held.length, count), true)); while (
      held.at(-1) !== 0
    );
    held.pop();
    assert.equal(held.length, 2 ** 25 / schemas.bytesFor(names) - 1);
    assert.ok(store.account.usedBytes - emptyBytes >= held.length * schemas.bytesFor(names));
    schemas.releaseAll(0);
    for (let id = 1; id < held.length; id += 2) {
      assert.equal(schemas.acquire(1, listOf(id - 1, count), false), 0);
      assert.equal(schemas.acquire(0, listOf(id, count), false), held[id]);
      for (const shard of [0, 1]) schemas.release(shard, held[id]);
    }
    assert.deepEqual([schemas.count, store.account.usedBytes], [0, emptyBytes]);
  }
});

Deno.test("a schema cannot lose a row that it lacks, or gain one after it was freed", () => {
  const store = new Store(createStoreMemory({ maxmemoryBytes: 2 ** 26, maxValueBytes: 2 ** 20 }));
  const { schemas } = store.shards[0];
  const schema = schemas.acquire(0, listOf(1, 5), true);
  assert.throws(() => schemas.release(1, schema), /shard 1 has 0 rows/);
  schemas.release(0, schema);
  assert.throws(() => schemas.retain(0, schema), /it has 0 shards/);
});

Deno.test("with a full table, rows lose fields in place, and gain them unpacked", async () => {
  const { engine } = new EnginePath(null, ["--maxmemory", "128mb"]);
  const client = new EngineClient(engine);
  const { schemas } = engine.store.shards[0];
  await writeRows(client, 100);
  const held: number[] = [];
  for (const count of [512, 20]) {
    do held.push(schemas.acquire(0, listOf(held.length, count), true)); while (held.at(-1) !== 0);
  }
  const { packedRows } = engine.store.totals();
  assert.equal(await writeRows(client, 100, (n) => thinnedRow(n).slice(1)), 0);
  assert.equal(engine.store.totals().packedRows, packedRows);
  assert.equal(await writeRows(client, 99, (n) => [["HSET", rowKey(n), "new", "1"]]), 0);
  assert.equal(engine.store.totals().packedRows, 1);
  for (const schema of held) if (schema !== 0) schemas.release(0, schema);
  checkInvariants(engine.store);
});

Deno.test("a read of a torn row, trailer or schema ends, and stays near them", async () => {
  const { engine } = new EnginePath();
  const { store } = engine;
  const { below, bytes } = randomFrom(SEED);
  await writeRows(new EngineClient(engine), 50);
  const textAt = (text: string): number =>
    new TextEncoder().encodeInto(text, new Uint8Array(view.buffer)).written;
  const end = textAt(rowKey(49));
  const key = { view, start: 0, end, database: 0, hash: store.hash(view, 0, end, 0) };
  const shard = store.shardOf(key.hash);
  const ref = store.find(shard, key, 1, -1);
  const start = record.valueStartOf(shard, ref);
  const schemaWord = shard.i32[start / 4 + 1];
  const hash = store.createHash();
  const check = (): void => {
    const { nameWord, nameBytes, valueBytes } = hash.location;
    assert.ok(hash.valueStart >= start && hash.valueStart + valueBytes < start + 68_000);
    assert.ok(nameWord >= 0 && nameWord * 4 + nameBytes < hash.nameBank.u8.length);
  };
  for (let round = 0; round < 5000; round++) {
    shard.u8.set(bytes(4), start);
    shard.u8.set(round % 2 === 0 ? bytes(1024) : new Uint8Array(1024).fill(254), start + 8);
    shard.schemas.u8.set(bytes(16), 1024 + below(1024));
    const unit = round % 5 === 4 ? below(2 ** 32) & 0xff00ffff | 1 << 23 | 1 : schemaWord;
    // Any trailer, at any place.
    shard.i32[start / 4 + 1] = unit | below(4) << 18;
    shard.i32[ref * 2 + 1] = below([2 ** 32, 1024, 16][round % 3]);
    hash.open(shard, ref, 1);
    for (let i = 0; i < 30; i++) if (hash.find(view, 0, textAt(featureName(0, below(30))))) check();
    for (hash.rewind(); hash.next();) check();
    if (hash.random()) check();
    assert.ok(hash.earliestMs >= 0 && hash.liveCount() >= 0 && hash.bytesBound(0) >= 0);
  }
});
