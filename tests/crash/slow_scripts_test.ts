// suite: long
// A slow script that has written ends with all of its writes or with none.
import assert from "node:assert/strict";
import { needs, needsAll, needsUnix } from "../support/needs.ts";
import { DataDirectory } from "../support/servers/data_directory.ts";
import { HeldScript } from "../support/servers/held_script.ts";
import { ask, NodeGroup, untilReply } from "../support/servers/node_group.ts";
import { type RunningServer, startServer } from "../support/servers/server.ts";

const NEEDS_NATS_AND_SIGNALS = needsAll(needs("nats-server"), needsUnix("SIGSTOP"));
const NONE = ["100", "0"];
const ALL = ["60", "40"];

const amountsOn = (server: RunningServer): Promise<unknown> => ask(server, "MGET", "from", "to");

/** Calls `end` during the script. Returns the amounts after a restart. */
async function amountsAfter(
  end: (server: RunningServer, script: HeldScript) => Promise<void>,
): Promise<unknown> {
  using directory = new DataDirectory();
  using script = new HeldScript();
  const flags = directory.flags("interval");
  await using server = await startServer({ workers: 2, flags, preloads: script.preloads });
  await script.start(server);
  await end(server, script);
  await using restarted = await startServer({ flags });
  return await amountsOn(restarted);
}

Deno.test("a script that has written runs for minutes, and is logged once", async () => {
  const amounts = await amountsAfter(async (server, script) => {
    script.release(200);
    assert.equal(await script.outcome, 40);
    await server.untilLogged(/WARNING .*a slow script has written.* [0-9a-f]{40} "\\n.*DECRBY/);
    await server.kill();
    assert.equal(server.output().stderr.match(/a slow script/g)!.length, 1);
  });
  assert.deepEqual(amounts, ALL);
});

Deno.test("after five minutes, the server exits with 70 and keeps none of its writes", async () => {
  const amounts = await amountsAfter(async (server, script) => {
    script.release(300);
    assert.equal(await server.exit(60_000), 70);
    assert.equal(await script.outcome, "closed");
    const { stderr } = server.output();
    assert.match(stderr, /ERROR .*without the writes of a script that has run for 300 s: .*DECRBY/);
    assert.doesNotMatch(stderr, /a secret/);
  });
  assert.deepEqual(amounts, NONE);
});

Deno.test(
  "SIGTERM stops the server without the script's writes",
  needsUnix("SIGTERM"),
  async () => {
    const amounts = await amountsAfter(async (server, script) => {
      assert.equal(await server.stop(), 0, server.output().stderr);
      assert.equal(await script.outcome, "closed");
    });
    assert.deepEqual(amounts, NONE);
  },
);

type Failover = (
  parts: { group: NodeGroup; primary: RunningServer; replica: RunningServer; script: HeldScript },
) => Promise<void>;

const FAILOVERS: Readonly<Record<string, Failover>> = {
  async "on request is refused, and all its writes are replicated"({ replica, script }) {
    assert.match(String(await ask(replica, "CLUSTER", "FAILOVER")), /a command is still running/);
    assert.deepEqual(await amountsOn(replica), NONE);
    script.release();
    assert.equal(await script.outcome, 40);
    await untilReply(replica, /^60,40$/, "MGET", "from", "to");
  },

  async "after a stall leaves its writes on neither node"({ group, primary, replica, script }) {
    Deno.kill(primary.pid, "SIGSTOP");
    try {
      await group.primary([replica]);
      await untilReply(replica, /OK/, "SET", "later", "1");
    } finally {
      Deno.kill(primary.pid, "SIGCONT");
    }
    script.release();
    assert.notEqual(await script.outcome, 40);
    for (const node of [replica, primary]) {
      await untilReply(node, /^100,0,1$/, "MGET", "from", "to", "later");
    }
  },

  async "by SIGTERM hands over without its writes"({ group, primary, replica, script }) {
    assert.equal(await primary.stop(), 0, primary.output().stderr);
    assert.equal(await script.outcome, "closed");
    await group.primary([replica]);
    await untilReply(replica, /^100,0$/, "MGET", "from", "to");
  },
};

for (const [name, failOver] of Object.entries(FAILOVERS)) {
  Deno.test(`during the script, a failover ${name}`, NEEDS_NATS_AND_SIGNALS, async () => {
    using script = new HeldScript();
    await using group = await NodeGroup.start();
    group.preloads = script.preloads;
    const [primary, replica] = await group.addPair("--maxmemory", "64mb");
    // With this much data, a stopping node saves which keys were used, if it can lock them.
    await ask(primary, "SETRANGE", "large", "20000000", "x");
    await script.start(primary);
    await untilReply(replica, /^100,0$/, "MGET", "from", "to");
    await failOver({ group, primary, replica, script });
  });
}
