// suite: long
// Commands that scan for longer than one time slice. Their replies stay in order, and a scan
// continues until it has something to return.
import assert from "node:assert/strict";
import { connect, plain, type RespClient } from "../../support/clients/resp_client.ts";
import { type RunningServer, startServer } from "../../support/servers/server.ts";

const KEYS = 200_000;
const PER_CALL = 5_000;

let server: RunningServer;
let client: RespClient;

Deno.test.beforeAll(async () => {
  server = await startServer({ workers: 1, flags: ["--maxmemory", "1gb"] });
  client = await connect(server.port);
  for (let from = 0; from < KEYS; from += PER_CALL) {
    const pairs = Array.from({ length: PER_CALL }, (_, i) => [`key:${from + i}`, "v"]);
    await client.command("MSET", ...pairs.flat());
  }
});

Deno.test.afterAll(async () => {
  client.close();
  assert.equal(await server.stop(), 0, server.output().stderr);
});

/** The replies of a walk with SCAN, each with its keys. */
async function scan(...options: string[]): Promise<string[][]> {
  const pages: string[][] = [];
  let cursor = "0";
  do {
    const reply = plain(await client.command("SCAN", cursor, ...options)) as [string, string[]];
    cursor = reply[0];
    pages.push(reply[1]);
  } while (cursor !== "0");
  return pages;
}

Deno.test("KEYS returns every key once", async () => {
  const found = plain(await client.command("KEYS", "*")) as string[];
  assert.equal(found.length, KEYS);
  assert.equal(new Set(found).size, KEYS);
});

Deno.test("BITCOUNT and BITPOS of a large string keep their reply order", async () => {
  const bits = 2 ** 31;
  await client.command("SETBIT", "bits", `${bits - 1}`, "1");
  for (const [name, ...rest] of [["BITCOUNT", "bits"], ["BITPOS", "bits", "1"]]) {
    const found = await client.pipeline([[name, ...rest], ["STRLEN", "bits"]]);
    assert.deepEqual(found, [name === "BITCOUNT" ? 1 : bits - 1, bits / 8]);
  }
  assert.equal(await client.command("DEL", "bits"), 1);
});

Deno.test("KEYS returns only matching keys, also in a transaction", async () => {
  const expected = Array.from({ length: 10 }, (_, i) => `key:12345${i}`);
  const found = plain(await client.command("KEYS", "key:12345?")) as string[];
  assert.deepEqual(found.sort(), expected);
  await client.command("MULTI");
  await client.command("KEYS", "key:12345?");
  const [inside] = plain(await client.command("EXEC")) as [string[]];
  assert.deepEqual(inside.sort(), expected);
});

Deno.test("SCAN returns COUNT keys, or all of them if COUNT is large", async () => {
  const pages = await scan("COUNT", "1000000");
  assert.equal(pages.length, 1);
  assert.equal(new Set(pages[0]).size, KEYS);
  const reply = plain(await client.command("SCAN", "0", "COUNT", "100")) as [string, string[]];
  assert.ok(reply[1].length >= 100 && reply[1].length < 200, `${reply[1].length} keys`);
});

Deno.test("SCAN continues until it has a key to return, even if few match", async () => {
  await client.command("HSET", "a hash", "f", "v");
  const hashes = await scan("TYPE", "hash");
  assert.deepEqual(hashes.flat(), ["a hash"]);
  const matches = await scan("MATCH", "key:12345?");
  assert.equal(new Set(matches.flat()).size, 10);
  // All keys are looked at, at least 100,000 of them for each reply that has none.
  for (const pages of [hashes, matches]) {
    const empty = pages.filter((page) => page.length === 0).length;
    assert.ok(empty <= KEYS / 100_000 + 1, `${empty} empty replies`);
  }
  // No key can have this type, so none is looked at.
  assert.deepEqual(await scan("TYPE", "vectorset"), [[]]);
});

Deno.test("SCAN of a nearly empty database returns its keys in the first reply", async () => {
  await using small = await startServer({ workers: 1 });
  await using other = await connect(small.port);
  for (let i = 0; i < 5; i++) await other.command("SET", `key:${i}`, "v");
  const reply = plain(await other.command("SCAN", "0")) as [string, string[]];
  assert.deepEqual([reply[0], reply[1].sort()], ["0", [0, 1, 2, 3, 4].map((i) => `key:${i}`)]);
});

Deno.test("HSCAN continues until it has a field to return", async () => {
  const fields = Array.from({ length: 5_000 }, (_, i) => [`field:${i}`, "v"]);
  await client.command("HSET", "a large hash", ...fields.flat());
  const replies: string[][] = [];
  let cursor = "0";
  do {
    const reply = plain(
      await client.command("HSCAN", "a large hash", cursor, "MATCH", "field:1234"),
    ) as [string, string[]];
    cursor = reply[0];
    replies.push(reply[1]);
  } while (cursor !== "0");
  assert.deepEqual(replies.flat(), ["field:1234", "v"]);
  assert.ok(replies.length <= 3, `${replies.length} replies`);
});
