// suite: long, alone
// A full and busy server fits a small container.
import assert from "node:assert/strict";
import { needsLinux } from "../../support/needs.ts";
import { SocketPeer } from "../../support/clients/http_client.ts";
import { connect, ErrorReply, plain, type RespClient } from "../../support/clients/resp_client.ts";
import { startServer } from "../../support/servers/server.ts";
import { anonymousPeakMib, statusMib } from "../../support/servers/process_memory.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { EVICT_ANY_KEY } from "../../support/eviction_flags.ts";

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
    await using server = await startServer({
      workers: 1,
      flags: [...EVICT_ANY_KEY, "--maxmemory", "128mb", ...log],
    });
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
    const flags = [
      ...EVICT_ANY_KEY,
      "--memory-limit",
      `${CONTAINER_MIB}mb`,
      ...directory.flags("interval"),
    ];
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
        const [method, path, body] of [
          ["PUT", `keys/put:${id}`, block],
          ["POST", "command", json],
        ] as const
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

Deno.test(
  "in 512 MiB, two transactions of 52 MB fit an empty cache, and a full one refuses one whole",
  needsLinux("/proc"),
  async () => {
    using directory = new DataDirectory();
    const flags = [...EVICT_ANY_KEY, "--memory-limit", "512mb", ...directory.flags("interval")];
    await using server = await startServer({ workers: 1, flags });
    using first = await connect(server.port, { timeoutMs: 60_000 });
    using second = await connect(server.port, { timeoutMs: 60_000 });
    const vector = new Uint8Array(6144).fill(1);
    const write = async (client: RespClient, from: number, field: string): Promise<void> => {
      for (let at = from; at < from + 8500; at += 500) {
        await client.pipeline(
          Array.from({ length: 500 }, (_, i) => ["HSET", `${at + i}`, field, vector]),
        );
      }
    };
    const loadBoth = async (from: number, field: string): Promise<boolean[]> => {
      for (const [i, client] of [first, second].entries()) {
        await client.command("MULTI");
        await write(client, from + 8500 * i, field);
      }
      const replies = await Promise.all([first.command("EXEC"), second.command("EXEC")]);
      return replies.map((reply) => !(reply instanceof ErrorReply));
    };
    assert.deepEqual(await loadBoth(0, "text"), [true, true]);
    for (const from of [17_000, 25_500, 34_000]) await write(first, from, "text");
    assert.deepEqual(await loadBoth(25_500, "image"), [true, false]);
    assert.equal(plain(await first.command("HEXISTS", "34000", "image")), 0);
    assert.ok(anonymousPeakMib(server) < 512, `${anonymousPeakMib(server)} MiB`);
  },
);

Deno.test(
  "at its defaults in 256 MiB, a server answers the WebSocket pipelines of 60 clients",
  needsLinux("/proc"),
  async () => {
    const flags = ["--memory-limit", `${CONTAINER_MIB}mb`];
    await using server = await startServer({ workers: 1, flags });
    using client = await connect(server.port);
    const result = "d".repeat(200_000);
    await client.command("SET", "document", result);
    await Promise.all(Array.from({ length: 60 }, async () => {
      await using peer = await SocketPeer.open(server.httpPort);
      for (let id = 0; id < 40; id++) peer.send({ id, command: ["GET", "document"] });
      for (let id = 0; id < 40; id++) assert.deepEqual(await peer.next(), { id, result });
    }));
    assert.ok(anonymousPeakMib(server) < CONTAINER_MIB, `${anonymousPeakMib(server)} MiB`);
  },
);
