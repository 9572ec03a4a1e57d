// suite: long
// Lock-free reads of lists that another worker changes. Each reply must be atomic.
import assert from "node:assert/strict";
import { connect, plain, type Reply, type RespClient } from "../../support/clients/resp_client.ts";
import { SEED } from "../../support/seed.ts";
import { startServer } from "../../support/servers/server.ts";
import { randomFrom } from "../../support/store/store_access.ts";

const SECONDS = Number(Deno.env.get("MAYFLY_SIM_SECONDS") ?? 1);
const READERS = 6;
const random = randomFrom(SEED);

/** The list has whole numbers in their order, and nothing but that, at any moment. */
async function change(client: RespClient, key: string, isOver: () => boolean): Promise<number> {
  let first = 0, end = 0, changes = 0;
  const numbers = (count: number) => Array.from({ length: count }, () => `${end++}`);
  while (!isOver() || changes === 0) {
    const commands: string[][] = [];
    const grow = end - first < 50 ? 700 : changes % 7 === 0 ? 40 : 1;
    commands.push(["RPUSH", key, ...numbers(grow)]);
    for (let i = 0; i < 8; i++) {
      commands.push(["LPOP", key], ["LPUSH", key, `${first}`], ["RPUSH", key, `${end++}`]);
      commands.push(
        ["LSET", key, "-1", `${end - 1}`],
        ["LMOVE", key, `${key}:taken`, "LEFT", "LEFT"],
      );
      first++;
    }
    // Two in the midst are gone and there again at once.
    const at = first + 5;
    commands.push(["MULTI"], ["LREM", key, "1", `${at}`]);
    commands.push(["LINSERT", key, "BEFORE", `${at + 1}`, `${at}`], ["EXEC"]);
    if (end - first > 3_000) {
      commands.push(["LTRIM", key, "2990", "-1"]);
      first += 2_990;
    }
    const replies = await client.pipeline(commands);
    for (const reply of replies) assert.ok(!/^(?:ERR|OOM|WRONGTYPE)/.test(String(plain(reply))));
    changes += commands.length;
  }
  return changes;
}

async function read(client: RespClient, key: string, isOver: () => boolean): Promise<number> {
  let elements = 0;
  while (!isOver() || elements === 0) {
    const from = `${random.below(60)}`,
      back = `-${1 + random.below(90)}`;
    const ranges = await client.pipeline([
      ["LRANGE", key, from, `${Number(from) + 100}`],
      ["LRANGE", key, back, "-1"],
      ["LRANGE", key, "0", "400"],
    ]);
    for (const range of ranges as Reply[][]) {
      const found = range.map((each) => Number(plain(each)));
      const wrong = found.findIndex((number, i) => number !== found[0] + i);
      assert.equal(wrong, -1, `${found.slice(Math.max(0, wrong - 3), wrong + 3)}`);
      elements += found.length;
    }
  }
  return elements;
}

Deno.test("readers on other workers see lists atomically", async () => {
  await using server = await startServer({ workers: 2 });
  const endsAtMs = performance.now() + SECONDS * 1000, isOver = () => performance.now() > endsAtMs;
  const clients = await Promise.all(
    Array.from({ length: READERS + 2 }, () => connect(server.port)),
  );
  try {
    const [first, second, ...readers] = clients;
    const results = await Promise.all([
      change(first, "a", isOver),
      change(second, "b", isOver),
      ...readers.map((client, i) => read(client, i % 2 === 0 ? "a" : "b", isOver)),
    ]);
    assert.ok(results.every((count) => count > 0), String(results));
  } finally {
    for (const client of clients) client[Symbol.dispose]();
  }
});
