// suite: long
// The tools on a real cluster of several groups: export, import, backup, restore and resharding.
import assert from "node:assert/strict";
import { VERSION } from "../../../src/version.ts";
import { until } from "../../support/polling.ts";
import { wholeState } from "../../support/servers/data_directory.ts";
import { needs } from "../../support/needs.ts";
import { ask, fill, groupsOf, NodeGroup, untilReply } from "../../support/servers/node_group.ts";
import { startRedisCluster } from "../../support/servers/redis_cluster.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { type RunningServer, startServer } from "../../support/servers/server.ts";
import { runHere } from "../../support/servers/tool_run.ts";

const KEYS = 1000;
const LIBRARY = "#!lua name=lib\nredis.register_function('one', function() return 1 end)";

async function tool({ port }: Pick<RunningServer, "port">, ...args: string[]): Promise<string> {
  const { code, stdout, error } = await runHere(...args, "--port", `${port}`);
  assert.equal(code, 0, `${args.join(" ")}: ${error}\n${stdout}`);
  return stdout;
}

async function total(nodes: readonly Pick<RunningServer, "port">[]): Promise<number> {
  const sizes = await Promise.all(nodes.map((node) => ask(node, "DBSIZE")));
  assert.ok(sizes.every((size) => size !== 0), `${sizes}`);
  return sizes.reduce((sum: number, size) => sum + Number(size), 0);
}

/** Everything that an RDB file of Redis 7.0 cannot hold, in several slots. */
async function writeAllKinds(node: RunningServer): Promise<void> {
  using client = await connect(node.port);
  const commands = [["FT.CREATE", "index", "PREFIX", "1", "hash:", "SCHEMA", "tag", "TAG"]];
  for (let i = 0; i < 20; i++) {
    commands.push(
      ["HSET", `hash:${i}`, "tag", "red", "brief", "1"],
      ["HEXPIRE", `hash:${i}`, "1000", "FIELDS", "1", "brief"],
      ["JSON.SET", `json:${i}`, "$", `{"a":[${i}]}`],
      ["XADD", `stream:${i}`, "*", "a", "b"],
      ["XGROUP", "CREATE", `stream:${i}`, "readers", "0"],
      ["SET", `text:${i}`, "x".repeat(i * 40_000), "EX", "1000"],
    );
  }
  commands.push(["ACL", "SETUSER", "app", "on", ">secret"], ["SCRIPT", "LOAD", "return 2"]);
  for (const reply of await client.pipeline(commands)) assert.doesNotMatch(`${plain(reply)}`, /^-/);
}

/** Increments two counters together until `stop` is set. */
async function writePairs(node: RunningServer, tag: string, state: { stop: boolean }) {
  using client = await connect(node.port);
  const [left, right] = ["left", "right"].map((key) => ["INCR", `{${tag}}${key}`]);
  while (!state.stop) await client.pipeline([["MULTI"], left, right, ["EXEC"]]);
}

Deno.test("the tools cover a whole cluster", needs("nats-server", "redis-server"), async (test) => {
  await using group = await NodeGroup.start();
  const folder = group.nats.directory, file = `${folder}/all.rdb`;
  const nodes = await Promise.all(["1", "2"].map((number) => group.add("--cluster-group", number)));
  const [first, second] = nodes;
  await group.primary([first]);
  assert.equal(await fill(first, "key", KEYS), "+OK");
  assert.equal(await ask(first, "FUNCTION", "LOAD", LIBRARY), "lib");
  await tool(first, "cluster", "add-group", "2");
  const flush = () => Promise.all(nodes.map((node) => ask(node, "FLUSHALL")));

  await test.step("export and import, from and to a cluster of mayfly or of Redis", async () => {
    assert.match(await tool(second, "export", file), /1000 keys\n {2}1 function library/);
    await flush();
    await tool(second, "import", file);
    assert.equal(await total(nodes), KEYS);
    await using redis = await startRedisCluster(2);
    await tool(redis.nodes[0], "import", `redis://127.0.0.1:${first.port}`);
    assert.equal(await total(redis.nodes), KEYS);
    for (const node of redis.nodes) assert.equal(await ask(node, "FCALL", "one", "0"), 1);
    await flush();
    await tool(first, "import", `redis://127.0.0.1:${redis.nodes[1].port}`);
    assert.equal(await total(nodes), KEYS);
    assert.match(
      await tool(first, "import", `redis://127.0.0.1:${redis.nodes[1].port}`, "--verify"),
      /1000 keys equal/,
    );
    const [source, target] = redis.nodes;
    await ask(
      source,
      "CLUSTER",
      "SETSLOT",
      "0",
      "MIGRATING",
      `${await ask(target, "CLUSTER", "MYID")}`,
    );
    assert.match(
      (await runHere("export", file, "--port", `${target.port}`)).error,
      /is migrating slots/,
    );
  });

  await test.step("cancel withdraws a migration that cannot finish", async () => {
    const [, owned] = (await ask(first, "CLUSTER", "SLOTSTATES") as string[][])[0];
    assert.equal(await ask(first, "CLUSTER", "GIVE", "9", owned.split(" ")[0]), "+OK");
    const status = await tool(second, "cluster", "status");
    assert.match(status, /migrating \d+ slots? to group 9/);
    assert.ok(status.includes(`:${first.port}  primary  version ${VERSION}\n`), status);
    assert.doesNotMatch(await tool(second, "cluster", "cancel"), /to group 9/);
  });

  await test.step("remove-group leaves a group that takes no slots until it is added again", async () => {
    await tool(first, "cluster", "remove-group", "2");
    assert.equal(await ask(first, "CLUSTER", "GIVE", "2", "0-99"), "+OK");
    await until("the offer is withdrawn", async () => {
      return !/migrating/.test(await tool(first, "cluster", "status"));
    });
    assert.deepEqual([await ask(first, "DBSIZE"), await ask(second, "DBSIZE")], [KEYS, 0]);
    await writeAllKinds(first);
    await tool(first, "cluster", "add-group", "2");
  });

  await test.step("a backup under writes restores every group as it was at one time", async () => {
    const tag = /^-MOVED/.test(`${await ask(first, "GET", "{a}")}`)
      ? [second, "a"] as const
      : [first, "a"] as const;
    const states = await Promise.all(nodes.map(({ port }) => wholeState(port))),
      writing = { stop: false };
    const writer = writePairs(...tag, writing);
    await untilReply(tag[0], /^\d+$/, "GET", "{a}left");
    await tool(second, "cluster", "backup", `${folder}/backup`);
    writing.stop = true;
    await writer;
    assert.match(
      (await runHere("cluster", "backup", folder, "--port", `${first.port}`)).error,
      /not empty/,
    );
    const restored = await Promise.all(
      ["1", "2"].map((number) =>
        group.add(
          "--cluster-name",
          "copy",
          "--cluster-group",
          number,
          "--data-dir",
          `${folder}/backup/group-${number}`,
        )
      ),
    );
    const owner = restored[nodes.indexOf(tag[0])];
    for (const node of restored) await group.primary([node]);
    const [left, right] = await ask(owner, "MGET", "{a}left", "{a}right") as string[];
    assert.ok(Number(left) > 0 && left === right, `${left} and ${right}`);
    await ask(owner, "DEL", "{a}left", "{a}right");
    for (const [i, node] of restored.entries()) {
      assert.deepEqual(await wholeState(node.port), states[i]);
      assert.deepEqual(await ask(node, "ACL", "USERS"), ["app", "default"]);
      assert.match(`${await ask(node, "FT._LIST")}`, /index/);
      assert.equal(await ask(node, "FCALL", "one", "0"), 1);
      assert.match(`${await ask(node, "INFO", "memory")}`, /number_of_cached_scripts:1/);
    }
    const slots = `${await groupsOf(first)}`;
    await until(
      "the slots are the same",
      async () => `${await groupsOf(owner)}` === slots,
    );
    await group.kill(restored[1]);
    await using alone = await startServer({
      flags: ["--persistence", "on", "--data-dir", `${folder}/backup/group-2`],
    });
    await untilReply(alone, /^[1-9]\d*,hash:/, "FT.SEARCH", "index", "@tag:{red}", "NOCONTENT");
  });
});
