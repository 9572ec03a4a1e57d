// suite: long, alone
// A full and busy server fits a container of 256 MiB.
import assert from "node:assert/strict";
import { needsLinux } from "../../support/needs.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { startServer } from "../../support/servers/server.ts";
import { anonymousPeakMib, statusMib } from "../../support/servers/process_memory.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";

const CONTAINER_MIB = 256;
const KEYS = 400_000;
const BATCH = 1000;
const LARGE_VALUES = 10;

Deno.test({
  name: "a full server of 128 MB with a WAL fits into 256 MiB, even after large values over HTTP",
  ...needsLinux("/proc"),
  fn: fitsSmallContainer,
});

async function fitsSmallContainer(): Promise<void> {
  const dataDir = await Deno.makeTempDir();
  try {
    const log = ["--persistence", "on", "--data-dir", dataDir];
    await using server = await startServer({ workers: 1, flags: ["--maxmemory", "128mb", ...log] });
    const client = await connect(server.port, { timeoutMs: 60_000 });
    const value = "v".repeat(400);
    for (let from = 0; from < KEYS; from += BATCH) {
      const batch = Array.from({ length: BATCH }, (_, i) => ["SET", `key:${from + i}`, value]);
      for (const reply of await client.pipeline(batch)) assert.equal(plain(reply), "+OK");
    }
    const large = new Uint8Array(8_000_000).fill(7);
    for (let i = 0; i < LARGE_VALUES; i++) {
      const url = `http://127.0.0.1:${server.httpPort}/v1/keys/model:${i}`;
      assert.equal((await fetch(url, { method: "PUT", body: large })).status, 201);
      const got = await (await fetch(url)).bytes();
      assert.ok(got.length === large.length && got.every((byte) => byte === 7), `model:${i}`);
    }
    assert.equal(plain(await client.command("SAVE")), "+OK");
    const mib = statusMib(server, "RssAnon");
    assert.ok(mib < CONTAINER_MIB, `${mib.toFixed(0)} MiB of anonymous memory`);
    client.close();
  } finally {
    await Deno.remove(dataDir, { recursive: true });
  }
}

Deno.test(
  "at its defaults in 256 MiB, a server answers the large requests of 48 clients",
  needsLinux("/proc"),
  async () => {
    using directory = new DataDirectory();
    const flags = ["--memory-limit", `${CONTAINER_MIB}mb`, ...directory.flags("interval")];
    await using server = await startServer({ workers: 1, flags });
    const vector = new Uint8Array(6144), block = new Uint8Array(4_000_000);
    const json = JSON.stringify(["SET", "json", "v".repeat(2_000_000)]);
    await Promise.all(Array.from({ length: 48 }, async (_, id) => {
      using client = await connect(server.port, { timeoutMs: 60_000 });
      const pairs = Array.from({ length: 500 }, (_, i) => [`${id}:${i}`, vector]);
      const replies = await client.pipeline([["MULTI"], ...pairs.map((pair) => ["SET", ...pair]), [
        "EXEC",
      ]]);
      assert.deepEqual(plain(replies.at(-1)!), pairs.map(() => "+OK"));
      assert.equal(plain(await client.command("MSET", ...pairs.flat())), "+OK");
      assert.equal(plain(await client.command("SET", `block:${id}`, block)), "+OK");
      for (
        const [method, path, body] of [["PUT", `keys/put:${id}`, block], [
          "POST",
          "command",
          json,
        ]] as const
      ) {
        const headers = method === "POST" ? { "content-type": "application/json" } : {};
        const response = await fetch(`http://127.0.0.1:${server.httpPort}/v1/${path}`, {
          method,
          body,
          headers,
        });
        assert.ok(response.ok, await response.text());
      }
    }));
    assert.ok(anonymousPeakMib(server) < CONTAINER_MIB, `${anonymousPeakMib(server)} MiB`);
  },
);

Deno.test(
  "at its defaults in 256 MiB, a server answers the HTTP batch reads of 48 clients",
  needsLinux("/proc"),
  async () => {
    await using server = await startServer({
      workers: 1,
      flags: ["--memory-limit", `${CONTAINER_MIB}mb`],
    });
    using client = await connect(server.port);
    const keys = Array.from({ length: 1000 }, (_, i) => `key:${i}`), value = "v".repeat(6144);
    await client.pipeline(keys.map((key) => ["SET", key, value]));
    for (const [path, body] of [["mget", { keys }], ["command", ["MGET", ...keys]]]) {
      await Promise.all(Array.from({ length: 48 }, async () => {
        const response = await fetch(`http://127.0.0.1:${server.httpPort}/v1/${path}`, {
          method: "POST",
          body: JSON.stringify(body),
          headers: { "content-type": "application/json" },
        });
        assert.deepEqual(Object.values(await response.json()), [keys.map(() => value)]);
      }));
    }
    assert.ok(anonymousPeakMib(server) < CONTAINER_MIB, `${anonymousPeakMib(server)} MiB`);
  },
);
