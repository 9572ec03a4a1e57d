// suite: long
// A replica serves reads throughout a failover, but not old data once it has lost NATS.
import assert from "node:assert/strict";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { needs } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { ask, NodeGroup, untilReply } from "../../support/servers/node_group.ts";

const READS = [
  ["GET", "token"],
  ["MGET", "token", "other"],
  ["SCAN", "0"],
  ["EVAL_RO", "return redis.call('GET', 'token')", "0"],
  ["FT.SEARCH", "index", "*"],
];

Deno.test(
  "a replica without NATS serves only clients that accept old data",
  needs("nats-server"),
  async () => {
    await using group = await NodeGroup.start();
    const [primary, first] = await group.addPair();
    const second = await group.add();
    await ask(primary, "SET", "token", "valid");
    for (const node of [first, second]) await untilReply(node, /^valid$/, "GET", "token");
    await group.kill(primary);
    const replica = await until("a replica takes over", async () => {
      const nodes = [first, second];
      for (const node of nodes) assert.equal(await ask(node, "GET", "token"), "valid");
      const roles = await Promise.all(nodes.map(async (node) => `${await ask(node, "ROLE")}`));
      const leader = roles.findIndex((role) => role.startsWith("master"));
      return leader < 0 ? undefined : nodes[1 - leader];
    });
    const lastReply = async (...commands: string[][]): Promise<string> => {
      using client = await connect(replica.port);
      return `${plain((await client.pipeline(commands)).at(-1)!)}`;
    };
    const httpStatus = async (headers: Record<string, string> = {}): Promise<number> => {
      const response = await fetch(`http://127.0.0.1:${replica.httpPort}/v1/keys/token`, {
        headers,
      });
      await response.body?.cancel();
      return response.status;
    };
    using queued = await connect(replica.port);
    await queued.pipeline([["MULTI"], READS[0]]);

    await group.nats.whileSuspended(async () => {
      await untilReply(replica, /^-CLUSTERDOWN/, ...READS[0]);
      for (const read of READS) assert.match(await lastReply(read), /^-CLUSTERDOWN/);
      assert.match(`${plain(await queued.command("EXEC"))}`, /CLUSTERDOWN/);
      assert.equal(await httpStatus(), 503);
      assert.equal(await httpStatus({ "mayfly-consistency": "one" }), 200);
      assert.equal(await lastReply(["CLIENT", "CONSISTENCY", "ONE"], READS[0]), "valid");
      assert.equal(await lastReply(["READONLY"], READS[3]), "valid");
      assert.equal(await lastReply(["READONLY"], ["MULTI"], READS[0], ["EXEC"]), "valid");
      for (const undo of ["READWRITE", "RESET"]) {
        assert.match(await lastReply(["READONLY"], [undo], READS[0]), /^-CLUSTERDOWN/);
      }
      assert.equal(await lastReply(["PING"]), "+PONG");
      assert.match(await lastReply(["ACL", "DELUSER", "app"]), /^-MISCONF no user was changed/);
    });
    await untilReply(replica, /^valid$/, ...READS[0]);
  },
);
