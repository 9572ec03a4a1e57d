// suite: long
// Streams shared by clients of several workers: replies are atomic, each entry goes to one
// consumer, and acknowledged writes survive a kill.
import assert from "node:assert/strict";
import { connect, plain, type RespClient } from "../../support/clients/resp_client.ts";
import { startServer } from "../../support/servers/server.ts";

const SECONDS = Number(Deno.env.get("MAYFLY_SIM_SECONDS") ?? 1);
const READERS = 4;
const CONSUMERS = 5;
const ENTRIES = 500;

type Entry = [id: string, content: string[]];

const run = async (client: RespClient, ...words: string[]) => plain(await client.command(...words));

/** Adds whole numbers in their order, each with a text of its length, and trims; the IDs are the numbers, too. */
async function change(client: RespClient, key: string, isOver: () => boolean): Promise<number> {
  let end = 1;
  while (!isOver() || end === 1) {
    const commands: string[][] = [];
    const add = (...options: string[]) => {
      const text = "x".repeat(end % 500 === 0 ? 20_000 : end % 90);
      commands.push(["XADD", key, ...options, `${end}-1`, "n", `${end}`, "text", text]);
      end++;
    };
    for (let i = 0; i < 60; i++) add();
    for (let i = 0; i < 20; i++) add("MAXLEN", "~", "900");
    add("MAXLEN", "700");
    commands.push(["XTRIM", key, "MINID", `${end - 650}`]);
    for (const reply of await client.pipeline(commands)) {
      assert.ok(!/^(?:ERR|OOM|WRONGTYPE)/.test(String(plain(reply))), String(plain(reply)));
    }
  }
  return end;
}

async function read(client: RespClient, key: string, isOver: () => boolean): Promise<number> {
  let found = 0;
  while (!isOver() || found === 0) {
    const ranges = await client.pipeline([
      ["XRANGE", key, "-", "+", "COUNT", "150"],
      ["XREVRANGE", key, "+", "-", "COUNT", "150"],
      ["XRANGE", key, "-", "+"],
    ]);
    for (const [at, range] of ranges.entries()) {
      const entries = plain(range) as Entry[], step = at === 1 ? -1 : 1;
      for (const [i, [id, [, number, , text]]] of entries.entries()) {
        const expected = Number(entries[0][1][1]) + step * i;
        assert.equal(Number(number), expected);
        assert.equal(id, `${expected}-1`);
        assert.equal(text.length, expected % 500 === 0 ? 20_000 : expected % 90);
      }
      found += entries.length;
    }
  }
  return found;
}

async function withClients<T>(
  port: number,
  count: number,
  use: (clients: RespClient[]) => Promise<T>,
): Promise<T> {
  const clients = await Promise.all(Array.from({ length: count }, () => connect(port)));
  try {
    return await use(clients);
  } finally {
    for (const client of clients) client[Symbol.dispose]();
  }
}

Deno.test("readers on other workers see streams atomically", async () => {
  await using server = await startServer({ workers: 2 });
  const endsAtMs = performance.now() + SECONDS * 1000, isOver = () => performance.now() > endsAtMs;
  await withClients(server.port, READERS + 2, async ([first, second, ...readers]) => {
    const results = await Promise.all([
      change(first, "a", isOver),
      change(second, "b", isOver),
      ...readers.map((client, i) => read(client, i % 2 === 0 ? "a" : "b", isOver)),
    ]);
    assert.ok(results.every((count) => count > 0), String(results));
  });
});

/** Takes entries of both streams until all are taken, acknowledges every second one, and returns them. */
async function consume(
  client: RespClient,
  name: string,
  areAllAdded: () => boolean,
): Promise<string[]> {
  const got: string[] = [];
  for (;;) {
    const isLast = areAllAdded();
    const words = ["GROUP", "g", name, "COUNT", "7", "BLOCK", "1000", "STREAMS", "a", "b"];
    const reply = await run(client, "XREADGROUP", ...words, ">", ">") as [string, Entry[]][] | null;
    if (reply === null && isLast) return got;
    for (const [key, entries] of reply ?? []) {
      for (const [id, [, number]] of entries) {
        got.push(`${key}${number}`);
        if (Number(number) % 2 === 0) assert.equal(await run(client, "XACK", key, "g", id), 1);
      }
    }
  }
}

Deno.test("each entry goes to one consumer, and all survive a kill", async () => {
  const dataDir = await Deno.makeTempDir({ prefix: "mayfly-streams-" });
  const flags = ["--persistence", "on", "--fsync", "always", "--data-dir", dataDir];
  const questions = ["a", "b"].flatMap((key) => [
    ["XRANGE", key, "-", "+"],
    ["XPENDING", key, "g"],
    ["XINFO", "GROUPS", key],
    ["XINFO", "STREAM", key],
  ]);
  const answers = async (client: RespClient): Promise<unknown[]> =>
    (await client.pipeline(questions)).map((each) => plain(each));
  try {
    const server = await startServer({ workers: 2, flags });
    const before = await withClients(server.port, CONSUMERS + 2, async ([a, b, ...consumers]) => {
      for (const key of ["a", "b"]) {
        assert.equal(await run(a, "XGROUP", "CREATE", key, "g", "$", "MKSTREAM"), "+OK");
      }
      let added = 0;
      const add = async (client: RespClient, key: string) => {
        for (let n = 0; n < ENTRIES; n += 50) {
          const numbers = Array.from({ length: 50 }, (_, i) => `${n + i}`);
          await client.pipeline(numbers.map((number) => ["XADD", key, "*", "n", number]));
          added += numbers.length;
        }
      };
      const [, , ...got] = await Promise.all([
        add(a, "a"),
        add(b, "b"),
        ...consumers.map((client, i) => consume(client, `c${i}`, () => added === 2 * ENTRIES)),
      ]);
      const all = got.flat() as string[], expected = new Set(all);
      assert.equal(all.length, 2 * ENTRIES);
      assert.equal(expected.size, 2 * ENTRIES);
      return await answers(a);
    });
    assert.equal((before[1] as unknown[])[0], ENTRIES / 2);
    await server.kill();
    await using again = await startServer({ workers: 2, flags });
    await withClients(again.port, 1, async ([client]) => {
      assert.deepEqual(await answers(client), before);
      const last = (before[0] as Entry[]).at(-1)![0],
        added = await run(client, "XADD", "a", "*", "n", "0");
      assert.deepEqual(await run(client, "XRANGE", "a", `(${last}`, "+"), [[added, ["n", "0"]]]);
    });
  } finally {
    await Deno.remove(dataDir, { recursive: true });
  }
});
