// suite: long
// Transactions under contention and at full memory.
import assert from "node:assert/strict";
import { connect, ErrorReply, plain, type RespClient } from "../../support/clients/resp_client.ts";
import { startServer } from "../../support/servers/server.ts";

const ACCOUNTS = 40;
const TRANSFERS = 300;
const SUM = ACCOUNTS * 100;
/** A cache that is full soon, and lets nothing go. */
const FULL_FLAGS = ["--maxmemory", "16mb", "--maxmemory-policy", "noeviction"];

Deno.test("transfers under WATCH on all workers preserve the total that readers see in EXEC", async () => {
  await using server = await startServer({ workers: 3 });
  using setUp = await connect(server.port);
  const names = Array.from({ length: ACCOUNTS }, (_, i) => `account:${i}`);
  await setUp.command("MSET", ...names.flatMap((name) => [name, "100"]));
  let isDone = false, refused = 0, sums = 0;
  const transfer = async (seed: number) => {
    using client = await connect(server.port);
    let state = seed;
    const next = (below: number) => (state = (state * 48271) % 2147483647) % below;
    for (let done = 0; done < TRANSFERS;) {
      const from = `account:${next(ACCOUNTS)}`, to = `account:${next(ACCOUNTS)}`;
      if (from === to) continue;
      const [, a, b] = await client.pipeline([["WATCH", from, to], ["GET", from], ["GET", to]]);
      const [left, right] = [Number(plain(a)), Number(plain(b))];
      const replies = await client.pipeline([
        ["MULTI"],
        ["SET", from, String(left - 1)],
        ["SET", to, String(right + 1)],
        ["EXEC"],
      ]);
      if (replies[3] === null) refused++;
      else done++;
    }
  };
  const watchSum = async () => {
    using client = await connect(server.port);
    while (!isDone) {
      const replies = await client.pipeline([["MULTI"], ...names.map((name) => ["GET", name]), [
        "EXEC",
      ]]);
      const values = plain(replies.at(-1)!) as string[];
      assert.equal(values.reduce((sum, value) => sum + Number(value), 0), SUM);
      sums++;
    }
  };
  const readers = Promise.all([watchSum(), watchSum()]);
  await Promise.all([1, 22, 333, 4444, 55555, 666666].map(transfer)).finally(() => isDone = true);
  await readers;
  assert.ok(refused > 0, "no two transfers ever met");
  assert.ok(sums > 0);
});

Deno.test("without memory EXEC is rejected whole if its large values do not fit", async () => {
  await using server = await startServer({ workers: 1, flags: FULL_FLAGS });
  using client = await connect(server.port);
  const value = new Uint8Array(6_000_000).fill(7);
  assert.equal(plain(await client.command("SET", "first", value)), "+OK");
  const replies = await client.pipeline([
    ["MULTI"],
    ["SET", "small", "1"],
    ["MSET", "a", value, "b", value],
    ["EXEC"],
    ["EXISTS", "small", "a", "b"],
  ]);
  assert.match(plain(replies[3]) as string, /^-EXECABORT Transaction discarded because of: OOM /);
  assert.equal(plain(replies[4]), 0);
  assert.equal(plain(await client.command("SET", "small", "1")), "+OK");
});

Deno.test("a full cache runs a transaction to its end, and rejects the next one whole", async () => {
  await using server = await startServer({ workers: 2, flags: FULL_FLAGS });
  using client = await connect(server.port);
  const value = new Uint8Array(12_000).fill(1);
  for (let i = 0; i < 3000; i++) {
    const reply = plain(await client.command("SET", `fill:${i}`, value)) as string;
    if (reply !== "+OK") break;
  }
  const replies = await client.pipeline([
    ["MULTI"],
    ...Array.from({ length: 50 }, (_, i) => ["SET", `more:${i}`, value]),
    ["APPEND", "fill:0", new Uint8Array(60_000)],
    ["COPY", "fill:0", "copy"],
    ["GET", "fill:1"],
    ["DEL", "fill:1"],
    ["EXEC"],
  ]);
  const results = replies.at(-1) as unknown[];
  assert.equal(results.length, 54);
  const stored = results.slice(0, 50).filter((each) => !(each instanceof ErrorReply));
  assert.equal(stored.length, 50);
  assert.deepEqual(results[52], value);
  assert.equal(results[53], 1);
  const next = await client.pipeline([["MULTI"], ["DEL", "fill:2"], ["SET", "a", "1"], ["EXEC"]]);
  assert.match(next.map(plain).join(), /^\+OK,\+QUEUED,-OOM .*,-EXECABORT /);
  assert.equal(plain(await client.command("EXISTS", "fill:2")), 1);
  using other = await connect(server.port);
  assert.equal(plain(await other.command("PING")), "+PONG");
});

Deno.test("EXEC at a full cache evicts old keys, as single commands do", async () => {
  const directory = await Deno.makeTempDir({ prefix: "mayfly-transactions-" });
  try {
    const flags = ["--maxmemory", "16mb", "--maxmemory-policy", "allkeys-lru"];
    flags.push("--persistence", "on", "--data-dir", directory);
    await using server = await startServer({ workers: 2, flags });
    const fill = async (writer: number) => {
      using client = await connect(server.port);
      for (let round = 0; round < 60; round++) {
        const length = [100, 3000, 12_000, 40_000][round % 4];
        const value = new Uint8Array(length).fill(round);
        const key = (i: number) => `w${writer}:${round}:${i}`;
        const replies = await client.pipeline([
          ["MULTI"],
          ...Array.from({ length: 40 }, (_, i) => ["SET", key(i), value]),
          ["MSET", key(100), value, key(101), value, key(102), value],
          ["APPEND", key(103), value],
          ["EXEC"],
        ]);
        assert.deepEqual(plain(replies.at(-1)!), [...new Array(41).fill("+OK"), length]);
      }
    };
    await Promise.all([1, 2, 3].map(fill));
    using client = await connect(server.port);
    assert.ok(await numberOf(client, "stats", "evicted_keys") > 0, "the cache was not full");
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
});

async function numberOf(client: RespClient, section: string, name: string): Promise<number> {
  const info = plain(await client.command("INFO", section)) as string;
  return Number(new RegExp(`^${name}:(\\d+)`, "m").exec(info)![1]);
}
