// A real cluster that grows from one server to two shard groups. Each step continues from the
// previous one, because starting nodes takes most of the time.
import assert from "node:assert/strict";
import { Cluster } from "ioredis";
import {
  NodeClusterClient,
  PythonClusterClient,
  useRedisPrograms,
} from "../../support/clients/cluster_clients.ts";
import {
  holdsAll,
  writeAll,
  writePairs,
  writeUntilEnd,
} from "../../support/clients/cluster_writers.ts";
import { needs, needsPythonModule } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { assertOvertakesHeartbeats } from "../../support/servers/heartbeat_order.ts";
import { ask, groupsOf, NodeGroup, untilReply, WAIT_MS } from "../../support/servers/node_group.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { type RunningServer, startServer } from "../../support/servers/server.ts";

const NEEDS = [needs("nats-server", "redis-cli", "redis-benchmark"), needsPythonModule("redis")];
const ROUNDS = 20;
const PAIRS_SEEN = 8;
const KEYS = 500;
/** Keys with this tag stay in the first group. */
const TAG = "{stays}";

/** A new group, whose first node begins with what a server by itself has left. */
async function beginGroup(group: NodeGroup, directory: string) {
  const alone = await startServer({ flags: ["--persistence", "on", "--data-dir", directory] });
  assert.equal(await ask(alone, "SET", "text", "kept"), "+OK");
  assert.equal(await ask(alone, "HSET", "hash", "a", "1", "b", "2"), 2);
  await alone.stop();
  const first = await group.add("--data-dir", directory);
  assert.equal(first, await group.primary());
  const [second, other] = await Promise.all([
    group.add(),
    group.add("--cluster-group", "2", "--cluster-forward", "yes"),
  ]);
  for (const node of [first, second]) {
    assert.equal(await ask(node, "GET", "text"), "kept");
    assert.equal(await ask(node, "HLEN", "hash"), 2);
  }
  return { first, second, other };
}

/** A reply at ALL means that the replica shows the change, too. */
async function writeAtAll(
  group: NodeGroup,
  first: RunningServer,
  second: RunningServer,
): Promise<void> {
  const writer = await connect(first.port), reader = await connect(second.port);
  assert.equal(plain(await writer.command("CLIENT", "CONSISTENCY", "ALL")), "+OK");
  let count = 0;
  const writeAndRead = async (): Promise<void> => {
    assert.equal(plain(await writer.command("SET", "text", String(++count))), "+OK");
    assert.equal(plain(await reader.command("GET", "text")), String(count));
  };
  await assertOvertakesHeartbeats(group, writeAndRead);
  while (count < ROUNDS) await writeAndRead();
  writer.close();
  reader.close();
}

/** Reads two keys until they have changed some times, and never half of a change. */
async function readPairs(node: RunningServer): Promise<void> {
  const client = await connect(node.port), seen = new Set<unknown>();
  const endMs = performance.now() + WAIT_MS;
  while (seen.size < PAIRS_SEEN) {
    const pair = plain(await client.command("MGET", `${TAG}left`, `${TAG}right`));
    const [left, right] = pair as unknown[];
    assert.equal(left, right, "a replica shows half of a change");
    assert.ok(performance.now() < endMs, "the replica does not follow");
    seen.add(left);
  }
  client.close();
}

Deno.test({
  name: "a server grows into a cluster of two groups, and its acknowledged writes survive kills",
  ...NEEDS.find(({ ignore }) => ignore) ?? NEEDS[0]!,
  async fn(test) {
    const directory = await Deno.makeTempDir({ prefix: "mayfly-alone-" });
    await using group = await NodeGroup.start();
    const { first, second, other } = await beginGroup(group, directory);
    // A client of Redis Cluster knows one node, and finds the others.
    const client = new Cluster([{ host: "127.0.0.1", port: second.port }], {
      clusterRetryStrategy: () => 100,
      retryDelayOnClusterDown: 100,
      retryDelayOnFailover: 100,
      maxRedirections: 200,
      redisOptions: { maxRetriesPerRequest: 200 },
    });
    const errors: Error[] = [], large = "x".repeat(1_500_000);
    client.on("error", (error) => errors.push(error));
    // Its first CLUSTER SLOTS has 1 s, and must not queue behind the loading of a node's HTTP code.
    await client.ping();
    const untilMoved = (slots: string) =>
      until(
        () => `group 2 has ${slots}\n${group.output}`,
        async () => (await groupsOf(other)).includes(`2: ${slots}`),
      );

    await test.step("a replica names its primary, and has the writes acknowledged at ALL", async () => {
      await untilReply(second, /^-MOVED /, "SET", "a", "b");
      const url = `http://127.0.0.1:${second.httpPort}/v1/keys/over-http`;
      assert.equal((await fetch(url, { method: "PUT", body: "hello" })).status, 201);
      await until("the replica names its primary", async () => {
        const info = String(await ask(second, "INFO", "replication"));
        return info.includes(`master_port:${first.port}\r`);
      });
      await writeAtAll(group, first, second);
      const slot = String(await ask(first, "CLUSTER", "KEYSLOT", "hash"));
      assert.equal(await ask(first, "CLUSTER", "COUNTKEYSINSLOT", slot), 1);
      assert.deepEqual(await ask(first, "CLUSTER", "GETKEYSINSLOT", slot, "9"), ["hash"]);
      assert.equal(await ask(first, "WAIT", "1", "10000"), 1);
      const metrics = await until("the metrics count both nodes", async () => {
        const text = await (await fetch(`http://127.0.0.1:${first.httpPort}/metrics`)).text();
        return /^mayfly_cluster_nodes\{state="alive"\} 2$/m.test(text) ? text : undefined;
      });
      assert.match(metrics, /^mayfly_cluster_primary 1$/m);
    });

    // The first one moves.
    const keys = ["{18}others", `${TAG}others`];
    await using python = new PythonClusterClient(second.port);
    await using node = new NodeClusterClient(second.port);
    const useOthers = async (value: string) => {
      for (const key of keys) for (const client of [python, node]) await client.use(key, value);
    };
    await useOthers("1");

    const stop = writeAll(client, KEYS);
    await test.step("slots move without disturbing clients that write", async () => {
      await until(
        "the groups know each other",
        async () => (await groupsOf(first)).length === 2,
      );
      const waiting = await connect(first.port, { timeoutMs: WAIT_MS }), list = "{18}list";
      const sent = waiting.command("BLPOP", list, "0");
      assert.equal(await ask(first, "CLUSTER", "GIVE", "2", "0-1023"), "+OK");
      await untilMoved("0-1023");
      const slot = await ask(first, "CLUSTER", "KEYSLOT", list);
      assert.equal(plain(await sent), `-MOVED ${slot} 127.0.0.1:${other.port}`);
      waiting.close();
      assert.deepEqual(errors, []);
    });

    await test.step("scripts and stream reads follow a slot that has moved", async () => {
      const key = "{18}counter", moved = /^-MOVED \d+ /, increment = "return redis.call('incr', ";
      assert.match(String(await ask(first, "EVAL", `${increment}KEYS[1])`, "1", key)), moved);
      assert.match(String(await ask(first, "EVAL", `${increment}'${key}')`, "0")), /non local key/);
      assert.match(String(await ask(first, "XREAD", "STREAMS", key, "0")), moved);
      assert.equal(await client.eval(`${increment}KEYS[1])`, 1, key), 1);
      assert.equal(await ask(other, "GETDEL", key), "1");
      await ask(first, "RPUSH", `${TAG}ids`, "1");
      assert.match(String(await ask(first, "SORT", `${TAG}ids`, "GET", "{18}*")), /^-ERR GET /);
      assert.deepEqual(await ask(first, "SORT", `${TAG}ids`, "GET", `${TAG}none*`), [null]);
      await ask(first, "DEL", `${TAG}ids`);
    });

    await test.step("third-party clients find keys that have moved", async () => {
      await useOthers("2");
      await useRedisPrograms(first.port, keys);
    });

    await test.step("clients without cluster support are redirected or proxied", async () => {
      // The last of these slots, which move first.
      const moved = "{18}there", text = { method: "PUT", body: "hello" };
      assert.ok(Number(await ask(first, "CLUSTER", "KEYSLOT", moved)) < 1024);
      const url = (node: RunningServer, key: string) =>
        `http://127.0.0.1:${node.httpPort}/v1/keys/${encodeURIComponent(key)}`;
      const sent = await fetch(url(first, moved), { ...text, redirect: "manual" });
      await sent.body?.cancel();
      assert.equal(sent.status, 307);
      assert.equal(sent.headers.get("location"), url(other, moved));
      assert.equal((await fetch(url(first, moved), text)).status, 201);
      assert.equal(await (await fetch(url(first, moved))).text(), "hello");
      assert.equal(await ask(other, "SET", `${TAG}here`, "hello"), "+OK");
      assert.equal(await ask(first, "GET", `${TAG}here`), "hello");
      assert.equal(await ask(other, "SET", `${TAG}large`, large), "+OK");
      assert.equal(await ask(other, "GET", `${TAG}large`), large);
      const body = JSON.stringify({ keys: [moved, `${TAG}here`, "none"] });
      const headers = { "content-type": "application/json" };
      const values = await fetch(`http://127.0.0.1:${other.httpPort}/v1/mget`, {
        method: "POST",
        headers,
        body,
      });
      assert.deepEqual(await values.json(), { values: ["hello", "hello", null] });
      const listener = await connect(other.port);
      await listener.command("SUBSCRIBE", "news");
      assert.equal(await ask(second, "PUBLISH", "news", "hello"), 0);
      assert.deepEqual(plain(await listener.reply()), ["message", "news", "hello"]);
      listener.close();
      assert.equal(await ask(other, "DEL", moved, `${TAG}here`), 2);
    });

    let counts: number[] = [];
    await test.step("a primary is killed under load while it migrates slots", async () => {
      // Longer than any record of the log, and partly in a snapshot: so new nodes need both.
      assert.equal(await ask(first, "SET", `${TAG}large`, large), "+OK");
      assert.equal(await ask(first, "SAVE"), "+OK");
      assert.equal(await ask(first, "HSET", `${TAG}hash`, "field", "value"), 1);
      const writers = Array.from({ length: 8 }, (_, i) => writeUntilEnd(first, `${TAG}${i}`));
      const pairs = writePairs(first, TAG);
      await readPairs(second);
      assert.equal(await ask(first, "CLUSTER", "GIVE", "2", "1024-3000"), "+OK");
      await group.kill(first);
      await pairs;
      counts = await Promise.all(writers);
      assert.ok(counts.every((count) => count > 0), `writers were answered: ${counts}`);
      await group.primary([second]);
      await untilMoved("0-3000");
    });

    await test.step("all acknowledged writes exist, also on new nodes", async () => {
      const written = await stop();
      const third = await group.add();
      for (const [key, value] of written) assert.equal(await client.get(key), value, key);
      client.disconnect();
      for (const node of [second, third]) {
        for (const [i, count] of counts.entries()) await holdsAll(node, `${TAG}${i}`, count);
        assert.equal(await ask(node, "GET", `${TAG}large`), large);
        assert.equal(await ask(node, "HGET", `${TAG}hash`, "field"), "value");
      }
      assert.equal(await ask(second, "SET", `${TAG}after`, "1"), "+OK");
      await until(
        "the new node follows",
        async () => await ask(third, "GET", `${TAG}after`) ?? undefined,
      );
      // In order: the other one may lead at once.
      await second.stop();
      group.nodes.splice(group.nodes.indexOf(second), 1);
      await group.primary([third]);
      assert.equal(await ask(third, "GET", `${TAG}after`), "1");
      // Its snapshot was made between the moves: the first of them it hears of from the other group's primary.
      await until(
        "the new node knows where all slots are",
        async () => (await groupsOf(third)).join() === "1: 3001-16383,2: 0-3000",
      );
      // The pattern leaves out the keys of redis-benchmark, whose number depends on its version.
      const { length } = await ask(other, "KEYS", "key:[0-9]*") as string[];
      assert.ok(length > 0 && length < KEYS, `${length} keys have moved`);
    });
    await Deno.remove(directory, { recursive: true });
  },
});
