// suite: long
// SORT and KEYS see no half of another worker's transaction, on any entry path.
import assert from "node:assert/strict";
import { plain, type RespClient } from "../../support/clients/resp_client.ts";
import { pool, server } from "./workers_setup.ts";

const ACCOUNT_COUNT = 5000;
const ROUNDS = 6;
const SCRIPT = "return redis.call(unpack(ARGV))";
const BALANCES = ["ids", "BY", "nosort", "GET", "balance:*"];

type Path = (client: RespClient, words: string[]) => Promise<unknown>;

const PATHS: Readonly<Record<string, Path>> = {
  RESP: async (client, words) => plain(await client.command(...words)),
  MULTI: async (client, words) =>
    (plain((await client.pipeline([["MULTI"], words, ["EXEC"]]))[2]) as unknown[])[0],
  script: async (client, words) => plain(await client.command("EVAL", SCRIPT, "0", ...words)),
  HTTP: async (_, words) => {
    const url = `http://127.0.0.1:${server.httpPort}/v1/command`;
    const headers = { "content-type": "application/json" };
    const response = await fetch(url, { method: "POST", headers, body: JSON.stringify(words) });
    return (await response.json()).result;
  },
};

/** Runs `read` while clients of both workers repeat the commands that `next` returns for them. */
async function whileWriting(
  next: (writer: number, step: number) => string[][],
  read: () => Promise<void>,
): Promise<number> {
  let isReading = true;
  let stepCount = 0;
  const writers = pool.slice(0, 8).map(async (client, writer) => {
    for (let step = 0; isReading; step++) {
      await client.pipeline(next(writer, step));
      stepCount++;
    }
  });
  try {
    await read();
  } finally {
    isReading = false;
    await Promise.all(writers);
  }
  return stepCount;
}

function transfer(): string[][] {
  return [["MULTI"], ["DECR", "balance:0"], ["INCR", `balance:${ACCOUNT_COUNT - 1}`], ["EXEC"]];
}

function assertBalanced(balances: unknown): void {
  assert.ok(Array.isArray(balances) && balances.length === ACCOUNT_COUNT, `${balances}`);
  assert.equal(Math.sumPrecise(balances.map(Number)), 0);
}

Deno.test.beforeEach(async () => {
  const ids = Array.from({ length: ACCOUNT_COUNT }, (_, id) => `${id}`);
  const balances = ids.flatMap((id) => [`balance:${id}`, "0"]);
  await pool[0].pipeline([["FLUSHALL"], ["RPUSH", "ids", ...ids], ["MSET", ...balances]]);
});

for (const [name, run] of Object.entries(PATHS)) {
  Deno.test(`SORT, SORT_RO and SORT STORE read balances with a constant sum: ${name}`, async () => {
    await whileWriting(transfer, async () => {
      for (const client of pool.slice(-ROUNDS)) {
        assertBalanced(await run(client, ["SORT", ...BALANCES]));
        assertBalanced(await run(client, ["SORT_RO", ...BALANCES]));
        await run(client, ["SORT", ...BALANCES, "STORE", "copy"]);
        assertBalanced(plain(await client.command("LRANGE", "copy", "0", "-1")));
      }
    });
  });

  Deno.test(`KEYS lists a key that is being renamed once: ${name}`, async () => {
    for (let writer = 0; writer < 8; writer++) await pool[0].command("SET", `job:${writer}:0`, "v");
    const rename = (writer: number, step: number): string[][] => [
      ["RENAME", `job:${writer}:${step}`, `job:${writer}:${step + 1}`],
    ];
    await whileWriting(rename, async () => {
      for (const client of pool.slice(8)) {
        const jobs = await run(client, ["KEYS", "job:*"]) as string[];
        assert.equal(jobs.map((key) => key.split(":")[1]).sort().join(""), "01234567");
      }
    });
  });
}

Deno.test("SORT BY compares the weights of one point in time", async () => {
  const [first, last] = ["balance:0", `balance:${ACCOUNT_COUNT - 1}`];
  await pool[0].command("MSET", first, "1", last, "-1");
  const swap = (_writer: number, step: number): string[][] => [
    ["MSET", first, `${(-1) ** step}`, last, `${-((-1) ** step)}`],
  ];
  await whileWriting(swap, async () => {
    for (const client of pool.slice(8)) {
      const order = plain(await client.command("SORT", "ids", "BY", "balance:*")) as string[];
      assert.deepEqual([order[0], order.at(-1)].sort(), ["0", `${ACCOUNT_COUNT - 1}`]);
    }
  });
});

Deno.test("SORT in place loses no element that is added meanwhile, and never fails", async () => {
  const pushCount = await whileWriting(() => [["RPUSH", "ids", "1"]], async () => {
    for (const client of pool.slice(-ROUNDS)) {
      for (const by of [[], ["BY", "balance:*"]]) {
        assert.equal(
          typeof plain(await client.command("SORT", "ids", ...by, "STORE", "ids")),
          "number",
        );
      }
    }
  });
  assert.equal(plain(await pool[0].command("LLEN", "ids")), ACCOUNT_COUNT + pushCount);
});
