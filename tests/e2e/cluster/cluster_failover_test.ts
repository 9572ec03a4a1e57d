// suite: long, alone
// What clients of one shard group see across a failover: redirects, Sentinel discovery, users and scripts.
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { Queue, Worker } from "bullmq";
import { Redis } from "ioredis";
import { LineClient, NodeClusterClient } from "../../support/clients/cluster_clients.ts";
import { needs, needsAll, needsPythonModule, pythonWith } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { openStreams } from "../../support/servers/nats_servers.ts";
import { ask, NodeGroup, untilReply } from "../../support/servers/node_group.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import type { RunningServer } from "../../support/servers/server.ts";

const script = (name: string) => fileURLToPath(new URL(`../clients/${name}`, import.meta.url));
/** Longer than a record of the replication log. */
const LONG_SCRIPT = `return 1 --${"x".repeat(700_000)}`;

async function changeCatalog(primary: RunningServer): Promise<string[]> {
  assert.equal(
    await ask(primary, "ACL", "SETUSER", "app", "on", ">secret", "~app:*", "+@all"),
    "+OK",
  );
  assert.equal(await ask(primary, "ACL", "DELUSER", "former"), 1);
  const flushed = await ask(primary, "SCRIPT", "LOAD", "return 0");
  assert.equal(await ask(primary, "SCRIPT", "FLUSH"), "+OK");
  const long = await ask(primary, "SCRIPT", "LOAD", LONG_SCRIPT);
  // The log is trimmed past these changes, but not past the last one.
  assert.equal(await ask(primary, "SAVE"), "+OK");
  return [flushed, long, await ask(primary, "SCRIPT", "LOAD", "return 2")] as string[];
}

async function hasCatalog(node: RunningServer, scripts: readonly string[]): Promise<void> {
  await untilReply(node, /^app,default,reader$/, "ACL", "USERS");
  await untilReply(node, /^0,1,1$/, "SCRIPT", "EXISTS", ...scripts);
  using client = await connect(node.port);
  assert.equal(plain(await client.command("AUTH", "app", "secret")), "+OK");
  assert.match(String(plain(await client.command("GET", "other"))), /^-NOPERM/);
}

Deno.test({
  name: "clients, users and scripts survive a failover within one shard group",
  ...needsAll(needs("nats-server", "sidekiq"), needsPythonModule("celery")),
  // The client libraries keep timers.
  sanitizeOps: false,
  sanitizeResources: false,
  async fn() {
    await using group = await NodeGroup.start();
    const aclFile = `${group.nats.directory}/users.acl`;
    Deno.writeTextFileSync(aclFile, "user former on >old +@all\nuser reader on >plain +get ~*\n");
    const flags = ["--aclfile", aclFile, "--maxmemory-policy", "noeviction"];
    const [old, next] = await group.addPair(...flags), ports = [old.port, next.port];
    const oldId = await ask(old, "CLUSTER", "MYID");
    await untilReply(
      next,
      new RegExp(`^127.0.0.1,${old.port}$`),
      "SENTINEL",
      "GET-MASTER-ADDR-BY-NAME",
      "main",
    );
    const listed = new RegExp(`port,${next.port},.*flags,slave,`);
    await untilReply(old, listed, "SENTINEL", "REPLICAS", "main");
    assert.match(String(await ask(old, "SENTINEL", "MASTER", "other")), /No such master/);

    const sentinels = ports.map((port) => ({ host: "127.0.0.1", port }));
    const open = () =>
      new Redis({ sentinels, name: "main", maxRetriesPerRequest: null }).on("error", () => {});
    const connections = [open(), open()], done = new Set<string>();
    const queue = new Queue("jobs", { connection: connections[0] }).on("error", () => {});
    const worker = new Worker("jobs", ({ name }) => Promise.resolve(void done.add(name)), {
      connection: connections[1],
    }).on("error", () => {});
    await using celery = new LineClient(
      pythonWith("celery")!,
      "-B",
      script("sentinel_clients.py"),
      ...ports,
    );
    await using sidekiq = new LineClient("ruby", script("sentinel_clients.rb"), ...ports);
    await using nodeRedis = new NodeClusterClient(old.port);
    const useAll = async (text: string) => {
      await queue.add(text, {});
      await until("BullMQ runs the job", () => Promise.resolve(done.has(text)));
      for (const client of [celery, sidekiq]) assert.equal(await client.ask(text), text);
      await until(
        "node-redis writes",
        () => nodeRedis.use("a", text).then(() => true, () => undefined),
      );
    };
    await useAll("before");

    using events = await connect(next.port, { timeoutMs: 20_000 });
    await events.command("SUBSCRIBE", "+switch-master");
    const scripts = await changeCatalog(old);
    await group.kill(old);
    const switched = `main 127.0.0.1 ${old.port} 127.0.0.1 ${next.port}`;
    assert.deepEqual(plain(await events.reply()), ["message", "+switch-master", switched]);
    await hasCatalog(next, scripts);

    const restarted = await group.add(...flags, "--port", `${old.port}`, "--host", "0.0.0.0");
    await hasCatalog(restarted, scripts);
    await untilReply(
      restarted,
      new RegExp(`^-MOVED 15495 127.0.0.1:${next.port}$`),
      "SET",
      "a",
      "1",
    );
    await useAll("after");
    // The restarted node has replaced its earlier self, and announces a real address.
    await untilReply(next, new RegExp(`:${old.port}@0 slave `), "CLUSTER", "NODES");
    const lines = String(await ask(next, "CLUSTER", "NODES")).trim().split("\n");
    assert.equal(lines.length, 2);
    assert.match(lines[1], new RegExp(`^${oldId} 127.0.0.1:${old.port}@0 slave `));

    await using streams = await openStreams(group.urls);
    const { first, last } = (await streams.log.inspect(0))!;
    for (let sequence = first; sequence <= last; sequence++) {
      const text = new TextDecoder().decode((await streams.log.inspect(sequence))!.record!);
      const update = /0 1 (\S+)/.exec(text)?.[1];
      assert.doesNotMatch(update === undefined ? text : atob(update), /secret|plain/);
    }
    await worker.close(true);
    await queue.close();
    for (const connection of connections) connection.disconnect();
  },
});

Deno.test("a replica answers READONLY only on request, also in a group that 0.1.0 created", {
  ...needs("nats-server"),
}, async () => {
  await using group = await NodeGroup.start();
  await using streams = await openStreams(group.urls);
  await streams.manager.streams.update("MAYFLY_main_1", { description: "" });
  const [, replica] = await group.addPair();
  const readOnly = await group.add("--cluster-replica-reply", "readonly");
  await untilReply(readOnly, /^-READONLY /, "SET", "a", "1");
  await untilReply(replica, /^-MOVED /, "SET", "a", "1");
});
