// Publish and subscribe between clients of all workers, in every protocol.
import assert from "node:assert/strict";
import { SocketPeer } from "../../support/clients/http_client.ts";
import { connect, plain, type RespClient } from "../../support/clients/resp_client.ts";
import { until } from "../../support/polling.ts";
import { startServer } from "../../support/servers/server.ts";
import { readInfo } from "../../support/servers/server_numbers.ts";
import { sharedServer } from "../../support/servers/shared_server.ts";

async function subscribed(port: number, ...channels: string[]): Promise<RespClient> {
  const client = await connect(port);
  await client.command("SUBSCRIBE", ...channels);
  return client;
}

Deno.test("all subscribers receive the messages of several publishers in the same order", async () => {
  await using server = await sharedServer({ workers: 2 });
  const listeners = await Promise.all(
    Array.from({ length: 12 }, () => subscribed(server.port, "news")),
  );
  const publishers = await Promise.all(Array.from({ length: 6 }, () => connect(server.port)));
  const count = 300;
  const replies = await Promise.all(publishers.map((client, i) =>
    client.pipeline(
      Array.from({ length: count }, (_, number) => ["PUBLISH", "news", `${i}:${number}`]),
    )
  ));
  for (const reply of replies.flat()) assert.equal(reply, listeners.length);
  const heard = await Promise.all(listeners.map(async (client) => {
    const all: string[] = [];
    while (all.length < count * publishers.length) {
      all.push((plain(await client.reply()) as string[])[2]);
    }
    return all;
  }));
  for (const each of heard) assert.deepEqual(each, heard[0]);
  for (let i = 0; i < publishers.length; i++) {
    const own = heard[0].filter((text) => text.startsWith(`${i}:`));
    assert.deepEqual(own, Array.from({ length: count }, (_, number) => `${i}:${number}`));
  }
  for (const client of [...listeners, ...publishers]) client.close();
});

Deno.test("a subscriber that does not read is disconnected, without affecting other clients", async () => {
  await using server = await startServer({ workers: 2 });
  using publisher = await connect(server.port);
  const limit = ["CONFIG", "SET", "client-output-buffer-limit", "pubsub 1mb 0 0"];
  assert.equal(plain(await publisher.command(...limit)), "+OK");
  using slow = await subscribed(server.port, "news");
  using quick = await subscribed(server.port, "news");
  const text = "x".repeat(100_000), count = 200;
  for (let i = 0; i < count; i++) {
    await publisher.command("PUBLISH", "news", text);
    assert.equal((plain(await quick.reply()) as string[])[2].length, text.length);
  }
  await until(
    "one subscriber is left",
    async () => (plain(await publisher.command("PUBSUB", "NUMSUB", "news")) as unknown[])[1],
    (left) => left === 1,
  );
  const info = await readInfo(publisher);
  assert.equal(info.number("client_output_buffer_limit_disconnections"), 1);
  await server.untilLogged(/client dropped: .*not read/);
  await slow.ended();
});

Deno.test("messages of any length reach the subscribers of all workers", async () => {
  await using server = await sharedServer({ workers: 2 });
  using publisher = await connect(server.port);
  const listeners = await Promise.all(
    Array.from({ length: 8 }, () => subscribed(server.port, "large")),
  );
  for (const length of [0, 1, 131_000, 3_000_000, 10]) {
    const message = Uint8Array.from({ length }, (_, i) => (i * 2654435761) >>> 24);
    assert.equal(await publisher.command("PUBLISH", "large", message), listeners.length);
    for (const client of listeners) {
      assert.deepEqual((await client.reply() as Uint8Array[])[2], message);
    }
  }
  for (const client of listeners) client.close();
});

Deno.test("PUBLISH within MULTI and in scripts is delivered only after all their commands have run", async () => {
  await using server = await sharedServer({ workers: 2 });
  using publisher = await connect(server.port);
  using listener = await subscribed(server.port, "done");
  const replies = await publisher.pipeline([
    ["MULTI"],
    ["PUBLISH", "done", "1"],
    ["SET", "k", "v"],
    ["PUBLISH", "done", "2"],
    ["EXEC"],
    ["EVAL", "redis.call('SET', KEYS[1], 'w') return redis.call('PUBLISH', 'done', '3')", "1", "k"],
  ]);
  assert.deepEqual(replies.slice(-2).map(plain), [[1, "+OK", 1], 1]);
  for (const text of ["1", "2", "3"]) {
    assert.deepEqual(plain(await listener.reply()), ["message", "done", text]);
  }
});

Deno.test("text protocol and /ws clients can subscribe", async () => {
  await using server = await sharedServer({ workers: 2 });
  using publisher = await connect(server.port);
  using line = await connect(server.port);
  await line.send("SUBSCRIBE news\n");
  const textOf = async (client: RespClient) => new TextDecoder().decode(await client.readRaw("\n"));
  assert.equal(await textOf(line), "subscribe news 1\n");
  await using peer = await SocketPeer.open(server.httpPort);
  peer.send({ subscribe: { channels: ["news", { base64: "/w==" }], patterns: ["n*"] } });
  assert.deepEqual(await peer.next(), {
    subscribed: { channels: ["news", { base64: "/w==" }], patterns: ["n*"] },
  });
  assert.equal(await publisher.command("PUBLISH", "news", "it is on"), 3);
  assert.equal(await textOf(line), "message news it is on\n");
  assert.deepEqual(await peer.next(), { message: { channel: "news", data: "it is on" } });
  const byPattern = { message: { channel: "news", pattern: "n*", data: "it is on" } };
  assert.deepEqual(await peer.next(), byPattern);
  await publisher.command("PUBLISH", Uint8Array.of(255), Uint8Array.of(254));
  assert.deepEqual(await peer.next(), {
    message: { channel: { base64: "/w==" }, data: { base64: "/g==" } },
  });
  // It may go on asking: an answer is no message.
  peer.send({ command: ["SUBSCRIBE", "x", "y"] });
  assert.deepEqual(await peer.next(), { result: [["subscribe", "x", 4], ["subscribe", "y", 5]] });
  peer.send({ unsubscribe: { channels: ["news"], patterns: ["n*"] } });
  assert.deepEqual(await peer.next(), { unsubscribed: { channels: ["news"], patterns: ["n*"] } });
  assert.equal(await publisher.command("PUBLISH", "news", "over"), 1);
});

Deno.test("CLIENT LIST and INFO show subscribers until they disconnect", async () => {
  await using server = await sharedServer({ workers: 2 });
  using asker = await connect(server.port);
  const listener = await subscribed(server.port, "a", "b");
  // Each channel has a reply of its own.
  await listener.reply();
  await listener.command("PSUBSCRIBE", "p*");
  const list = plain(await asker.command("CLIENT", "LIST", "TYPE", "pubsub")) as string;
  assert.match(list, /flags=P .*sub=2 psub=1 ssub=0 /);
  const info = await readInfo(asker);
  assert.deepEqual([info.number("pubsub_channels"), info.number("pubsub_patterns")], [2, 1]);
  listener.close();
  await until(
    "nobody listens",
    async () => plain(await asker.command("PUBSUB", "CHANNELS")) as unknown[],
    (channels) => channels.length === 0,
  );
  // The subscriber's worker removes its subscriptions one by one.
  await until("no pattern is left", async () => await asker.command("PUBSUB", "NUMPAT") === 0);
  assert.equal(await asker.command("PUBLISH", "pa", "x"), 0);
});
