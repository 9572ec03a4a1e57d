// suite: long
// The disk cache with stalled readers, LMCache, the dashboard and a large transaction.
import assert from "node:assert/strict";
import { TestBrowser } from "../../support/clients/browser.ts";
import { untilText } from "../../support/clients/dashboard_page.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { needs } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { startServer } from "../../support/servers/server.ts";
import { infoNumber } from "../../support/servers/server_numbers.ts";
import { countMisses, fill, FLAGS, KEYS, PATIENT, valueOf } from "./disk_cache_load.ts";

const MIB = 2 ** 20;

Deno.test("clients that do not read their large values cannot block others' disk reads", async () => {
  using data = new DataDirectory();
  await using server = await startServer({
    workers: 1,
    flags: [...FLAGS, "--disk-cache-dir", data.path],
  });
  using client = await connect(server.port, PATIENT);
  const chunk = new Uint8Array(3 * MIB).fill(7);
  for (let i = 0; i < 24; i++) await client.command("SET", `chunk:${i}`, chunk);
  using stalled = new DisposableStack();
  for (let i = 0; i < 16; i += 4) {
    const requests = [0, 1, 2, 3].map((more) =>
      `*2\r\n$3\r\nGET\r\n$${`chunk:${i + more}`.length}\r\nchunk:${i + more}\r\n`
    );
    await stalled.use(await Deno.connect({ port: server.port })).write(
      new TextEncoder().encode(requests.join("")),
    );
  }
  await until(
    "a client is dropped",
    () => server.output().stderr.includes("its unread values keep others"),
  );
  assert.deepEqual(await client.command("GET", "chunk:17"), chunk);
  assert.equal(await infoNumber(client, "evicted_keys"), 0);
});

Deno.test("LMCache's chunks of 4 MiB stay out of the WAL, and no GET misses after EXISTS", async () => {
  using data = new DataDirectory();
  const rule = "meta-llama/Llama-3.1-8B@* persist=no";
  const manual = Deno.readTextFileSync(new URL("../../../docs/disk-cache.md", import.meta.url));
  assert.ok(manual.includes(`--cache-rule '${rule}'`));
  const sizes = ["--maxmemory", "32mb", "--disk-cache", "96mb", "--cache-rule", rule];
  await using server = await startServer({
    workers: 1,
    flags: [...data.flags("interval"), ...FLAGS, ...sizes],
  });
  using client = await connect(server.port, PATIENT);
  const keyOf = (i: number) => `meta-llama/Llama-3.1-8B@1@0@${(i * 7919).toString(16)}@bfloat16`;
  const chunkOf = (i: number) => new Uint8Array(4 * MIB).fill(i);
  const isChunk = (reply: unknown, i: number) =>
    reply instanceof Uint8Array && reply.length === 4 * MIB && reply[0] === i && reply.at(-1) === i;
  // Even chunks are stored as by the redis:// connector, and odd ones as by the native resp:// client.
  for (let i = 0; i < 40; i++) {
    await client.command("SET", i % 2 === 0 ? `${keyOf(i)}kv_bytes` : keyOf(i), chunkOf(i));
    if (i % 2 === 0) await client.command("SET", `${keyOf(i)}metadata`, "m".repeat(28));
  }
  let hits = 0;
  for (let i = 0; i < 40; i += 2) {
    assert.equal(await client.command("EXISTS", `${keyOf(i)}metadata`), 1);
    assert.equal(plain(await client.command("GET", `${keyOf(i)}metadata`)), "m".repeat(28));
    const chunk = await client.command("GET", `${keyOf(i)}kv_bytes`);
    if (chunk === null) await client.command("DEL", `${keyOf(i)}metadata`);
    else assert.ok(isChunk(chunk, i) && ++hits);
    if (await client.command("EXISTS", keyOf(i + 1)) === 0) continue;
    assert.ok(isChunk(await client.command("GET", keyOf(i + 1)), i + 1) && ++hits);
  }
  assert.ok(hits >= 20 && hits < 40, `${hits} hits, where memory alone holds 7`);
  assert.ok(await infoNumber(client, "aof_current_size") < MIB);
});

Deno.test({
  name: "the dashboard shows the disk cache",
  ...needs("chromium"),
  async fn() {
    using data = new DataDirectory();
    await using server = await startServer({
      workers: 1,
      flags: [...FLAGS, "--disk-cache-dir", data.path],
    });
    using client = await connect(server.port, PATIENT);
    await fill(client);
    await countMisses(client);
    await using browser = await TestBrowser.start();
    const { page, errors } = await browser.open(`http://127.0.0.1:${server.httpPort}/`);
    await untilText(page.locator("#tile-disk-used"), /\d MiB\s*of 256/);
    await untilText(page.locator("#tile-disk-hits"), /[1-9].*%/);
    await untilText(page.locator("#tile-disk-wear"), /per day/);
    await client.pipeline(KEYS.map((key) => ["HSET", `hash:${key}`, "field", valueOf(key)]));
    await untilText(page.locator("#tile-disk-evictions"), /not string [1-9]/);
    assert.deepEqual(errors, []);
  },
});

Deno.test("a transaction that changes more than maxmemory from disk finds every value", async () => {
  using data = new DataDirectory();
  await using server = await startServer({
    workers: 1,
    flags: [...data.flags("interval"), ...FLAGS],
  });
  using client = await connect(server.port, PATIENT);
  // The later keys push the transaction's keys to disk.
  const keys = KEYS.slice(0, 900);
  for (const key of keys) await client.command("SET", key, valueOf(key, 64_000));
  const appends = keys.slice(0, 400).map((key) => ["APPEND", key, "x"]);
  const replies = await client.pipeline([["MULTI"], ...appends, ["EXEC"]]);
  assert.deepEqual(new Set(plain(replies.at(-1)!) as number[]), new Set([64_001]));
  assert.equal(await infoNumber(client, "disk_cache_evicted_memory_full"), 0);
});
