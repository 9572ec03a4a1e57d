// suite: long
// A full server that does not evict reuses the memory of deleted keys and fields.
import assert from "node:assert/strict";
import { assertSameBytes, payload } from "../../support/data/payload.ts";
import { plain } from "../../support/clients/resp_client.ts";
import {
  assertWithinLimit,
  client,
  empty,
  fill,
  MAXMEMORY,
  MIB,
  OOM,
} from "./memory_full_setup.ts";

Deno.test("a server full of small keys serves reads and deletions, and then accepts writes", async () => {
  const value = payload(64, 5), stored = await fill("s", value);
  assert.ok(stored > 100_000, `${stored} keys of 64 bytes in 16 MiB`);
  assert.equal(plain(await client.command("DBSIZE")), stored);
  await assertWithinLimit();
  assertSameBytes(await client.command("GET", "s:0"), value);
  assert.equal(plain(await client.command("STRLEN", "s:1")), 64);
  assert.equal(plain(await client.command("EXPIRE", "s:1", "100")), 1);
  assert.equal(plain(await client.command("SET", "large", payload(MIB, 6))), OOM);
  assert.equal(plain(await client.command("MSET", "a", "1", "b", payload(MIB, 7))), OOM);
  assert.equal(plain(await client.command("EXISTS", "a", "b", "large")), 0);
  // A key that is there can be written over by a value of the same size.
  assert.equal(plain(await client.command("SET", "s:0", payload(64, 8))), "+OK");
  for (let from = 0; from < 50_000; from += 1000) {
    const keys = Array.from({ length: 1000 }, (_, i) => `s:${from + i}`);
    assert.equal(plain(await client.command("DEL", ...keys)), 1000);
  }
  // Of another size class, and so in pages of their own: up to one page of 64 KiB in each of 16 shards is not full.
  for (let i = 0; i < 30_000; i += 1000) {
    const again = Array.from({ length: 1000 }, (_, n) => ["SET", `again:${i + n}`, value]);
    const replies = await client.pipeline(again);
    assert.ok(replies.every((reply) => plain(reply) === "+OK"), `after ${i} keys again`);
  }
  await assertWithinLimit();
});

Deno.test("memory of deleted keys is used again for values of another size", async () => {
  await empty();
  const small = await fill("a", payload(64, 9));
  await deleteAll("a", small);
  const middling = await fill("b", payload(2000, 10));
  assert.ok(middling * 2000 > MAXMEMORY * 0.6, `${middling} values of 2,000 bytes after 64`);
  await deleteAll("b", middling);
  const large = await fill("c", payload(100_000, 11));
  assert.ok(large * 100_000 > MAXMEMORY * 0.6, `${large} values of 100,000 bytes after 2,000`);
  await deleteAll("c", large);
  const again = await fill("d", payload(64, 12));
  assert.ok(again > small * 0.8, `${again} small keys at last, ${small} at first`);
  await empty();
});

async function deleteAll(prefix: string, count: number): Promise<void> {
  for (let from = 0; from < count + 500; from += 1000) {
    await client.command("DEL", ...Array.from({ length: 1000 }, (_, i) => `${prefix}:${from + i}`));
  }
  assert.equal(plain(await client.command("DBSIZE")), 0);
}

Deno.test("a hash write that runs out of memory changes nothing, and freed memory is reusable", async () => {
  await empty();
  const value = payload(200, 20), field = (i: number) => `field:${i}`;
  const pairs = (from: number, count: number) =>
    Array.from({ length: count }, (_, i) => [field(from + i), value]).flat();
  assert.equal(plain(await client.command("HSET", "small", ...pairs(0, 10))), 10);
  assert.equal(plain(await client.command("HSET", "large", ...pairs(0, 1000))), 1000);
  const stored = await fill("j", payload(100, 21));
  assert.ok(stored > 10_000, String(stored));
  for (const key of ["small", "large", "new"]) {
    const before = plain(await client.command("HLEN", key));
    // More than the rest of all pages that the parts of the large hash, which grew, have taken in its shard.
    assert.equal(plain(await client.command("HSET", key, ...pairs(5000, 8000))), OOM);
    assert.equal(plain(await client.command("HLEN", key)), before, key);
    const far = ["PXAT", "33177117420123", "FIELDS", "8000"];
    assert.equal(plain(await client.command("HSETEX", key, ...far, ...pairs(5000, 8000))), OOM);
    assert.equal(plain(await client.command("HLEN", key)), before, key);
    assert.equal(plain(await client.command("HEXISTS", key, field(5000))), 0);
  }
  // Room for moments of expiry is all or nothing too: what NX sets would be refused by a second run.
  const names = Array.from({ length: 1000 }, (_, i) => field(i));
  const expire = ["HEXPIRE", "large", "100", "NX", "FIELDS", "1000", ...names];
  const told = plain(await client.command(...expire));
  if (told === OOM) {
    const ttls = plain(await client.command("HTTL", "large", "FIELDS", "1000", ...names));
    assert.deepEqual(ttls, names.map(() => -1));
  } else assert.deepEqual(told, names.map(() => 1));
  assertSameBytes(await client.command("HGET", "large", field(999)), value);
  // A value of the same length needs no room, and a deletion none either.
  assert.equal(plain(await client.command("HSET", "large", field(1), payload(200, 22))), 0);
  assert.equal(plain(await client.command("HDEL", "large", ...names.slice(500))), 500);
  assert.equal(plain(await client.command("HLEN", "large")), 500);
  await assertWithinLimit();
  await empty();
  assert.equal(plain(await client.command("HSET", "large", ...pairs(0, 20_000))), 20_000);
  await empty();
});
