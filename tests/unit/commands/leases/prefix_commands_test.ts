// DELPREFIX: the deleted keys, their WAL records, and yielding to other clients.
import assert from "node:assert/strict";
import { EffectLines } from "../../../support/engine/effect_lines.ts";
import { EnginePath } from "../../../support/engine/engine_path.ts";
import { ParkingClient } from "../../../support/engine/parking_client.ts";

Deno.test("DELPREFIX deletes the keys with a prefix, only in the selected database", async () => {
  const sink = new EffectLines(),
    path = new EnginePath(sink),
    client = new ParkingClient(path.engine, 5);
  const keys = ["v1:a", "v1:b", "v1", "v10:c", "V1:d", "x", "old:1", "é:1"];
  for (const key of keys) await client.run(`SET ${key} 1`);
  await client.run("HSET v1:hash f 1");
  await client.run("SET v1:gone 1 PX 1");
  await client.run("SELECT 2");
  await client.run("SET v1:a 2");
  await client.run("SELECT 0");
  path.clock.advance(2);
  sink.take();
  assert.equal(await client.run("DELPREFIX v1: old: é v1:a"), "5");
  const told = sink.take().replaceAll(/[()]/g, "").trim().split(/ *remove /).slice(1).sort();
  assert.deepEqual(told, ["0:old:1", "0:v1:a", "0:v1:b", "0:v1:hash", "0:é:1"]);
  assert.equal(await client.run("EXISTS v1 v10:c V1:d x"), "4");
  assert.equal(await client.run("DBSIZE"), "4");
  assert.equal(await client.run("DELPREFIX v1:"), "0");
  await client.run("SELECT 2");
  assert.equal(await client.run("GET v1:a"), "2");
});

Deno.test("DELPREFIX yields to other clients, and misses no existing key", async () => {
  const path = new EnginePath(), client = new ParkingClient(path.engine, 5);
  const other = new ParkingClient(path.engine, 6), count = 6_000;
  for (let i = 0; i < count; i += 100) {
    const pairs = Array.from({ length: 100 }, (_, j) => `${(i + j) % 3 ? "a" : "b"}:${i + j} v`);
    await client.run(`MSET ${pairs.join(" ")}`);
  }
  let isDone = false, turns = 0;
  const removal = client.run("DELPREFIX a:").finally(() => isDone = true);
  while (!isDone) {
    assert.equal(await other.run(`SET c:${turns} v`), "OK");
    turns++;
    await new Promise((resolve) => setTimeout(resolve, 0));
  }
  assert.equal(await removal, String(count * 2 / 3));
  assert.ok(turns > 1, `${turns} turns`);
  assert.equal(await client.run("DBSIZE"), String(count / 3 + turns));
});

Deno.test("DELPREFIX rejects an empty prefix, and transactions", async () => {
  const path = new EnginePath(), client = new ParkingClient(path.engine, 5);
  assert.match(await client.run("DELPREFIX a "), /^-ERR an empty prefix would delete all keys/);
  assert.match(await client.run("DELPREFIX"), /^-ERR wrong number of arguments/);
  await client.run("MULTI");
  assert.match(await client.run("DELPREFIX a"), /^-ERR /);
  assert.match(await client.run("EXEC"), /^-EXECABORT/);
});

Deno.test("DELPREFIX accepts a model's name as clients send it, within the user's keys", async () => {
  const client = new ParkingClient(new EnginePath().engine, 5);
  await client.run("MSET proxy:m:0 1 proxy:m%3A8b:0 1 proxy:a%2Fb:0 1 proxy:a/b:0 1");
  assert.equal(await client.run("DELPREFIX proxy:m:"), "1");
  assert.equal(await client.run("DELPREFIX proxy:a/b:"), "2");
  await client.run("ACL SETUSER u on >p +@all ~proxy:m:*");
  await client.run("AUTH u p");
  assert.equal(await client.run("DELPREFIX proxy:m:8b:"), "0");
  await client.run("ACL SETUSER u ~proxy:*");
  assert.equal(await client.run("DELPREFIX proxy:m:8b:"), "1");
});
