// suite: long
// What a blocked client receives when its key is deleted, expires, changes type or is replaced,
// compared with Redis 8.8.
import assert from "node:assert/strict";
import { needsReference, startReference } from "../support/servers/redis_server.ts";
import { connect, encodeCommand, plain, type RespClient } from "../support/clients/resp_client.ts";
import { until } from "../support/polling.ts";
import { startServer } from "../support/servers/server.ts";
import { untilInfo } from "../support/servers/server_numbers.ts";

const STREAM = "XADD k 1 f v; XGROUP CREATE k g $";
/** A blocking command, and the commands that prepare its key. */
const WAITS: readonly (readonly [call: string, setUp?: string])[] = [
  ["BLPOP other k 0"],
  ["BLMOVE k to LEFT RIGHT 0"],
  ["BLMOVE k to LEFT RIGHT 0", "SET to text"],
  ["BLMPOP 0 1 k RIGHT COUNT 2"],
  ["BZPOPMIN k 0"],
  ["BZMPOP 0 1 k MAX"],
  ["XREAD BLOCK 0 STREAMS k $", STREAM],
  ["XREAD BLOCK 0 STREAMS k +"],
  ["XREADGROUP GROUP g c BLOCK 0 STREAMS k >", STREAM],
  ["XREADGROUP GROUP g c BLOCK 0 CLAIM 900000 STREAMS k >", STREAM],
];
const CHANGES = [
  "DEL k",
  "PEXPIRE k 0",
  "PEXPIRE k 1; UNTIL-EXPIRED",
  "SET k text",
  "SET k text; DEL k; RPUSH k a b",
  "DEL k; ZADD k 0.95 a",
  "MULTI; DEL k; RPUSH k a; DEL k; EXEC",
  "MULTI; DEL k; XADD k 5 f w; XGROUP CREATE k g 0; EXEC",
  "RPUSH new a; RENAME new k",
  "XADD new 7 f w; RENAME new k",
  "RENAME k away",
  "MOVE k 1",
  "FLUSHALL",
  "SELECT 1; RPUSH k a; SELECT 0; SWAPDB 0 1",
  "XGROUP DESTROY k g",
  "XADD k 2 f w",
];

async function run(client: RespClient, script: string): Promise<void> {
  for (const line of script.split("; ")) {
    if (line !== "UNTIL-EXPIRED") await client.command(...line.split(" "));
    else await until("k has expired", async () => await client.command("EXISTS", "k") === 0);
  }
}

async function block(waiter: RespClient, other: RespClient, call: string): Promise<void> {
  await waiter.send(encodeCommand(call.split(" ")));
  await untilInfo(other, "blocked_clients", 1);
}

/** The reply to `call` after `change`. A client that is still blocked is released with an error. */
async function outcome(
  waiter: RespClient,
  other: RespClient,
  call: string,
  setUp: string,
  change: string,
  isServed?: boolean,
): Promise<unknown> {
  await run(other, `FLUSHALL; ${setUp}`);
  const id = String(await waiter.command("CLIENT", "ID"));
  await block(waiter, other, call);
  await run(other, change);
  if (!isServed) {
    // Every worker answers this after its earlier messages, so a wrong wake-up comes first.
    await other.command("CLIENT", "LIST");
    await other.command("CLIENT", "UNBLOCK", id, "ERROR");
  }
  return plain(await waiter.reply().catch(() => null));
}

Deno.test({
  name: "blocked clients get the replies of redis-server when their key is deleted or changed",
  ...needsReference(),
  async fn() {
    await using redis = await startReference();
    await using mayfly = await startServer({ workers: 2 });
    using theirs = await connect(redis.port), theirOther = await connect(redis.port);
    using ours = await connect(mayfly.port), ourOther = await connect(mayfly.port);
    for (const [call, setUp = "PING"] of WAITS) {
      for (const change of CHANGES) {
        const expected = await outcome(theirs, theirOther, call, setUp, change);
        const isServed = !String(expected).startsWith("-UNBLOCKED client");
        assert.deepEqual(
          await outcome(ours, ourOther, call, setUp, change, isServed),
          expected,
          `${call} after ${change}`,
        );
      }
    }
  },
});

Deno.test("XREADGROUP CLAIM unblocks when an entry becomes idle or is released", async () => {
  await using server = await startServer({ workers: 2 });
  using waiter = await connect(server.port),
    plainWaiter = await connect(server.port),
    other = await connect(server.port);
  await run(other, `${STREAM}; XADD k 2 f w; XREADGROUP GROUP g first STREAMS k >`);
  // This client is first in the queue, and has nothing to read.
  await block(plainWaiter, other, "XREADGROUP GROUP g plain BLOCK 0 STREAMS k >");
  const claim = (idleMs: string) =>
    "XREADGROUP GROUP g second BLOCK 0 CLAIM".split(" ").concat(idleMs, "STREAMS", "k", ">");
  const entryOf = (reply: unknown) => (reply as unknown[][][][])[0][1][0];
  const [id, , idleMs, deliveries] = entryOf(plain(await waiter.command(...claim("250"))));
  assert.deepEqual([id, deliveries], ["2-0", 1]);
  assert.ok(Number(idleMs) >= 250, `${idleMs} ms`);
  await waiter.send(encodeCommand(claim("900000")));
  await untilInfo(other, "blocked_clients", 2);
  await run(other, "XNACK k g FAIL IDS 1 2");
  assert.equal(entryOf(plain(await waiter.reply()))[3], 2);
});
