// suite: long
// Changes of users reach every node of every shard group, or their reply names the groups left out.
import assert from "node:assert/strict";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { needs } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { ask, groupsOf, NodeGroup, untilReply } from "../../support/servers/node_group.ts";
import type { RunningServer } from "../../support/servers/server.ts";

function askEach(nodes: readonly RunningServer[], ...command: string[]): Promise<unknown[]> {
  return Promise.all(nodes.map((node) => ask(node, ...command)));
}

async function assertLogin(
  nodes: readonly RunningServer[],
  login: readonly string[],
  expected: RegExp,
): Promise<void> {
  for (const reply of await askEach(nodes, "AUTH", ...login)) assert.match(`${reply}`, expected);
}

Deno.test(
  "a group without slots copies the changes it has missed",
  needs("nats-server"),
  async () => {
    await using cluster = await NodeGroup.start();
    const owner = await cluster.add();
    await cluster.primary();
    const addOther = (): Promise<RunningServer> => cluster.add("--cluster-group", "2");
    const stopped = await addOther();
    await cluster.primary([stopped]);
    await until("both groups are known", async () => (await groupsOf(owner)).length === 2);
    for (const name of ["revoked", "app"]) {
      assert.equal(await ask(owner, "ACL", "SETUSER", name, "on", ">old", "~*", "+@all"), "+OK");
    }
    await cluster.kill(stopped);
    await untilReply(owner, /fail(?!\?)/, "CLUSTER", "NODES");
    assert.equal(await ask(owner, "ACL", "DELUSER", "revoked"), 1);
    assert.equal(await ask(owner, "ACL", "SETUSER", "app", "resetpass", ">new"), "+OK");

    // The first starts as a replica and takes over, and the second joins it.
    for (let i = 0; i < 2; i++) {
      const node = await addOther();
      await assertLogin([node], ["revoked", "old"], /^-WRONGPASS/);
      await assertLogin([node], ["app", "old"], /^-WRONGPASS/);
      await assertLogin([node], ["app", "new"], /^\+OK/);
    }
  },
);

Deno.test("a change of users covers the whole cluster", needs("nats-server"), async (test) => {
  await using cluster = await NodeGroup.start();
  const aclFile = `${cluster.nats.directory}/users.acl`;
  Deno.writeTextFileSync(aclFile, "user local on >secret +@all\n");
  const primary = await cluster.add();
  await cluster.primary();
  // The second group has no slots.
  const [replica, other] = await Promise.all([
    cluster.add("--aclfile", aclFile),
    cluster.add("--cluster-group", "2"),
  ]);
  const { nodes } = cluster;
  await cluster.primary([other]);
  for (const node of nodes) {
    await until("both groups are known", async () => (await groupsOf(node)).length === 2);
  }
  await untilReply(primary, /connected_slaves:1/, "INFO", "replication");

  await test.step("any node accepts it", async () => {
    for (const node of nodes) {
      assert.equal(await ask(node, "ACL", "SETUSER", "app", "on", ">old", "+@all"), "+OK");
      await assertLogin(nodes, ["app", "old"], /^\+OK/);
      assert.equal(await ask(node, "ACL", "DELUSER", "app"), 1);
      await assertLogin(nodes, ["app", "old"], /^-WRONGPASS/);
    }
    assert.match(`${await ask(replica, "ACL", "SETUSER", "app", "bad")}`, /^-ERR Error in ACL/);
  });

  await test.step("all nodes may get the same command", async () => {
    await ask(primary, "ACL", "SETUSER", "app", "on", ">old", ">new", "+@all");
    const change = ["ACL", "SETUSER", "app", "<old", "(~a +get)"];
    assert.deepEqual(await askEach(nodes, ...change), ["+OK", "+OK", "+OK"]);
    await assertLogin(nodes, ["app", "old"], /^-WRONGPASS/);
    for (const list of await askEach(nodes, "ACL", "LIST")) {
      assert.equal(`${list}`.match(/~a/g)!.length, 1);
    }
    assert.match(`${await ask(replica, "ACL", "SETUSER", "app", "<typo")}`, /does not exist/);
  });

  await test.step("a user who deletes itself gets the reply", async () => {
    for (const login of [["local", "secret"], ["app", "new"]]) {
      using client = await connect(replica.port);
      await client.command("AUTH", ...login);
      assert.equal(plain(await client.command("ACL", "DELUSER", login[0])), 1);
      await assert.rejects(() => client.command("PING"));
      await assertLogin(nodes, login, /^-WRONGPASS/);
    }
  });

  await test.step("a transaction keeps its order, and refuses CONFIG SET requirepass", async () => {
    using client = await connect(replica.port);
    const replies = await client.pipeline([
      ["MULTI"],
      ["ACL", "SETUSER", "app", "on", ">first"],
      ["ACL", "DELUSER", "app"],
      ["ACL", "SETUSER", "app", "on", ">second"],
      ["CONFIG", "SET", "requirepass", "secret"],
      ["EXEC"],
    ]);
    assert.match(`${plain(replies.at(-1)!)}`, /^\+OK,1,\+OK,-ERR no user was changed/);
    await assertLogin(nodes, ["app", "first"], /^-WRONGPASS/);
    await assertLogin(nodes, ["app", "second"], /^\+OK/);
  });

  await test.step("ACL LOAD spreads the file of the node that gets it", async () => {
    Deno.writeTextFileSync(aclFile, "user reader on >secret ~a +get (~b &c +set)\n");
    assert.equal(await ask(replica, "ACL", "LOAD"), "+OK");
    const lists = await askEach(nodes, "ACL", "LIST");
    assert.equal(new Set(lists.map(String)).size, 1);
    assert.deepEqual(await ask(other, "ACL", "USERS"), ["default", "reader"]);
  });

  await test.step("CONFIG SET requirepass closes and opens every node", async () => {
    using client = await connect(replica.port);
    await client.command("CONFIG", "SET", "requirepass", "secret");
    for (const reply of await askEach(nodes, "DBSIZE")) assert.match(`${reply}`, /^-NOAUTH/);
    await client.command("CONFIG", "SET", "requirepass", "");
    assert.deepEqual(await askEach(nodes, "DBSIZE"), [0, 0, 0]);
  });

  await test.step("it survives a failover right after its reply", async () => {
    assert.equal(await ask(other, "ACL", "DELUSER", "reader"), 1);
    await cluster.kill(primary);
    await cluster.primary([replica]);
    await assertLogin(nodes, ["reader", "secret"], /^-WRONGPASS/);
  });

  await test.step("the reply names a group that is down", async () => {
    await cluster.kill(replica);
    const reply = await ask(other, "ACL", "SETUSER", "app", "off");
    assert.match(`${reply}`, /^-ERR .* not have reached shard group 1 \([^)]+\): repeat/);
  });
});
