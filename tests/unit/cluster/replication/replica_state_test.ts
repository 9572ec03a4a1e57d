// suite: long
// The nodes of a group hold the same data under random commands, expiry, eviction and a failover.
import assert from "node:assert/strict";
import fc from "../../../support/seeded_fast_check.ts";
import { commandSequences } from "../../../contract/random_commands.ts";
import { fill, holdTheSame, latin1, LocalClient } from "../../../support/engine/local_client.ts";
import { LocalCluster, type LocalNode } from "../../../support/engine/local_node.ts";
import { until } from "../../../support/polling.ts";
import { randomFrom } from "../../../support/store/store_access.ts";
import { SEED } from "../../../support/seed.ts";

const SEQUENCES = 40;
Deno.test({
  name: "replicas match their primary after expiry, eviction and a failover",
  // What waits on shared memory has no end of its own.
  sanitizeOps: false,
  sanitizeResources: false,
  async fn() {
    const seed = SEED;
    console.log(`seed ${seed}`);
    const flags = ["--maxmemory", "3mb", "--maxmemory-policy", "allkeys-lru"];
    await using cluster = new LocalCluster();
    const first = cluster.add(1, ...flags), second = cluster.add(1, ...flags);
    await until("one leads", () => first.node.member.role === "primary" && second.isReady);
    const sequences = fc.sample(commandSequences, { seed, numRuns: SEQUENCES });
    const run = async (node: LocalNode, from: number) => {
      const client = new LocalClient(node);
      for (const words of sequences.slice(from, from + SEQUENCES / 2).flat()) {
        await client.command(...words.map(latin1));
      }
      await client.command("DISCARD");
      await client.command("SELECT", "0");
      await fill(client, cluster.clock, randomFrom(seed + from));
    };
    await run(first, 0);
    await holdTheSame([first, second], `seed ${seed}, at first`);
    assert.match(first.run("info stats"), /evicted_keys:[1-9]/);
    // A client of the replica that waits gets what comes.
    const reads = second.path.lateReplies("xread block 5000 streams news $\r\n");
    first.run("xadd news 1-1 field value");
    assert.match(await reads, /news[^]*1-1[^]*value/);
    assert.match(second.run("info replication"), /cluster_loads:0\r/);
    // And one that keeps a copy is told when it is old.
    const { path } = second, pushed: string[] = [];
    path.session.push = (bytes) => void pushed.push(new TextDecoder().decode(bytes));
    path.engine.services.sessions.set(path.session.id, path.session);
    second.run("hello 3", "client tracking on", "get copied", "get other");
    first.run("set copied 1");
    await until("the copy is taken back", () => pushed.length > 0);
    assert.match(pushed.join(), /^>2\r\n\$10\r\ninvalidate\r\n\*1\r\n\$6\r\ncopied\r\n$/);
    second.run("client tracking off", "hello 2");
    assert.ok(await first.node.leave(1000));
    await until("the other one leads", () => second.node.member.role === "primary");
    await run(second, SEQUENCES / 2);
    const third = cluster.add(1, ...flags);
    await until("a new node is there", () => third.isReady);
    await holdTheSame([second, third], `seed ${seed}, after a change of primary`);
  },
});
