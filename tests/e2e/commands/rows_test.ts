// HMATRIX and HROWS on a real server: beside writers on other workers, over HTTP, and with caching.
import { Buffer } from "node:buffer";
import assert from "node:assert/strict";
import { postCommand, SocketPeer } from "../../support/clients/http_client.ts";
import {
  connect,
  encodeCommand,
  encodeCommands,
  plain,
  type Reply,
  type RespClient,
} from "../../support/clients/resp_client.ts";
import { hmatrix, hrows, matrixOf, numbered } from "../../support/data/row_commands.ts";
import { sharedServer } from "../../support/servers/shared_server.ts";

const KEYS = numbered("row:", 200);
const FIELDS = numbered("feature_", 40);
/** Enough for several time slices and chunks. */
const MANY_KEYS: string[] = Array(50).fill(KEYS).flat();

function setRow(key: string, value: number): string[] {
  return ["HSET", key, ...FIELDS.flatMap((name) => [name, `${value}`])];
}

async function fill(port: number): Promise<RespClient> {
  const client = await connect(port);
  await client.pipeline(KEYS.map(setRow));
  return client;
}

const valuesOf = (keys: readonly string[]): number[] =>
  keys.flatMap((_, i) => FIELDS.map(() => i % KEYS.length));

Deno.test("no row is torn while other workers replace it", async () => {
  await using server = await sharedServer({ workers: 2 });
  using reader = await fill(server.port);
  const keys: string[] = Array(100).fill(KEYS.slice(0, 3)).flat();
  let isOver = false;
  const writers = Array.from({ length: 6 }, async (_, id) => {
    using writer = await connect(server.port);
    for (let round = 0; !isOver; round++) {
      await writer.pipeline(
        keys.slice(0, 30).flatMap((key, i) => [
          setRow(key, 7 ** (i % 15) + round),
          ["HPEXPIRE", key, `${100_000 + id}`, "FIELDS", "1", FIELDS[i]],
          i === id ? ["DEL", key] : ["HSET", key, "extra", "x".repeat(i * 20)],
        ]),
      );
    }
  });
  try {
    for (let round = 0; round < 20; round++) {
      const [matrix, rows] = await reader.pipeline([hmatrix(keys, FIELDS), hrows(keys, FIELDS)]);
      for (const values of [matrixOf(matrix).values, plain(rows) as unknown[]]) {
        assert.equal(values.length, keys.length * FIELDS.length);
        assert.ok(values.every((value, i) => Object.is(value, values[i - i % FIELDS.length])));
      }
    }
  } finally {
    isOver = true;
    await Promise.all(writers);
  }
});

Deno.test("a client may send many long calls before it reads", async () => {
  await using server = await sharedServer({ workers: 2 });
  using client = await fill(server.port);
  const pair = [hmatrix(MANY_KEYS, FIELDS), hrows(MANY_KEYS, FIELDS)];
  await client.send(encodeCommands([...Array(3).fill(pair).flat(), ["PING"]]));
  const expected = String(valuesOf(MANY_KEYS));
  for (let i = 0; i < 3; i++) {
    assert.ok(String(matrixOf(await client.reply()).values) === expected, "HMATRIX");
    assert.ok(String(plain(await client.reply())) === expected, "HROWS");
  }
  assert.equal(plain(await client.reply()), "+PONG");
});

Deno.test("short and long replies arrive over HTTP and WebSocket", async () => {
  await using server = await sharedServer({ workers: 2 });
  using _client = await fill(server.port);
  await using socket = await SocketPeer.open(server.httpPort);
  for (const keys of [KEYS.slice(0, 3), KEYS, MANY_KEYS]) {
    const calls = [hmatrix(keys, FIELDS), hrows(keys, FIELDS)];
    const expected = valuesOf(keys);
    const base64 = Buffer.from(Float64Array.from(expected).buffer).toString("base64");
    const results = JSON.stringify([
      { result: [{ base64 }, "\x01".repeat(keys.length)] },
      { result: expected.map(String) },
    ]);
    for (const command of calls) socket.send({ command });
    assert.ok(JSON.stringify([await socket.next(), await socket.next()]) === results, "WebSocket");
    assert.ok(JSON.stringify(await postCommand(server.httpPort, calls)) === results, "HTTP");
  }
});

Deno.test("each missing key raises a keymiss event", async () => {
  await using server = await sharedServer({ workers: 2 });
  using client = await fill(server.port);
  using listener = await connect(server.port);
  await client.command("CONFIG", "SET", "notify-keyspace-events", "Em");
  await listener.command("SUBSCRIBE", "__keyevent@0__:keymiss");
  await client.command(...hmatrix(["first", ...MANY_KEYS, "last"], FIELDS));
  await client.command("CONFIG", "SET", "notify-keyspace-events", "");
  for (const key of ["first", "last"]) {
    assert.equal((plain(await listener.reply()) as string[])[2], key);
  }
});

const isInvalidation = (reply: Reply): boolean =>
  Array.isArray(reply) && reply.length === 2 && (reply[0] as Uint8Array).length === 10;

for (const options of [[], ["BCAST"]]) {
  Deno.test(`a key that changes during a call is invalidated after it ${options}`, async () => {
    await using server = await sharedServer({ workers: 1 });
    using writer = await fill(server.port);
    using reader = await connect(server.port);
    await reader.pipeline([["HELLO", "3"], ["CLIENT", "TRACKING", "ON", ...options]]);
    await reader.send(encodeCommand(hmatrix(["changed", ...MANY_KEYS], FIELDS)));
    // The call's first slice has looked up the first key once it counts as a miss.
    while (/keyspace_misses:0/.test(String(plain(await writer.command("INFO", "stats")))));
    await writer.command(...setRow("changed", 1));
    let reply = await reader.reply();
    while (isInvalidation(reply)) reply = await reader.reply();
    assert.equal(matrixOf(reply).statuses[0], 0);
    assert.equal((plain(await reader.reply()) as string[][])[1][0], "changed");
    if (options.length > 0) return;
    await writer.command(...setRow(KEYS[7], 1));
    assert.deepEqual(plain(await reader.reply()), ["invalidate", [KEYS[7]]]);
  });
}
