// Jobs that clients move between lists, so that only a copy of one point in time has each job once.
import assert from "node:assert/strict";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { ask } from "../../support/servers/node_group.ts";

type Server = { readonly port: number };

const LISTS = Array.from({ length: 20 }, (_, i) => `{queue}:${i}`);
const JOBS = 2000;
const ANSWERS = 30_000;
const ADD_JOBS = "for i = 1, ARGV[1] do redis.call('RPUSH', KEYS[i % #KEYS + 1], i) end";
const MOVE_JOB = "local job = redis.call('LPOP', KEYS[1]) " +
  "if job then redis.call('RPUSH', KEYS[2], job) end";
const LIBRARY = "#!lua name=lib\nredis.register_function('one', function() return 1 end)";

export async function fill(server: Server): Promise<void> {
  using client = await connect(server.port, { timeoutMs: 60_000 });
  await client.pipeline([
    ...Array.from({ length: ANSWERS }, (_, i) => ["SET", `answer:${i}`, "x".repeat(200)]),
    ["EVAL", ADD_JOBS, `${LISTS.length}`, ...LISTS, `${JOBS}`],
    ["SET", "", "the empty key"],
    ["FUNCTION", "LOAD", LIBRARY],
  ]);
}

/** Moves jobs between the lists, on four connections, until the result is disposed of. */
export function moveJobs(server: Server): AsyncDisposable {
  let isMoving = true;
  const movers = Array.from({ length: 4 }, async (_, turn) => {
    using client = await connect(server.port, { timeoutMs: 60_000 });
    while (isMoving) {
      const from = LISTS[turn % LISTS.length];
      const to = LISTS[turn++ * 7 % 19];
      await client.pipeline([
        ["LMOVE", from, to, "LEFT", "RIGHT"],
        ["EVAL", MOVE_JOB, "2", to, from],
        ["LMOVE", from, to, "LEFT", "RIGHT"],
        ["MULTI"],
        ["INCR", "{queue}:debit"],
        ["INCR", "{queue}:credit"],
        ["EXEC"],
      ]);
    }
  });
  return {
    async [Symbol.asyncDispose]() {
      isMoving = false;
      await Promise.all(movers);
    },
  };
}

export async function assertEachJobOnce(server: Server, message: string): Promise<void> {
  using client = await connect(server.port);
  const lists = await client.pipeline(LISTS.map((list) => ["LRANGE", list, "0", "-1"]));
  const jobs = lists.flatMap((list) => plain(list) as string[]);
  assert.deepEqual([jobs.length, new Set(jobs).size], [JOBS, JOBS], message);
  assert.equal(
    await ask(server, "GET", "{queue}:debit"),
    await ask(server, "GET", "{queue}:credit"),
  );
  assert.equal(await ask(server, "EXISTS", "", "answer:0", `answer:${ANSWERS - 1}`), 3);
  assert.equal(await ask(server, "FCALL", "one", "0"), 1);
}
