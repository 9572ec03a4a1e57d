// The disk cache in a real server: every protocol, restarts, broken files, flags and metrics.
import assert from "node:assert/strict";
import { TestBrowser } from "../../support/clients/browser.ts";
import { untilText } from "../../support/clients/dashboard_page.ts";
import { connect, plain, type RespClient } from "../../support/clients/resp_client.ts";
import { needs } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { runMayfly, startServer } from "../../support/servers/server.ts";
import { infoNumber, readInfo, untilInfo } from "../../support/servers/server_numbers.ts";

const MIB = 2 ** 20;
/** Writes wait however slow the machine is, so that nothing is evicted. */
const FLAGS = "--maxmemory 16mb --disk-cache 256mb --disk-cache-wait-ms 60000".split(" ");
const PATIENT = { timeoutMs: 120_000 };
const LENGTHS = [4096, 8192, 30_000, 30_000];
const KEYS = Array.from({ length: 2000 }, (_, i) => `key:${i}`);
const valueOf = (key: string, length = LENGTHS[Number(key.slice(4)) % 4]) =>
  "".padEnd(length, `${key};`);

async function fill(client: RespClient): Promise<void> {
  for (let at = 0; at < KEYS.length; at += 100) {
    await client.pipeline(KEYS.slice(at, at + 100).map((key) => ["SET", key, valueOf(key)]));
  }
}

/** Returns the number of keys that are missing. All others must have their value. */
async function countMisses(client: RespClient): Promise<number> {
  const values = plain(await client.command("MGET", ...KEYS)) as (string | null)[];
  values.forEach((value, i) => assert.ok(value === null || value === valueOf(KEYS[i]), KEYS[i]));
  return values.filter((value) => value === null).length;
}

Deno.test("values on disk are served by every protocol, and survive restarts", async (t) => {
  using data = new DataDirectory();
  const start = (...more: string[]) =>
    startServer({ workers: 2, flags: [...data.flags("always"), ...FLAGS, ...more] });
  const path = `${data.path}/disk-cache.mfc`;
  await using server = await start();
  using client = await connect(server.port, PATIENT);
  await client.command("SET", "large", valueOf("large", 3 * MIB));
  await client.command("SET", "replaced", valueOf("replaced", MIB));
  await fill(client);

  await t.step("RESP, text and HTTP", async () => {
    assert.ok(await infoNumber(client, "disk_cache_keys") > 1000);
    const url = `http://127.0.0.1:${server.httpPort}`;
    assert.equal(await (await fetch(`${url}/v1/keys/large`)).text(), valueOf("large", 3 * MIB));
    assert.equal((await (await fetch(`${url}/get?key=key:0`)).json()).value, valueOf("key:0"));
    const headers = { "content-type": "application/json" },
      body = JSON.stringify(["MGET", ...KEYS.slice(100, 700)]);
    const { result } = await (await fetch(`${url}/v1/command`, { method: "POST", headers, body }))
      .json();
    assert.deepEqual(result, KEYS.slice(100, 700).map((key) => valueOf(key)));
    using text = await connect(server.port);
    await text.send("GET key:4\n");
    await text.closeWrite();
    assert.equal(new TextDecoder().decode(await text.readToEnd()), `${valueOf("key:4")}\n`);
    // The new value is received into the store before the command waits for the old one.
    const old = await client.command("SET", "replaced", valueOf("new", 2 * MIB), "GET");
    assert.equal(plain(old), valueOf("replaced", MIB));
    assert.equal(plain(await client.command("GET", "replaced")), valueOf("new", 2 * MIB));
    assert.equal(await countMisses(client), 0);
    await untilInfo(client, "client_value_bytes", 0);
  });

  await t.step("metrics and settings", async () => {
    const info = await readInfo(client);
    for (const name of ["hits", "memory_hits", "used", "read_p99_usec", "drive_writes_per_day"]) {
      assert.ok(info.number(`disk_cache_${name}`) > 0, name);
    }
    const metrics = await (await fetch(`http://127.0.0.1:${server.httpPort}/metrics`)).text();
    assert.match(metrics, /^mayfly_disk_cache_read_duration_seconds_count [1-9]/m);
    assert.match(metrics, /^mayfly_disk_cache_evicted_keys_total\{cause="disk_full"\} 0$/m);
    for (const [name, value] of [["maxmemory-policy", "volatile-lru"], ["admission", "tinylfu"]]) {
      assert.match(
        String(plain(await client.command("CONFIG", "SET", name, value))),
        /the disk cache is on/,
      );
    }
    assert.equal(
      plain(await client.command("CONFIG", "SET", "maxmemory-policy", "allkeys-lfu")),
      "+OK",
    );
    const second = await runMayfly([
      "serve",
      "--port",
      "0",
      "--http-port",
      "0",
      "--persistence",
      "off",
      ...FLAGS,
      "--disk-cache-dir",
      data.path,
    ]);
    assert.match(second.stderr, /in use by another server/);
  });

  await t.step("kill -9, with a snapshot and a WAL", async () => {
    await client.command("SAVE");
    await client.pipeline(KEYS.slice(0, 300).map((key) => ["SET", key, valueOf(key)]));
    await server.kill();
    await using restarted = await start();
    using other = await connect(restarted.port, PATIENT);
    assert.equal(await infoNumber(other, "disk_cache_read_bytes"), 0);
    assert.equal(await countMisses(other), 0);
  });

  await t.step("a file that is truncated under the server", async () => {
    await using restarted = await start();
    using other = await connect(restarted.port, PATIENT);
    Deno.truncateSync(path, 4 * MIB);
    assert.ok(await countMisses(other) > 500);
    await fill(other);
    await restarted.stop();
    assert.ok(restarted.output().stderr.includes("disk cache cannot be read"));
  });

  await t.step(
    "a file of another size, or none, loses only the values on disk, for good",
    async () => {
      for (const flags of [[], ["--disk-cache", "0"]]) {
        await using restarted = await start(...flags);
        using other = await connect(restarted.port, PATIENT);
        const keyCount = Number(await other.command("DBSIZE")), misses = await countMisses(other);
        assert.ok(misses > 500 && misses < KEYS.length && keyCount <= KEYS.length + 2 - misses);
        assert.match(
          restarted.output().stderr,
          /evicted: \d+ keys whose values were in the disk cache/,
        );
        if (flags.length === 0) await fill(other);
        else assert.doesNotMatch(String(plain(await other.command("INFO"))), /disk_cache|# Disk/);
      }
      await using restarted = await start();
      using other = await connect(restarted.port, PATIENT);
      assert.equal(
        await infoNumber(other, "disk_cache_keys") -
            await infoNumber(other, "disk_cache_demotions") <= 0,
        true,
      );
    },
  );
});

Deno.test("a directory that cannot be used is one warning, and the server runs from memory", async () => {
  using data = new DataDirectory();
  Deno.writeTextFileSync(`${data.path}/file`, "");
  await using server = await startServer({
    workers: 1,
    flags: [...FLAGS, "--disk-cache-dir", `${data.path}/file/a`],
  });
  using client = await connect(server.port, PATIENT);
  await fill(client);
  assert.ok(await countMisses(client) > 0);
  assert.equal((await readInfo(client)).text("disk_cache_status"), "failed");
  assert.equal(server.output().stderr.match(/disk cache/g)!.length, 1);
});

Deno.test("a file that is too large for its disk is refused before any space is taken", async () => {
  using data = new DataDirectory();
  const flags = ["--disk-cache", "64tb", "--disk-cache-dir", data.path];
  await using server = await startServer({ workers: 1, flags });
  assert.match(server.output().stderr, /cannot be used \(it needs \d+ bytes, and \d+ are free\)/);
});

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
  name: "[long] the dashboard shows the disk cache",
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
    assert.deepEqual(errors, []);
  },
});

Deno.test("a transaction that changes more than maxmemory from disk loses no key", async () => {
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
