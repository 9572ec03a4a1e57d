// Reads that yield answer from one database, although SWAPDB and FLUSHDB run between their steps.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import type { Engine } from "../../../src/engine/engine.ts";
import { plain, type Reply } from "../../support/clients/reply_parser.ts";
import { hmatrix, hrows, numbered } from "../../support/data/row_commands.ts";
import { EngineClient, errorOf } from "../../support/engine/engine_client.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";

const COUNT = 1500;
const IDS = numbered("", COUNT);
const ROWS = numbered("row:", COUNT);
const PACKED_IDS = Buffer.from(BigInt64Array.from(IDS, BigInt).buffer).toString("latin1");
const READS: readonly (readonly string[])[] = [
  hmatrix(ROWS, ["n"]),
  hrows(ROWS, ["n"]),
  ["VECGET", "FP32", "1", "PREFIX", "vector:", "IDS", PACKED_IDS],
  ["SCAN", "0", "MATCH", "row:*", "COUNT", "100000"],
  ["LRANGE", "long", "0", "-1"],
  ["DUMP", "long"],
  ["FT.AGGREGATE", "index", "*", "GROUPBY", "0", "REDUCE", "SUM", "1", "@n"],
];

/** Database 0 holds table 1, and database 1 holds table 2, which lacks the first row and vector. */
async function startTables(): Promise<{ engine: Engine; reader: EngineClient; job: EngineClient }> {
  const { engine } = new EnginePath(null, [], { hasIndexMemory: true });
  const job = new EngineClient(engine);
  for (const table of [2, 1]) {
    await job.pipeline([
      ["SWAPDB", "0", "1"],
      ...IDS.slice(table - 1).flatMap((id) => [
        ["HSET", `row:${id}`, "n", `${table}${id}`],
        ["SET", `vector:${id}`, `${table}`.repeat(4)],
      ]),
      ["RPUSH", "long", ...numbered(`${table}:`, 20_000)],
      ["FT.CREATE", "index", "PREFIX", "1", "row:", "SCHEMA", "n", "NUMERIC"],
      ["FT.SEARCH", "index", "*"],
    ]);
  }
  await job.command("SELECT", "1");
  return { engine, reader: new EngineClient(engine), job };
}

/** Runs the command with one step in each time slice, and calls `between` whenever it yields. */
async function readInSteps(
  engine: Engine,
  client: EngineClient,
  words: readonly string[],
  between: (turn: number) => Promise<unknown> | null,
): Promise<Reply> {
  const { yieldToClients } = engine.services;
  let nowMs = performance.now();
  let turns = 0;
  performance.now = (): number => {
    nowMs += 2;
    return nowMs;
  };
  Object.assign(engine.services, {
    async yieldToClients(): Promise<void> {
      await Promise.resolve();
      await between(++turns);
    },
  });
  try {
    return await client.command(...words);
  } finally {
    Reflect.deleteProperty(performance, "now");
    Object.assign(engine.services, { yieldToClients });
  }
}

/** The order of a scan changes when the index is resized. */
function textOf([name]: readonly string[], reply: Reply): string {
  if (name !== "SCAN") return JSON.stringify(reply);
  return (plain(reply) as unknown[]).flat().toSorted().join();
}

function assertUnwatched({ store }: Engine): void {
  assert.ok(store.shards.every((shard) => !store.isObserved(shard)));
}

for (const words of READS) {
  Deno.test(`${words[0]} reads the new table after SWAPDB and FLUSHDB of the old one`, async () => {
    for (const swapTurn of [1, 2]) {
      const { engine, reader, job } = await startTables();
      const expected = await job.command(...words);
      assert.equal(errorOf(expected), null);
      const reply = await readInSteps(engine, reader, words, (turn) => {
        if (turn !== swapTurn) return null;
        return job.pipeline([["MULTI"], ["SWAPDB", "0", "1"], ["FLUSHDB", "ASYNC"], ["EXEC"]]);
      });
      assert.ok(textOf(words, reply) === textOf(words, expected), `swapped in turn ${swapTurn}`);
      await reader.command("FT.DROPINDEX", "index");
      assertUnwatched(engine);
    }
  });

  Deno.test(`${words[0]} ends, and mixes no tables, if databases are swapped whenever it yields`, async () => {
    const { engine, reader, job } = await startTables();
    const tables = [await reader.command(...words), await job.command(...words)];
    let swaps = 0;
    const reply = await readInSteps(engine, reader, words, (turn) => {
      // A long DUMP yields again after it has read its value.
      if (turn > 20) return null;
      swaps++;
      return job.command("SWAPDB", "0", "1");
    });
    assert.ok(swaps > 1 && (swaps < 10 || words[0] === "DUMP"), `${swaps} swaps`);
    assert.ok(!engine.services.settings.isRunning(0), "other workers can swap again");
    assert.ok(tables.some((table) => textOf(words, table) === textOf(words, reply)));
  });
}

Deno.test("a search fails if the database that is swapped in lacks its index", async () => {
  const { engine, reader, job } = await startTables();
  const reply = await readInSteps(engine, reader, READS.at(-1)!, (turn) => {
    return turn === 1 ? job.command("SWAPDB", "0", "2") : null;
  });
  assert.match(errorOf(reply)!, /no such index/);
});
