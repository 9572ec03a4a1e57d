// suite: long
// Reads of large values, which yield to other clients and stay atomic.
import assert from "node:assert/strict";
import type { CommandContext } from "../../../src/commands/context/context.ts";
import { COMMANDS } from "../../../src/commands/table.ts";
import { LOCK } from "../../../src/store/layout.ts";
import { ReplyChunkPool } from "../../../src/server/chunk_pool.ts";
import { EngineClient } from "../../support/engine/engine_client.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { ParkingClient } from "../../support/engine/parking_client.ts";
import { replaceHandlers } from "../../support/faults/replaced_handlers.ts";

const FIELDS = 20_000;

/** A worker with a large hash; `inTurn` is called in each turn of the others. Each look at the clock takes 0.1 ms. */
async function workerWithHash(inTurn: (other: ParkingClient, turn: number) => Promise<unknown>) {
  let nowMs = performance.now();
  performance.now = () => nowMs += 0.1;
  const { engine } = new EnginePath(), client = new ParkingClient(engine, 1);
  const other = new ParkingClient(engine, 2), { yieldToClients } = engine.services;
  const words: string[] = [];
  for (let i = 0; i < FIELDS; i++) words.push(`field ${i}`, `value ${i}`);
  await client.send(["HSET", "h", ...words]);
  let turns = 0;
  Object.assign(engine.services, {
    yieldToClients: async () => {
      await yieldToClients();
      await inTurn(other, ++turns);
    },
  });
  return { engine, client, other, turns: () => turns };
}

/** The values of a reply's map. */
function valuesOf(reply: string): Map<string, string> {
  const words = reply.match(/(?:field|value|new) \d+/g) ?? [], found = new Map<string, string>();
  for (let i = 0; i < words.length; i += 2) found.set(words[i], words[i + 1]);
  assert.equal(found.size * 2, words.length);
  return found;
}

Deno.test("HGETALL, HKEYS, HVALS and DUMP of a large hash yield to the worker's other clients", async () => {
  const { engine, client, turns } = await workerWithHash((other) => other.run("INCR others"));
  for (const command of ["HGETALL", "HKEYS", "HVALS", "DUMP"]) {
    const before = turns(), reply = await client.send([command, "h"]);
    assert.ok(turns() - before > 2, `${command} took ${turns() - before} turns`);
    await client.send(["MULTI"]);
    await client.send([command, "h"]);
    const ended = turns(), atOnce = await client.send(["EXEC"]);
    assert.equal(turns(), ended, `${command} within MULTI`);
    assert.deepEqual(reply, atOnce.subarray("*1\r\n".length), command);
  }
  assert.equal(valuesOf(await client.run("HGETALL h")).size, FIELDS);
  assert.equal(await client.run("GET others"), String(turns()));
  assert.ok(engine.store.shards.every((shard) => !engine.store.isObserved(shard)), "watched yet");
});

Deno.test("reads of large lists, sets, sorted sets and streams yield, with unchanged replies", async () => {
  const { client, turns } = await workerWithHash((other) => other.run("INCR others"));
  const numbers = Array.from({ length: 6_000 }, (_, i) => `element ${i}`);
  await client.send(["RPUSH", "list", ...numbers]);
  await client.send(["SADD", "set", ...numbers]);
  await client.send(["ZADD", "sorted", ...numbers.flatMap((name, i) => [`${i % 100}`, name])]);
  for (const name of numbers) await client.send(["XADD", "stream", "*", "name", name]);
  await client.send(["SETRANGE", "text", "3000000", "the end"]);
  await client.send(["HSET", "few", "field", "x".repeat(3_000_000)]);
  const reads = [
    "LRANGE list 0 -1",
    "LRANGE list 5 -7",
    "SMEMBERS set",
    "ZRANGE sorted 0 -1",
    "ZRANGE sorted 0 -1 WITHSCORES",
    "ZRANGE sorted 3 -9 REV WITHSCORES",
    "ZRANGEBYSCORE sorted 2 90",
    "XRANGE stream - +",
    "XREVRANGE stream + - COUNT 5000",
    "DUMP list",
    "DUMP set",
    "DUMP sorted",
    "DUMP text",
    "DUMP few",
  ];
  for (const line of reads) {
    const before = turns(), reply = await client.send(line.split(" "));
    assert.ok(turns() - before > 1, `${line} took ${turns() - before} turns`);
    await client.run("MULTI");
    await client.run(line);
    assert.deepEqual(reply, (await client.send(["EXEC"])).subarray("*1\r\n".length), line);
  }
});

Deno.test("HGETALL is atomic even if others change the hash constantly", async () => {
  const last = FIELDS - 1;
  const { client } = await workerWithHash((other, turn) =>
    other.run(`HSET h field_${turn % 2} x`).then(() =>
      other.send(["HSET", "h", "field 0", `new ${turn}`, `field ${last}`, `new ${turn}`])
    )
  );
  for (let i = 0; i < 3; i++) {
    const values = valuesOf(await client.run("HGETALL h"));
    assert.match(values.get("field 0")!, /^new/);
    assert.equal(values.get("field 0"), values.get(`field ${last}`));
  }
});

Deno.test("a long read restarts if its key is replaced", async () => {
  const begun = { at: 0, line: "" };
  const { client, other, turns } = await workerWithHash(async (other, turn) => {
    if (turn === begun.at) await other.run(begun.line);
  });
  await other.run("COPY h copy");
  const become = async (line: string) => {
    Object.assign(begun, { at: turns() + 3, line });
    return await client.run("HGETALL h");
  };
  assert.equal(
    await become("SET h text"),
    "-WRONGTYPE Operation against a key holding the wrong kind of value",
  );
  await other.run("COPY copy h REPLACE");
  assert.equal(await become("DEL h"), "");
  await other.run("COPY copy h REPLACE");
  assert.equal(valuesOf(await become("FLUSHALL")).size, 0);
});

Deno.test("a long read ends when its client has gone", async () => {
  const { engine, client, other } = await workerWithHash((_, turn) => {
    if (turn === 2) client.session.isClosing = true;
    return Promise.resolve();
  });
  await client.run("HGETALL h");
  assert.equal(valuesOf(await other.run("HGETALL h")).size, FIELDS);
  assert.ok(engine.store.shards.every((shard) => !engine.store.isObserved(shard)), "watched yet");
});

Deno.test("a handler that throws within a long read leaves no shard locked, and other reads continue", async () => {
  const { engine, client, other, turns } = await workerWithHash(() => Promise.resolve());
  const { shards } = engine.store, row = COMMANDS.get("hgetall");
  const { run } = row,
    fail = () => {
      throw new Error("broken");
    };
  const failing = {
    "before its pieces": (c: CommandContext) => turns() > 0 ? fail() : run(c),
    "in a piece": (c: CommandContext) =>
      c.runners.longReads.run(c, { pieces: 100, read: (from) => from < 50 || fail() }),
  };
  for (const [where, run] of Object.entries(failing)) {
    Object.assign(row, { run });
    const logged: string[] = [];
    Object.assign(engine.services, { log: (_: string, text: string) => logged.push(text) });
    assert.match(await client.run("HGETALL h"), /^-ERR /, where);
    assert.match(logged.join(), /broken/, where);
    assert.ok(shards.every(({ words }) => words[LOCK] % 4 === 0), `locked: ${where}`);
    assert.ok(shards.every((shard) => !engine.store.isObserved(shard)), `watched yet: ${where}`);
  }
  Object.assign(row, { run });
  assert.equal(valuesOf(await other.run("HGETALL h")).size, FIELDS);
});

Deno.test("SLOWLOG records a long read with its total time", async () => {
  const { engine, client } = await workerWithHash(() => Promise.resolve());
  engine.services.settings.slowLogSlowerThanUs = 2_000;
  await client.run("HGETALL h");
  assert.match(await client.run("SLOWLOG GET 1"), /hgetall h/i);
});

Deno.test("repeated long reads reuse their reply buffers", async () => {
  const { engine } = await workerWithHash(() => Promise.resolve());
  const client = new EngineClient(engine), { take } = ReplyChunkPool.prototype, chunks = new Set();
  using cleanup = new DisposableStack();
  cleanup.defer(() => ReplyChunkPool.prototype.take = take);
  ReplyChunkPool.prototype.take = function (sizeBytesMin) {
    const chunk = take.call(this, sizeBytesMin);
    chunks.add(chunk);
    return chunk;
  };
  for (let i = 0; i < 20; i++) await client.command("HKEYS", "h");
  assert.ok(chunks.size < 10, `${chunks.size} chunks`);
});

Deno.test("a read of a hash that waits for unread replies is queued once, under the lock", async () => {
  const { engine } = new EnginePath();
  const client = new ParkingClient(engine, 1);
  await client.send(["HSET", "h", "field", "x".repeat(3_000_000)]);
  const expected = await client.send(["HGETALL", "h"]);
  const command = COMMANDS.get("hgetall");
  const { run } = command;
  const lockStates: boolean[] = [];
  using _ = replaceHandlers(command, {
    run(c: CommandContext) {
      Object.assign(c.session, { outputWait: Promise.resolve() });
      run(c);
      Object.assign(c.session, { outputWait: null });
      if (c.wait !== null) lockStates.push(c.isLocked);
    },
  });
  assert.deepEqual(await client.send(["HGETALL", "h"]), expected);
  assert.deepEqual(lockStates, [true]);
});
