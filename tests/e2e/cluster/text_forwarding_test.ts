// suite: long
// The default of `--cluster-forward`: every node serves the text protocol as one server does.
import assert from "node:assert/strict";
import { textExchange } from "../../support/clients/text_exchange.ts";
import { needs, needsAll, needsUnix } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { ask, groupsOf, NodeGroup } from "../../support/servers/node_group.ts";
import {
  extractCommit,
  needsCommit,
  PREVIOUS_COMMIT,
} from "../../support/servers/released_source.ts";
import { type RunningServer, startServer } from "../../support/servers/server.ts";

/** The slot of `{b}`, which group 2 gets. The keys with `{a}` stay in group 1. */
const SLOT = "3300";
const COMMANDS: readonly string[] = [
  "SET # two words",
  "GET #",
  "PUT #2 v",
  "SET #3 v TTL 500",
  "PERSIST #3",
  "MSET {a}m 1 {b}m 2",
  "MSET {a}m 1 {b}m",
  "MGET {a}m #none {b}m",
  "EXISTS {a}m {b}m #none",
  "DEL {a}m {b}m",
  "DEL #2",
  "UNLINK #3 #none",
  "GET #2",
  "INCR #",
  "LPUSH # x",
  "LPOP #none 2",
  "LRANGE #none 0 -1",
  "HSET #h f v",
  "HGETALL #h",
  "ZADD #z 0.1 a inf b",
  "ZRANGE #z 0 -1 WITHSCORES",
  "GEOADD #g 13.361389 38.115556 a",
  "GEOPOS #g a none",
  "INCREX #f BYFLOAT 1234567890.12345678",
  'JSON.SET #j $ {"n":1}',
  "JSON.NUMINCRBY #j $.n 2",
  "JSON.TYPE #j $.n",
  "EVAL return{KEYS[1],true,false,7} 1 #",
  "SELECT 1",
  "GET #",
  "SELECT 0",
  "DELPREFIX #",
  "GET #",
  "NONSENSE #",
];
const SCRIPT: readonly string[] = ["{a}", "{b}"].flatMap((tag) =>
  COMMANDS.map((line) => line.replaceAll("#", tag))
);

async function giveSlot(cluster: NodeGroup, first: RunningServer): Promise<void> {
  await until("a slot moves", async () => await ask(first, "CLUSTER", "GIVE", "2", SLOT) === "+OK");
  for (const node of cluster.nodes) {
    await until("it is known", async () => (await groupsOf(node)).includes(`2: ${SLOT}`));
  }
}

async function assertAsOneServer(nodes: readonly RunningServer[]): Promise<void> {
  await using alone = await startServer();
  const expected = await textExchange(alone.port, SCRIPT);
  assert.equal(expected.length, SCRIPT.length);
  for (const { port } of nodes) {
    for (const level of ["ONE", "QUORUM", "ALL", "STRONG"]) {
      const replies = await textExchange(port, [`CLIENT CONSISTENCY ${level}`, ...SCRIPT]);
      assert.deepEqual(replies, ["OK", ...expected], level);
    }
  }
}

Deno.test(
  "primaries and replicas serve the text protocol, and redirect other clients",
  needsAll(needs("nats-server"), needsUnix("SIGSTOP")),
  async () => {
    await using cluster = await NodeGroup.start();
    const [first, replica] = await cluster.addPair("--workers", "2");
    await assertAsOneServer([replica]);
    assert.match(`${await ask(replica, "SET", "k", "v")}`, /^-MOVED /);
    const second = await cluster.primary([await cluster.add("--cluster-group", "2")]);
    await giveSlot(cluster, first);
    await assertAsOneServer([first, replica, second]);

    assert.match(`${await ask(first, "GET", "{b}")}`, /^-MOVED /);
    assert.match(`${await ask(first, "MGET", "{a}", "{b}")}`, /^-CROSSSLOT /);
    const response = await fetch(`http://127.0.0.1:${first.httpPort}/v1/keys/%7Bb%7D`, {
      redirect: "manual",
    });
    await response.body?.cancel();
    assert.equal(response.status, 307);

    Deno.kill(second.pid, "SIGSTOP");
    const unknown = "ERROR: the proxied command timed out, so its outcome is unknown";
    const writes = ["SET {a} 1", "SET {b} 1", "SET {b} 2", "SET {a} 2"];
    assert.deepEqual(await textExchange(first.port, writes), ["OK", unknown, unknown]);
    assert.equal(await ask(first, "GET", "{a}"), "1");
  },
);

Deno.test(
  "upgraded nodes and those of the previous release answer each other's text commands",
  needsAll(needs("nats-server"), needsCommit(PREVIOUS_COMMIT)),
  async () => {
    await using cluster = await NodeGroup.start();
    cluster.mainPath = extractCommit(PREVIOUS_COMMIT, cluster.nats.directory);
    const old = await cluster.primary([await cluster.add()]);
    cluster.mainPath = null;
    await cluster.primary([await cluster.add("--cluster-group", "2")]);
    const upgraded = await cluster.add();
    await giveSlot(cluster, old);
    await assertAsOneServer([upgraded, old]);
    const waits = ["SET {a} 1", "WAIT 1 0", "SET {b} 1", "WAIT 1 50"];
    assert.deepEqual(await textExchange(upgraded.port, waits), ["OK", "1", "OK", "0"]);
  },
);
