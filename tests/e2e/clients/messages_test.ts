// suite: long
// Libraries that depend on pushed messages: node-redis's client-side cache, Pub/Sub between two
// libraries, and socket.io over several servers.
import assert from "node:assert/strict";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { createAdapter } from "@socket.io/redis-adapter";
import { Redis } from "ioredis";
import { createClient } from "redis";
import { Server } from "socket.io";
import { io } from "socket.io-client";
import { connect } from "../../support/clients/resp_client.ts";
import { until } from "../../support/polling.ts";
import { sharedServer } from "../../support/servers/shared_server.ts";

Deno.test("node-redis serves repeated reads from its cache, and drops keys that others change", async () => {
  await using server = await sharedServer({ workers: 2 });
  using other = await connect(server.port);
  const client = createClient({
    RESP: 3,
    socket: { port: server.port },
    clientSideCache: { ttl: 0, maxEntries: 0, evictPolicy: "LRU" },
  });
  client.on("error", () => {});
  await client.connect();
  try {
    await other.command("SET", "a", "1");
    await other.command("HSET", "h", "f", "1");
    const reads = async () => {
      const { commands } = await stats(server.port);
      for (let i = 0; i < 50; i++) await client.get("a");
      return (await stats(server.port)).commands - commands;
    };
    assert.equal(await client.get("a"), "1");
    assert.equal(await client.hGet("h", "f"), "1");
    assert.ok(await reads() < 10, "the server was asked");
    for (let round = 2; round < 20; round++) {
      await other.command("SET", "a", `${round}`);
      await other.command("HINCRBY", "h", "f", "1");
      await until("the new value", () => client.get("a"), (value) => value === `${round}`);
      await until("the new field", () => client.hGet("h", "f"), (value) => value === `${round}`);
    }
    await other.command("FLUSHALL");
    await until("nothing", () => client.get("a"), (value) => value === null);
  } finally {
    client.destroy();
  }
});

async function stats(port: number): Promise<{ commands: number }> {
  using asker = await connect(port);
  const info = new TextDecoder().decode(await asker.command("INFO", "commandstats") as Uint8Array);
  return { commands: Number(/cmdstat_get:calls=(\d+)/.exec(info)?.[1] ?? 0) };
}

Deno.test("node-redis and ioredis publish to each other", async () => {
  await using server = await sharedServer({ workers: 2 });
  const node = createClient({ RESP: 3, socket: { port: server.port } });
  const io = new Redis({ port: server.port }), publisher = new Redis({ port: server.port });
  node.on("error", () => {});
  await node.connect();
  try {
    const heard: string[] = [];
    await node.subscribe(
      "news",
      (message, channel) => void heard.push(`node ${channel} ${message}`),
    );
    await node.pSubscribe(
      "n*",
      (message, channel) => void heard.push(`node* ${channel} ${message}`),
    );
    io.on("message", (channel, message) => void heard.push(`io ${channel} ${message}`));
    io.on("pmessage", (_, channel, message) => void heard.push(`io* ${channel} ${message}`));
    await io.subscribe("news");
    await io.psubscribe("n*");
    assert.equal(await publisher.publish("news", "it is on"), 4);
    await until("all four", () => Promise.resolve(heard), (all) => all.length === 4);
    const expected = ["node", "node*", "io", "io*"].map((who) => `${who} news it is on`);
    assert.deepEqual(heard.sort(), expected.sort());
    // In RESP3 it may go on with anything else.
    assert.equal(await node.set("k", "v"), "OK");
    await node.unsubscribe("news");
    await node.pUnsubscribe("n*");
    await io.unsubscribe("news");
    await io.punsubscribe("n*");
    assert.equal(await publisher.publish("news", "over"), 0);
  } finally {
    node.destroy();
    io.disconnect();
    publisher.disconnect();
  }
});

Deno.test({
  name: "socket.io's adapter connects servers: rooms, acknowledged broadcasts and socket lists",
  // Its servers and clients leave timers behind that end by themselves.
  sanitizeOps: false,
  sanitizeResources: false,
  fn: async () => {
    await using server = await sharedServer({ workers: 2 });
    const redis = Array.from({ length: 4 }, () => new Redis({ port: server.port }));
    const servers = await Promise.all([0, 1].map(async (i) => {
      const http = createServer();
      const sockets = new Server(http, {
        adapter: createAdapter(redis[i * 2], redis[i * 2 + 1], { requestsTimeout: 5000 }),
      });
      sockets.on("connection", (socket) => {
        socket.on("join", async (room: string, done: () => void) => {
          await socket.join(room);
          done();
        });
      });
      await new Promise<void>((resolve) => http.listen(0, "127.0.0.1", resolve));
      return { sockets, port: (http.address() as AddressInfo).port };
    }));
    const clients = servers.map(({ port }) =>
      io(`http://127.0.0.1:${port}`, { transports: ["websocket"], forceNew: true })
    );
    try {
      // The adapter does not wait for its subscriptions, and what is sent before them goes to its own server alone.
      const subscribed = async () => {
        const list = await redis[0].client("LIST") as string;
        return list.split("\n").filter((line) => / sub=[1-9]\d* psub=1 /.test(line)).length;
      };
      await until("subscriptions", subscribed, (count) => count === servers.length);
      const heard: string[] = [];
      for (const [i, client] of clients.entries()) {
        client.on("news", (text: string, done?: (reply: string) => void) => {
          heard.push(`${i} ${text}`);
          done?.(`${i}`);
        });
        await client.emitWithAck("join", "all");
      }
      await clients[1].emitWithAck("join", "second");
      servers[0].sockets.to("all").emit("news", "to all");
      await until("both", () => Promise.resolve(heard), (all) => all.length === 2);
      servers[0].sockets.to("second").emit("news", "to one");
      await until("one", () => Promise.resolve(heard), (all) => all.length === 3);
      assert.deepEqual(heard.sort(), ["0 to all", "1 to all", "1 to one"]);
      const answers = await servers[1].sockets.timeout(5000).emitWithAck("news", "who");
      assert.deepEqual(answers.sort(), ["0", "1"]);
      assert.equal((await servers[0].sockets.in("second").fetchSockets()).length, 1);
      assert.equal((await servers[0].sockets.fetchSockets()).length, 2);
    } finally {
      for (const client of clients) client.disconnect();
      for (const { sockets } of servers) await sockets.close();
      // The adapter does not wait for the replies to what it unsubscribes.
      await Promise.all(redis.map((each) => each.quit()));
    }
  },
});
