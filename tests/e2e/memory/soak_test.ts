// suite: long, alone
// Scripts and transactions move units between accounts in a full cache. MAYFLY_SIM_SECONDS=1800 makes it a soak test.
import assert from "node:assert/strict";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { connect, plain, type RespClient } from "../../support/clients/resp_client.ts";
import { SEED } from "../../support/seed.ts";
import { startServer } from "../../support/servers/server.ts";
import { infoNumber } from "../../support/servers/server_numbers.ts";
import { randomFrom } from "../../support/store/store_access.ts";

const SECONDS = Number(Deno.env.get("MAYFLY_SIM_SECONDS") ?? 6);
const ACCOUNTS = Array.from({ length: 50 }, (_, i) => `account:${i}`);
const OPENING_BALANCE = 1000;
const SAMPLES = 10;
const SIZES = [100, 100, 1000, 1000, 9000, 100_000, 600_000];
/** The write in the middle needs memory, so a script that stopped there would lose the unit. */
const TRANSFER = `redis.call('hincrby', KEYS[1], 'balance', -1)
  redis.call('set', KEYS[3], ARGV[1], 'EX', 3600)
  return redis.call('hincrby', KEYS[2], 'balance', 1)`;

async function total(client: RespClient): Promise<number> {
  const reads = ACCOUNTS.map((account) => ["HGET", account, "balance"]);
  const replies = await client.pipeline([["MULTI"], ...reads, ["EXEC"]]);
  return (plain(replies.at(-1)!) as string[]).reduce((sum, text) => sum + Number(text), 0);
}

Deno.test("a total that scripts and transactions move is conserved at a full cache", async () => {
  using data = new DataDirectory();
  const memory = ["--maxmemory", "32mb", "--maxmemory-policy", "volatile-lru"];
  const flags = [...data.flags("interval"), ...memory],
    expected = ACCOUNTS.length * OPENING_BALANCE;
  await using server = await startServer({ workers: 2, flags });
  using observer = await connect(server.port);
  await observer.pipeline(ACCOUNTS.map((key) => ["HSET", key, "balance", String(OPENING_BALANCE)]));
  const random = randomFrom(SEED), values = SIZES.map((size) => new Uint8Array(size));
  const pick = <Item>(items: readonly Item[]) => items[random.below(items.length)];
  let isRunning = true, transfers = 0;
  const load = async () => {
    using client = await connect(server.port, { timeoutMs: 60_000 });
    while (isRunning) {
      const from = pick(ACCOUNTS), to = pick(ACCOUNTS), key = () => `cache:${random.below(1e6)}`;
      const replies = await client.pipeline([
        ["EVAL", TRANSFER, "3", from, to, key(), pick(values)],
        ["MULTI"],
        ["HINCRBY", from, "balance", "-1"],
        ["SET", key(), pick(values), "EX", "3600"],
        ["HINCRBY", to, "balance", "1"],
        ["EXEC"],
        ["SET", key(), pick(values), "PX", String(1 + random.below(5000))],
        ["EXISTS", key()],
      ]);
      assert.doesNotMatch(JSON.stringify(replies.map(plain)), /"-/);
      transfers += 2;
      // Paced, so that a long run does not wear out the disk.
      await new Promise((resolve) => setTimeout(resolve, SECONDS > 60 ? 100 : 10));
    }
  };
  const loads = Promise.all(Array.from({ length: 4 }, load)), residentMb: number[] = [];
  try {
    for (let i = 0; i < SAMPLES; i++) {
      await Promise.race([
        loads,
        new Promise((wake) => setTimeout(wake, SECONDS * 1000 / SAMPLES)),
      ]);
      assert.equal(await total(observer), expected);
      residentMb.push(Math.round(await infoNumber(observer, "used_memory_rss") / 1e6));
    }
  } finally {
    isRunning = false;
  }
  await loads;
  const evicted = await infoNumber(observer, "evicted_keys");
  console.log(`${transfers} transfers, ${evicted} evictions, RSS in MB: ${residentMb.join(" ")}`);
  // A short run is all warm-up.
  if (SECONDS > 60) assert.ok(residentMb.at(-1)! < residentMb[SAMPLES / 2] * 1.1, "RSS grows");
  await server.kill();
  await using again = await startServer({ flags });
  using client = await connect(again.port);
  assert.equal(await total(client), expected);
});
