// suite: long
// Writes that are forwarded to a busy primary.
import assert from "node:assert/strict";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { needs } from "../../support/needs.ts";
import { NodeGroup } from "../../support/servers/node_group.ts";

const ENDLESS_SCRIPT = "while redis.call('EXISTS', KEYS[1]) == 1 do end";

Deno.test("forwarded writes outlast a script's time limit", needs("nats-server"), async () => {
  await using group = await NodeGroup.start();
  const [, replica] = await group.addPair("--cluster-forward", "yes");
  using first = await connect(replica.port, { timeoutMs: 60_000 });
  using second = await connect(replica.port, { timeoutMs: 60_000 });
  await first.command("SET", "k", "1");
  const [script, write] = await Promise.all([
    first.command("EVAL", ENDLESS_SCRIPT, "1", "k"),
    second.command("INCR", "k"),
  ]);
  assert.match(`${plain(script)}`, /5000 ms/);
  assert.equal(plain(write), 2);
});
