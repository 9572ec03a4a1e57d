// A full store under noeviction: oversized values, expiry, and a change of `maxmemory`.

import assert from "node:assert/strict";
import { assertSameBytes, payload } from "../../support/data/payload.ts";
import { plain } from "../../support/clients/resp_client.ts";
import { until } from "../../support/polling.ts";
import { infoNumber } from "../../support/servers/server_numbers.ts";
import {
  assertWithinLimit,
  client,
  empty,
  fill,
  MAXMEMORY,
  MIB,
  OOM,
} from "./memory_full_setup.ts";

Deno.test("server refuses a value larger than maxmemory, keeps reading, and frees its pages", async () => {
  assert.equal(plain(await client.command("SET", "k", "v")), "+OK");
  const pages = await infoNumber(client, "used_memory_pages");
  const large = payload(20 * MIB, 1);
  for (let round = 0; round < 3; round++) {
    assert.equal(plain(await client.command("SET", "large", large)), OOM);
    assert.equal(plain(await client.command("SET", "k", large)), OOM);
    assert.equal(plain(await client.command("APPEND", "k", large)), OOM);
    assert.equal(plain(await client.command("GETSET", "k", large)), OOM);
    assert.equal(plain(await client.command("GET", "k")), "v");
    assert.equal(await infoNumber(client, "used_memory_pages"), pages);
  }
  assert.equal(
    plain(
      await client.command(
        "MSET",
        "k",
        "new",
        "l1",
        payload(9 * MIB, 2),
        "l2",
        payload(9 * MIB, 3),
      ),
    ),
    OOM,
  );
  assert.deepEqual(plain(await client.command("MGET", "k", "l1", "l2")), ["v", null, null]);
  assert.equal(await infoNumber(client, "used_memory_pages"), pages);
  const half = payload(8 * MIB, 4);
  assert.equal(plain(await client.command("SET", "half", half)), "+OK");
  assert.equal(plain(await client.command("APPEND", "half", half)), OOM);
  assertSameBytes(await client.command("GET", "half"), half);
  await assertWithinLimit();
  assert.ok(await infoNumber(client, "out_of_memory_replies") >= 14);
  await empty();
});

Deno.test("expired keys free their memory without being accessed", async () => {
  const stored = await fill("e", payload(1000, 13));
  assert.ok(stored > 5000);
  await client.pipeline(
    Array.from({ length: stored + 500 }, (_, i) => ["PEXPIRE", `e:${i}`, "100"]),
  );
  await until(
    "all have expired",
    () => client.command("EXISTS", ...Array.from({ length: stored + 500 }, (_, i) => `e:${i}`)),
    (count) => count === 0,
  );
  const again = await fill("f", payload(1000, 14));
  assert.ok(again > stored * 0.8, `${again} after ${stored} had expired`);
  await empty();
});

Deno.test("CONFIG SET maxmemory takes effect immediately", async () => {
  const value = payload(1000, 15), stored = await fill("g", value);
  const doubled = plain(await client.command("CONFIG", "SET", "maxmemory", String(2 * MAXMEMORY)));
  assert.equal(doubled, "+OK");
  const replies = await client.pipeline(
    Array.from({ length: 5000 }, (_, i) => ["SET", `h:${i}`, value]),
  );
  assert.ok(replies.every((reply) => plain(reply) === "+OK"));
  assert.equal(plain(await client.command("CONFIG", "SET", "maxmemory", String(MAXMEMORY))), "+OK");
  assert.equal(plain(await client.command("DBSIZE")), stored + 5000);
  // Slots that are free in pages already taken may still be filled; no page is added.
  const pages = await infoNumber(client, "used_memory_pages");
  assert.ok(await fill("i", value) < 1000);
  assert.equal(await infoNumber(client, "used_memory_pages"), pages);
  await empty();
  assert.equal(plain(await client.command("SET", "new", value)), "+OK");
});
