// suite: long
// What tests rely on in their servers, and that a normal server has none of it.
import assert from "node:assert/strict";
import { HASH_SEED_VARIABLE } from "../../../src/runtime/hash_seed.ts";
import { ask } from "../../support/servers/node_group.ts";
import { type ServerOptions, startServer } from "../../support/servers/server.ts";
import { ServerClock } from "../../support/servers/server_clock.ts";
import { sharedServer } from "../../support/servers/shared_server.ts";
import { hashSeedEnvironment } from "../../support/seed.ts";

async function keyOrder(options: ServerOptions = {}): Promise<string> {
  await using server = await startServer({ workers: 1, ...options });
  await ask(server, "MSET", ...Array.from({ length: 200 }, (_, i) => String(i)));
  return String(await ask(server, "KEYS", "*"));
}

Deno.test("the order of keys follows from the test seed, and differs after a restart", async () => {
  const first = await keyOrder();
  assert.notEqual(await keyOrder(), first);
  assert.equal(await keyOrder({ env: hashSeedEnvironment(1) }), first);
});

Deno.test("the order of keys is random without a test seed", async () => {
  const env = { [HASH_SEED_VARIABLE]: "" };
  assert.notEqual(await keyOrder({ env }), await keyOrder({ env }));
});

Deno.test("a ServerClock moves only the servers that were started with it", async () => {
  using clock = new ServerClock();
  await using stopped = await startServer({ workers: 1, clock });
  await using normal = await sharedServer({ workers: 1 });
  for (const server of [stopped, normal]) await ask(server, "SET", "k", "v", "EX", "3600");
  clock.advance(3_599_999);
  assert.equal(await ask(stopped, "PTTL", "k"), 1);
  clock.advance(2);
  assert.deepEqual([await ask(stopped, "GET", "k"), await ask(normal, "GET", "k")], [null, "v"]);
});

Deno.test("sharedServer() empties and reuses a server, unless its settings have changed", async () => {
  const runIdAfter = async (...command: string[]) => {
    await using server = await sharedServer({ workers: 1 });
    assert.equal(await ask(server, "DBSIZE"), 0);
    await ask(server, ...command);
    return /run_id:(\w+)/.exec(String(await ask(server, "INFO", "server")))![1];
  };
  const first = await runIdAfter("SET", "k", "v");
  assert.equal(await runIdAfter("CONFIG", "SET", "timeout", "99"), first);
  assert.notEqual(await runIdAfter("PING"), first);
});
