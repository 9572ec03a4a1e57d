// suite: long
// HSETROWS over HTTP and WebSocket, and what subscribers, caches and indexes see of it.
import assert from "node:assert/strict";
import { binary, connectTo } from "../../support/clients/float_tables.ts";
import { postCommand, SocketPeer } from "../../support/clients/http_client.ts";
import { plain } from "../../support/clients/resp_client.ts";
import { floatColumns, hsetrows, numbered } from "../../support/data/row_commands.ts";
import { startServer } from "../../support/servers/server.ts";

const KEYS = numbered("row:", 2000);
const COLUMNS = floatColumns(numbered("feature_", 8), KEYS.length);

Deno.test("HSETROWS takes its columns as base64 over HTTP and WebSocket", async () => {
  await using server = await startServer({ workers: 1 });
  await using socket = await SocketPeer.open(server.httpPort);
  const command = (value: number): unknown[] =>
    hsetrows(KEYS, [["f", "FP32", KEYS.map(() => value)]]).map((word) => ({ base64: btoa(word) }));
  const read = (): Promise<unknown> => postCommand(server.httpPort, ["HGET", KEYS[1999], "f"]);
  assert.deepEqual(await postCommand(server.httpPort, command(0.1)), { result: KEYS.length });
  assert.deepEqual(await read(), { result: "0.1" });
  socket.send({ command: command(0.7) });
  assert.deepEqual(await socket.next(), { result: KEYS.length });
  assert.deepEqual(await read(), { result: "0.7" });
});

Deno.test("each row of HSETROWS is notified, invalidated and indexed", async () => {
  await using server = await startServer({ workers: 2 });
  using writer = await connectTo(server);
  using subscriber = await connectTo(server);
  using cache = await connectTo(server);
  const write = (score: (row: number) => number, ...options: string[]): Promise<unknown> => {
    const scores = KEYS.map((_, row) => score(row));
    const call = hsetrows(KEYS, [...COLUMNS, ["score", "FP32", scores]], ...options);
    return writer.command(...binary(call));
  };
  const search = async (): Promise<unknown> =>
    plain(await writer.command("FT.SEARCH", "i", "@score:[1500.1 1500.1]", "RETURN", "1", "score"));
  await writer.command(..."FT.CREATE i PREFIX 1 row: SCHEMA score NUMERIC".split(" "));
  await write((row) => row + 0.1);
  assert.deepEqual(await search(), [1, "row:1500", ["score", "1500.1"]]);

  await writer.command("CONFIG", "SET", "notify-keyspace-events", "KA");
  await subscriber.command("SUBSCRIBE", "__keyspace@0__:row:1999");
  await cache.pipeline([["HELLO", "3"], ["CLIENT", "TRACKING", "ON"], ["HGET", "row:1999", "f"]]);
  await write((row) => row + 1.1);
  assert.deepEqual(await search(), [1, "row:1499", ["score", "1500.1"]]);
  assert.match(JSON.stringify(plain(await cache.reply())), /invalidate.*row:1999/);
  await write(() => 0, "EX", "100");
  for (const event of ["hset", "hset", "expire"]) {
    assert.equal((plain(await subscriber.reply()) as string[])[2], event);
  }
});
