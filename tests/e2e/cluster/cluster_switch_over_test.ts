// suite: long, alone
// CLUSTER FAILOVER and SENTINEL FAILOVER on real nodes. The unit tests inject the faults.
import assert from "node:assert/strict";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { needs } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { ask, NodeGroup, untilReply, WAIT_MS } from "../../support/servers/node_group.ts";
import type { RunningServer } from "../../support/servers/server.ts";
import { runHere } from "../../support/servers/tool_run.ts";

/** Increments a counter on whichever node takes it. The returned function stops and checks that. */
function count(nodes: readonly RunningServer[], key: string, level: string): () => Promise<void> {
  let isOver = false, last = 0;
  const running = (async () => {
    for (let turn = 0; !isOver || last === 0; turn++) {
      using client = await connect(nodes[turn % nodes.length].port, { timeoutMs: WAIT_MS });
      const send = (...words: string[]) => client.command(...words).then(plain, () => null);
      await send("CLIENT", "CONSISTENCY", level);
      for (let reply; typeof (reply = await send("INCR", key)) === "number";) {
        assert.ok(reply > last, `at ${level}, ${reply} follows the acknowledged ${last}`);
        last = reply;
        if (isOver) return;
      }
    }
  })();
  running.catch(() => {});
  return () => {
    isOver = true;
    return running;
  };
}

Deno.test("a planned switch-over", { ...needs("nats-server") }, async (test) => {
  await using group = await NodeGroup.start();
  const [pair, other] = await Promise.all([
    group.addPair(),
    group.add("--cluster-group", "2", "--cluster-forward", "yes"),
  ]);
  let [primary, replica] = pair;
  const switchBy = async (node: RunningServer, ...command: string[]) => {
    assert.equal(await ask(node, ...command), "+OK", group.output);
    await untilReply(replica, /^master/, "ROLE");
    [primary, replica] = [replica, primary];
    await untilReply(replica, /^slave,.*,connected,/, "ROLE");
  };

  await test.step("has Redis's errors and permissions", async () => {
    await ask(replica, "ACL", "SETUSER", "app", "on", "nopass", "+@all", "-@admin");
    for (
      const [node, command, error] of [
        [primary, "CLUSTER FAILOVER", /^-ERR You should send CLUSTER FAILOVER to a replica$/],
        [replica, "CLUSTER FAILOVER SOON", /^-ERR syntax error$/],
        [replica, "CLUSTER FAILOVER FORCE TAKEOVER", /^-ERR unknown subcommand or wrong number/],
        [replica, "SENTINEL FAILOVER other", /^-ERR No such master with that name$/],
        [replica, "SENTINEL FAILOVER main SOON", /^-ERR syntax error$/],
        [replica, "SENTINEL FAILOVER main-2", /^-NOGOODSLAVE No suitable replica to promote$/],
      ] as const
    ) await untilReply(node, error, ...command.split(" "));
    using client = await connect(replica.port, { timeoutMs: WAIT_MS });
    const commands = [["CLUSTER", "FAILOVER"], ["SENTINEL", "FAILOVER", "main"]];
    const queued = await client.pipeline([["MULTI"], ...commands, ["EXEC"]]);
    assert.match(`${plain(queued.at(-1)!)}`, /not allowed inside a tr.*not allowed inside a tr/);
    await client.command("AUTH", "app", "any");
    for (const reply of await client.pipeline(commands)) {
      assert.match(`${plain(reply)}`, /^-NOPERM/);
    }
  });

  await test.step("loses no write at any level, however it is requested", async () => {
    const stops = ["ONE", "QUORUM", "ALL", "STRONG"].map((level) => count(pair, level, level));
    stops.push(count([other], "proxied", "QUORUM"));
    await switchBy(replica, "CLUSTER", "FAILOVER");
    await switchBy(primary, "SENTINEL", "FAILOVER", "main");
    await switchBy(other, "SENTINEL", "FAILOVER", "main-1", "COORDINATED");
    await switchBy(replica, "CLUSTER", "FAILOVER", "FORCE");
    await switchBy(replica, "CLUSTER", "FAILOVER", "TAKEOVER");
    for (const stop of stops) await stop();
    assert.doesNotMatch(group.output, /clock was .* ahead/);
  });

  await test.step("disconnects blocked and paused clients without running their commands", async () => {
    const open = () => connect(primary.port, { timeoutMs: WAIT_MS });
    using blocked = await open(), paused = await open();
    const popped = blocked.command("BLPOP", "list", "0").catch(() => "closed");
    await untilReply(primary, /blocked_clients:1/, "INFO", "clients");
    await ask(primary, "CLIENT", "PAUSE", "600000", "WRITE");
    const written = paused.command("SET", "paused", "1").catch(() => "closed");
    await untilReply(primary, /blocked_clients:2/, "INFO", "clients");
    await switchBy(replica, "CLUSTER", "FAILOVER");
    assert.deepEqual([await popped, await written], ["closed", "closed"]);
    await ask(replica, "CLIENT", "UNPAUSE");
    assert.equal(await ask(primary, "RPUSH", "list", "a"), 1);
    assert.deepEqual(
      [await ask(primary, "LLEN", "list"), await ask(primary, "GET", "paused")],
      [1, null],
    );
  });

  await test.step("lets a slot migration finish", async () => {
    using client = await connect(primary.port, { timeoutMs: WAIT_MS });
    await client.pipeline([
      ["FLUSHALL"],
      ...Array.from({ length: 2000 }, (_, i) => ["SET", `${i}`, "v"]),
    ]);
    assert.equal(await ask(primary, "CLUSTER", "GIVE", "2", "0-8191"), "+OK");
    await switchBy(replica, "CLUSTER", "FAILOVER");
    await until("the slots have moved", async () => {
      const { stdout } = await runHere("cluster", "status", "--port", `${primary.port}`);
      return /group 2: 8192 slots/.test(stdout) && !/migrating/.test(stdout);
    });
    await until(
      "each key exists once",
      async () =>
        Number(await ask(primary, "DBSIZE")) + Number(await ask(other, "DBSIZE")) === 2000,
    );
  });
});
