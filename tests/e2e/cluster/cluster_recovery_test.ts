// suite: long
// Real nodes whose NATS server loses records, loses its store, rejects the login or goes away.
import assert from "node:assert/strict";
import { until } from "../../support/polling.ts";
import { openStreams } from "../../support/servers/nats_servers.ts";
import { needs, needsAll, needsUnix } from "../../support/needs.ts";
import {
  ask,
  concurrently,
  fill,
  groupsOf,
  NodeGroup,
  untilReply,
} from "../../support/servers/node_group.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { freePort, type RunningServer } from "../../support/servers/server.ts";
import { runHere } from "../../support/servers/tool_run.ts";

const LOG = "MAYFLY_main_1";

const recover = ({ port }: Pick<RunningServer, "port">) =>
  runHere("cluster", "recover", "--port", `${port}`);

/** Writes 100 keys and then 900, and deletes the record of the first of those from the log. */
async function fillWithGap(group: NodeGroup, primary: RunningServer): Promise<void> {
  await using streams = await openStreams(group.urls);
  assert.equal(await fill(primary, "early", 100), "+OK");
  const { last } = (await streams.log.inspect(0))!;
  assert.equal(await fill(primary, "late", 1), "+OK");
  assert.equal(await fill(primary, "late", 900), "+OK");
  assert.ok(await streams.manager.streams.deleteMessage(LOG, last + 1, false));
}

async function gapWithPrimary(): Promise<void> {
  await using group = await NodeGroup.start();
  const primary = await group.primary([await group.add()]);
  await fillWithGap(group, primary);
  assert.match((await recover(primary)).error, /not waiting for an operator/);
  const replica = await group.add();
  assert.equal(await ask(replica, "DBSIZE"), 1000);
  assert.match(replica.output().stderr, /record \d+ of the replication log is missing/);
}

async function gapWithoutPrimary(): Promise<void> {
  await using group = await NodeGroup.start();
  const primary = await group.primary([await group.add()]), port = freePort();
  await fillWithGap(group, primary);
  await group.kill(primary);
  const starting = group.add("--port", `${port}`);
  const node = { port, output: () => ({ stdout: "", stderr: "" }) } as RunningServer;
  await untilReply(node, /cluster_problem:record \d+ .*mayfly cluster recover/, "INFO");
  assert.match(String(await ask(node, "DBSIZE")), /^-LOADING/);
  assert.equal((await recover(node)).code, 0);
  await group.primary([await starting]);
  assert.equal(await ask(node, "DBSIZE"), 100);
  assert.equal(await ask(await group.add(), "DBSIZE"), 100, "a new node can load again");
}

async function lostStore(): Promise<void> {
  await using group = await NodeGroup.start();
  const [[first, replica], second] = await Promise.all([
    group.addPair(),
    group.add("--cluster-group", "2"),
  ]);
  await group.primary([second]);
  assert.equal(await fill(first, "key", 1000), "+OK");
  assert.equal(await ask(first, "CLUSTER", "GIVE", "2", "0-999"), "+OK");
  await untilReply(first, /^owned,1000-16383,0,1$/, "CLUSTER", "SLOTSTATES");
  const sizes = () => Promise.all([first, replica, second].map((node) => ask(node, "DBSIZE")));
  assert.equal(await ask(first, "WAIT", "1", "0"), 1);
  const before = await sizes();
  await group.nats.loseStore();
  await untilReply(second, /role:master[^]*cluster_epoch:2/, "INFO", "replication");
  await untilReply(first, /cluster_epoch:2/, "INFO", "replication");
  const fresh = await group.add();
  await until("all nodes serve again", async () => `${await sizes()}` === `${before}`);
  assert.equal(await ask(fresh, "DBSIZE"), before[0]);
  await until(
    "the slots have kept their owners",
    async () => `${await groupsOf(fresh)}` === "1: 1000-16383,2: 0-999",
  );
}

async function lostStoreAndPrimary(): Promise<void> {
  await using group = await NodeGroup.start();
  const [primary, replica] = await group.addPair();
  assert.equal(await fill(primary, "key", 1000), "+OK");
  assert.equal(await ask(primary, "WAIT", "1", "0"), 1);
  // Both at once, so that the replica cannot take over in between.
  await Promise.all([group.kill(primary), group.nats.loseStore()]);
  const starting = group.add();
  const waiting = new RegExp(`role:slave[^]*cluster_problem:.*127.0.0.1:${primary.port}: waiting`);
  await untilReply(replica, waiting, "INFO", "replication");
  assert.equal((await recover(replica)).code, 0);
  assert.equal(await ask(await starting, "DBSIZE"), 1000, "the empty node has waited");
  assert.equal(await group.primary(), replica);
}

async function rejectedLogin(): Promise<void> {
  const login = (password: string) => ({
    other: `authorization { user: a, password: ${password} }`,
  });
  await using group = await NodeGroup.start(login("right"));
  group.urls = group.urls.replace("//", "//a:right@");
  const node = await group.primary([await group.add()]);
  group.nats.configure(login("other"));
  await node.untilLogged(/NATS: cannot use the connection: .*Authorization/i);
  // The client library would give up after the second rejection.
  await new Promise((resolve) => setTimeout(resolve, 3000));
  group.nats.configure(login("right"));
  await untilReply(node, /^\+OK$/, "SET", "a", "1");
}

async function natsAway(): Promise<void> {
  await using group = await NodeGroup.start();
  const node = await group.primary([await group.add()]);
  assert.equal(await ask(node, "SET", "a", "1"), "+OK");
  using one = await connect(node.port);
  assert.equal(plain(await one.command("CLIENT", "CONSISTENCY", "ONE")), "+OK");
  await group.nats.kill();
  assert.equal(plain(await one.command("SET", "b", "at ONE")), "+OK");
  await assert.rejects(ask(node, "SET", "c", "1"), /closed|ended|reset/i);
  assert.match(String(await ask(node, "SET", "d", "1")), /^-CLUSTERDOWN .*NATS is unavailable/);
  assert.match(String(await ask(node, "GET", "a")), /^-CLUSTERDOWN /);
  assert.equal(plain(await one.command("GET", "a")), "1");
  assert.match(String(plain(await one.command("SET", "d", "1"))), /^-CLUSTERDOWN /);
  for (const path of ["readyz", "get?key=a"]) {
    const response = await fetch(`http://127.0.0.1:${node.httpPort}/${path}`);
    assert.equal(response.status, 503, `${path}: ${await response.text()}`);
  }
  await group.nats.launch();
  await untilReply(node, /^\+OK$/, "SET", "d", "1");
  assert.equal(await ask(await group.add(), "GET", "b"), "at ONE");
}

Deno.test(
  "a shard group survives faults of its NATS server",
  needsAll(needs("nats-server"), needsUnix("SIGHUP")),
  async (test) => {
    await concurrently(test, {
      "a new node gets past a gap in the log by a snapshot of the primary": gapWithPrimary,
      "without a primary, it waits before the gap until an operator decides": gapWithoutPrimary,
      "a lost store is rebuilt, with the slots of each group": lostStore,
      "without the last primary, that needs an operator": lostStoreAndPrimary,
      "a rejected login is retried": rejectedLogin,
      "while NATS is away, waits are bounded and reads at ONE continue": natsAway,
    });
  },
);
