// Which MGETs of many keys are buffered completely, and which are paused for a slow client.
import assert from "node:assert/strict";
import type { Engine } from "../../../src/engine/engine.ts";
import { WAIT } from "../../../src/engine/run_result.ts";
import { ReplyBuffer } from "../../../src/protocol/reply_buffer.ts";
import { RequestBatch } from "../../../src/protocol/request_batch.ts";
import { parseRequests } from "../../../src/protocol/request_parser.ts";
import { RespWriter } from "../../../src/protocol/resp_writer.ts";
import { ReplyChunkPool } from "../../../src/server/chunk_pool.ts";
import { COUNTER } from "../../../src/telemetry/metrics.ts";
import { plain } from "../../support/clients/reply_parser.ts";
import { latin1Bytes } from "../../support/data/latin1_bytes.ts";
import { encodeCommands, EngineClient, parseReplies } from "../../support/engine/engine_client.ts";
import { LIMITS } from "../../support/engine/parsing_connection.ts";
import { startTable } from "../../support/engine/row_table.ts";
import { MIB, names, Server, test, valueOf } from "../disk_cache/disk_server.ts";

/** Runs the command as a TCP client does. Returns its reply, or null if it was paused. */
async function readWhole(engine: Engine, words: readonly string[]): Promise<unknown> {
  const { session } = new EngineClient(engine);
  const request = encodeCommands([words]);
  const bytes = latin1Bytes(request, 8);
  const batch = new RequestBatch();
  const writer = new RespWriter(new ReplyBuffer(new ReplyChunkPool()));
  writer.out.fullBytes = MIB;
  batch.reset(bytes, new DataView(bytes.buffer));
  parseRequests(batch, 0, request.length, { ...LIMITS, argumentsMax: words.length });
  let result = engine.run(session, batch, 0, writer, writer);
  while (result.outcome === WAIT) {
    await result.wait.done;
    result = engine.run(session, batch, 0, writer, writer);
  }
  const isPaused = result.remainingKeys !== null;
  const reply = writer.out.takeBytes();
  result.remainingKeys = null;
  engine.forget(session);
  return isPaused ? null : plain(parseReplies(reply)[0]);
}

const repeated = (key: string, count: number): string[] => Array(count).fill(key);

test("MGET is paused only beyond the limit, and counts each key once", async () => {
  const { ask, path: { engine } } = startTable(["--client-output-bytes-max", "12mb"]);
  const value = valueOf("k", 10_000);
  await ask("SET", "k", value);
  const reply = await readWhole(engine, ["MGET", ...repeated("k", 1100), "none"]);
  assert.deepEqual(reply, [...repeated(value, 1100), null]);
  assert.equal(await readWhole(engine, ["MGET", ...repeated("k", 1400)]), null);
  assert.equal(engine.metrics.counters[COUNTER.hits], 1100 + 512);
});

test("large values do not count against the limit of MGET", async () => {
  const { ask, path: { engine } } = startTable(["--client-output-bytes-max", "12mb"]);
  await ask("MSET", "small", valueOf("small", 10_000), "large", valueOf("large", 500_000));
  const keys = [...repeated("small", 600), ...repeated("large", 30)];
  assert.equal((await readWhole(engine, ["MGET", ...keys]) as string[]).length, keys.length);
  assert.equal(engine.store.totals().pinnedBlocks, 0);
});

test("MGET is paused if its reply would overfill the container", async () => {
  const { ask, path: { engine } } = startTable(["--memory-limit", "256mb", "--maxmemory", "48mb"]);
  await ask("SET", "k", valueOf("k", 10_000));
  assert.equal(await readWhole(engine, ["MGET", ...repeated("k", 10_000)]), null);
});

test("JSON.MGET is paused beyond the limit", async () => {
  const { ask, path: { engine } } = startTable(["--client-output-bytes-max", "12mb"]);
  await ask("JSON.SET", "k", "$", `"${valueOf("k", 10_000)}"`);
  assert.notEqual(await readWhole(engine, ["JSON.MGET", ...repeated("k", 600), "$"]), null);
  assert.equal(await readWhole(engine, ["JSON.MGET", ...repeated("k", 1400), "$"]), null);
});

test("MGET waits for all its values on disk, unless they exceed the limit", async () => {
  const server = new Server("--client-output-bytes-max 16mb");
  const { engine } = server.path;
  const keys = names(1500);
  await server.putOnDisk(keys);
  assert.equal(await readWhole(engine, ["MGET", ...keys]), null);
  const some = keys.slice(0, 800);
  assert.deepEqual(await readWhole(engine, ["MGET", ...some]), some.map((key) => valueOf(key)));
  await server.check();
});
