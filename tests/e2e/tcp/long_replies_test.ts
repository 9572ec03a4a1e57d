// suite: long
// Replies that exceed the buffers: their order, their limits, and clients that read them late.
import assert from "node:assert/strict";
import { assertSameBytes, payload } from "../../support/data/payload.ts";
import { connect, encodeCommand, plain, type Reply } from "../../support/clients/resp_client.ts";
import { until } from "../../support/polling.ts";
import { startServer } from "../../support/servers/server.ts";
import { infoNumber, readInfo, untilInfo } from "../../support/servers/server_numbers.ts";
import { askMuch, BEYOND_KERNEL_BYTES, sameKeys, untilLogged } from "./slow_clients.ts";

const MIB = 1 << 20;

const decoder = new TextDecoder();

Deno.test("server answers 300,000 GETs of 500 bytes sent before the first reply is read", async () => {
  await using server = await startServer({ workers: 1, flags: ["--maxmemory", "2gb"] });
  using other = await connect(server.port);
  using client = await connect(server.port, { timeoutMs: 60_000 });
  const value = payload(500, 3), count = 300_000;
  assert.equal(plain(await client.command("SET", "k", value)), "+OK");
  await client.send("*2\r\n$3\r\nGET\r\n$1\r\nk\r\n".repeat(count));
  // Most of them wait for the client: 7 MB of requests, not 150 of replies.
  const info = await readInfo(other);
  const waiting = info.number("clients_output_buffer_bytes") +
    info.number("clients_query_buffer_bytes");
  assert.ok(waiting < 16 * MIB, `${waiting} bytes wait`);
  const head = new TextEncoder().encode("$500\r\n");
  const reply = new Uint8Array(head.length + 502);
  reply.set(head);
  reply.set(value, head.length);
  reply.set([13, 10], head.length + 500);
  for (let left = count; left > 0;) {
    const group = Math.min(left, 2000);
    const expected = new Uint8Array(group * reply.length);
    for (let i = 0; i < group; i++) expected.set(reply, i * reply.length);
    assertSameBytes(await client.readRaw(expected.length), expected, `replies, ${left} left`);
    left -= group;
  }
  assert.equal(plain(await client.command("PING")), "+PONG");
  await untilInfo(other, "clients_output_buffer_bytes", 0);
  assert.equal(await infoNumber(other, "client_output_buffer_limit_disconnections"), 0);
});

Deno.test("a request just below the limit is served, however its buffer has grown", async () => {
  await using server = await startServer({ workers: 1, flags: ["--maxmemory", "64mb"] });
  using client = await connect(server.port, { timeoutMs: 60_000 });
  const field = new Uint8Array(100_000), fields = Array.from({ length: 640 }, () => field);
  assert.equal(plain(await client.command("HDEL", "hash", ...fields)), 0);
});

Deno.test("a half-closed client gets its whole reply, and a cut reply is logged and counted", async () => {
  await using server = await startServer({ workers: 1, flags: ["--maxmemory", "1gb"] });
  using other = await connect(server.port);
  await other.command("SET", "k", new Uint8Array(BEYOND_KERNEL_BYTES));
  const ask = async () => {
    const client = await connect(server.port),
      id = String(plain(await client.command("CLIENT", "ID")));
    await client.send(encodeCommand(["GET", "k"]));
    await client.closeWrite();
    const list = async () => String(plain(await other.command("CLIENT", "LIST", "ID", id)));
    await until("the reply is under way", list, (text) => /omem=\d{7}/.test(text));
    return { client, id };
  };
  const late = await ask(), killed = await ask(), leaving = await ask();
  assert.equal((await late.client.readToEnd()).length, BEYOND_KERNEL_BYTES + 13);
  await other.command("CLIENT", "KILL", "ID", killed.id);
  for (const { client } of [late, killed, leaving]) client.close();
  await untilInfo(other, "client_unsent_reply_disconnections", 2);
  await untilLogged(server, /connection closed with unsent replies/, 2);
});

Deno.test("clients that stall on long replies are evicted, and the others are served", async () => {
  await using server = await startServer({ workers: 1, flags: ["--maxmemory", "64mb"] });
  using other = await connect(server.port, { timeoutMs: 60_000 });
  const fields = Array.from({ length: 200 }, (_, i) => [`f${i}`, new Uint8Array(100_000)]);
  await other.command("HSET", "hash", ...fields.flat());
  const stalled = await Promise.all(Array.from({ length: 8 }, () => connect(server.port)));
  for (const client of stalled) await client.send(encodeCommand(["HGETALL", "hash"]));
  await until("some are evicted", () => infoNumber(other, "evicted_clients"), (count) => count > 2);
  await until(
    "the log names the limit",
    () => server.output().stderr,
    (text) => text.includes(`replies of all clients exceeded ${32 * MIB} bytes`),
  );
  for (const client of stalled) client.close();
});

Deno.test("the replies of stalled transactions stay bounded", async () => {
  await using server = await startServer({ workers: 1, flags: ["--maxmemory", "64mb"] });
  using other = await connect(server.port, { timeoutMs: 60_000 });
  const fields = Array.from({ length: 120 }, (_, i) => [`f${i}`, new Uint8Array(100_000)]);
  await other.command("HSET", "hash", ...fields.flat());
  const stalled = await Promise.all(Array.from({ length: 12 }, () => connect(server.port)));
  for (const client of stalled) await client.pipeline([["MULTI"], ["HGETALL", "hash"]]);
  for (const client of stalled) await client.send(encodeCommand(["EXEC"]));
  await until("some are evicted", async () => {
    const info = await readInfo(other);
    // The limit, its growth in a grace period, the largest reply and the one that crossed the limit.
    assert.ok(info.number("clients_output_buffer_bytes") <= (32 + 4 + 12 + 12) * MIB);
    return info.number("evicted_clients") > 0;
  });
  for (const client of stalled) client.close();
});

for (const fieldCount of [100, 1000]) {
  Deno.test(`short commands run while readers of ${fieldCount} long fields pause`, async () => {
    await using server = await startServer({ workers: 1, flags: ["--maxmemory", "64mb"] });
    using other = await connect(server.port, { timeoutMs: 60_000 });
    const value = new Uint8Array(12_000_000 / fieldCount);
    const fields = Array.from({ length: fieldCount }, (_, i) => [`f${i}`, value]);
    await other.command("HSET", "hash", ...fields.flat());
    await other.command("HSET", "short", "f", "v");
    const readers = await Promise.all(Array.from({ length: 8 }, () => connect(server.port)));
    for (const reader of readers) await reader.send(encodeCommand(["HGETALL", "hash"]));
    await until(
      "INFO runs above the limit, which leaves out the largest backlog",
      () => infoNumber(other, "clients_output_buffer_bytes"),
      (bytes) => bytes > 32 * MIB + 12_000_000,
    );
    assert.deepEqual(plain(await other.command("HGETALL", "short")), ["f", "v"]);
    await Promise.all(readers.map(async (reader) => {
      using client = reader;
      assert.equal((await client.reply() as Reply[]).length, 2 * fieldCount);
    }));
  });
}

Deno.test("long replies to many reading clients take turns, and none is truncated", async () => {
  await using server = await startServer({ workers: 1, flags: ["--maxmemory", "64mb"] });
  using other = await connect(server.port);
  const fields = Array.from({ length: 80 }, (_, i) => [`f${i}`, new Uint8Array(100_000)]);
  await other.command("HSET", "hash", ...fields.flat());
  await Promise.all(Array.from({ length: 12 }, async () => {
    using client = await connect(server.port, { timeoutMs: 60_000 });
    assert.equal((await client.command("HGETALL", "hash") as Reply[]).length, 160);
  }));
});

Deno.test("server sends many large values to a late reader with few copies", async () => {
  const flags = ["--client-output-bytes-max", "4mb", "--maxmemory", "1gb"];
  await using server = await startServer({ workers: 1, flags });
  using other = await connect(server.port);
  using client = await connect(server.port, { timeoutMs: 30_000 });
  const value = payload(100_000, 1);
  assert.equal(plain(await other.command("SET", "k", value)), "+OK");
  const count = await askMuch(client, "k", value.length, 60 * MIB);
  await until("some have run", () => infoNumber(other, "keyspace_hits"), (hits) => hits > 0);
  const waiting = await infoNumber(other, "clients_output_buffer_bytes");
  assert.ok(waiting < 3 * MIB, `${waiting} bytes wait`);
  for (let i = 0; i < count; i++) assertSameBytes(await client.reply(), value);
  await untilInfo(other, "pinned_blocks", 0);
});

Deno.test("server sends Pub/Sub messages after a long reply in progress, not inside it", async () => {
  await using server = await startServer({ workers: 1, flags: ["--maxmemory", "1gb"] });
  using other = await connect(server.port);
  using client = await connect(server.port, { timeoutMs: 30_000 });
  const value = payload(10_000, 1), count = 4000;
  await client.send("HELLO 3\r\nSUBSCRIBE news\r\n");
  await client.readRaw(">3\r\n$9\r\nsubscribe\r\n$4\r\nnews\r\n:1\r\n");
  await client.command("SET", "k", value);
  await client.send(encodeCommand(["MGET", ...sameKeys(count)]));
  await client.readRaw(`*${count}\r\n`);
  assert.equal(await other.command("PUBLISH", "news", "late"), 1);
  assert.equal(plain(await other.command("PING")), "+PONG");
  const values = await client.readRaw(count * 10_010), one = values.subarray(0, 10_010);
  assertSameBytes(one.subarray(8, -2), value);
  for (let at = 0; at < values.length; at += one.length) {
    assertSameBytes(values.subarray(at, at + one.length), one, `at ${at}`);
  }
  const message = ">3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$4\r\nlate\r\n";
  assert.deepEqual(await client.readRaw(message.length), new TextEncoder().encode(message));
});

Deno.test("server finishes a long reply before it stops", async () => {
  await using server = await startServer({ workers: 1, flags: ["--maxmemory", "1gb"] });
  using client = await connect(server.port, { timeoutMs: 30_000 });
  const value = payload(10_000, 1), count = 4000;
  await client.command("SET", "k", value);
  await client.send(encodeCommand(["MGET", ...sameKeys(count)]));
  const head = await client.readRaw("\r\n");
  const stopped = server.stop();
  const bytes = await client.readRaw(count * ("$10000\r\n\r\n".length + value.length));
  assert.equal(head.length + bytes.length, `*${count}\r\n`.length + count * 10_010);
  await stopped;
});

Deno.test("server replies with all of a hash of 300 MB, also within a transaction", async () => {
  await using server = await startServer({ workers: 1, flags: ["--maxmemory", "1gb"] });
  using client = await connect(server.port);
  const value = payload(100_000, 1), count = 3_000;
  for (let from = 0; from < count; from += 100) {
    const fields = Array.from({ length: 100 }, (_, i) => [`field${1_000 + from + i}`, value]);
    await client.command("HSET", "h", ...fields.flat());
  }
  const fieldBytes = "$9\r\nfield1000\r\n$100000\r\n\r\n".length + value.length;
  for (const commands of [[["HGETALL", "h"]], [["MULTI"], ["HGETALL", "h"], ["EXEC"]]]) {
    for (const command of commands) await client.send(encodeCommand(command));
    const head = await client.readRaw("*6000\r\n");
    assert.equal(
      decoder.decode(head),
      commands.length === 1 ? "*6000\r\n" : "+OK\r\n+QUEUED\r\n*1\r\n*6000\r\n",
    );
    for (let i = 0; i < count; i++) {
      assert.equal(
        decoder.decode((await client.readRaw(fieldBytes)).subarray(0, 9)),
        "$9\r\nfield",
      );
    }
  }
  assert.equal(await client.command("PING").then(plain), "+PONG");
});

Deno.test("server replies with an error to a hash that is longer than the limit", async () => {
  const flags = ["--client-output-bytes-max", "1mb", "--maxmemory", "1gb"];
  await using server = await startServer({ workers: 1, flags });
  using client = await connect(server.port);
  for (let from = 0; from < 200; from += 50) {
    const fields = Array.from({ length: 50 }, (_, i) => [`f${from + i}`, "x".repeat(10_000)]);
    await client.command("HSET", "h", ...fields.flat());
  }
  const commands = [["HLEN", "h"], ["HGETALL", "h"], ["HLEN", "h"]];
  const [before, all, after] = (await client.pipeline(commands)).map(plain);
  assert.deepEqual([before, after], [200, 200]);
  assert.match(`${all}`, /^-TOOLARGE the reply exceeds client-output-bytes-max/);
});

Deno.test("server keeps all clients' replies below their limit and drops none that reads", async () => {
  // A quarter of 16 MiB for all clients: 300 writes under way at once hold more than that in buffers.
  await using server = await startServer({ workers: 1, flags: ["--maxmemory", "16mb"] });
  using other = await connect(server.port);
  const clients = await Promise.all(Array.from({ length: 300 }, () => connect(server.port)));
  try {
    for (let round = 0; round < 5; round++) {
      const replies = await Promise.all(clients.map((client) => client.command("PING")));
      assert.ok(replies.every((reply) => plain(reply) === "+PONG"));
    }
    assert.equal(await infoNumber(other, "client_output_buffer_limit_disconnections"), 0);
    assert.equal(plain(await other.command("SET", "k", payload(10_000, 1))), "+OK");
    // Each of these gets 12 MiB, where all together may leave 4 unread.
    const late = clients.slice(100, 106);
    const [count] = await Promise.all(late.map((c) => askMuch(c, "k", 10_000, 12 * MIB)));
    const replies = await Promise.all(late.map((client) => client.readRaw(count * 10_010)));
    for (const bytes of replies) {
      assertSameBytes(bytes.subarray(-10_002, -2), payload(10_000, 1));
    }
    assert.equal(await infoNumber(other, "client_output_buffer_limit_disconnections"), 0);
    const slow = clients.slice(0, 100);
    await Promise.all(slow.map((client) => client.command("CLIENT", "SETNAME", "slow")));
    await Promise.allSettled(slow.map((client) => askMuch(client, "k", 10_000, 12 * MIB)));
    // How many are dropped, and how much the others keep, depends on when the server checks them.
    const { keptCount } = await until(
      "all are held back or dropped, within 4 MiB",
      async () => {
        const list = String(plain(await other.command("CLIENT", "LIST")));
        const info = await readInfo(other);
        return {
          keptCount: list.match(/name=slow .* omem=[1-9]/g)?.length ?? 0,
          droppedCount: info.number("client_output_buffer_limit_disconnections"),
          bytes: info.number("clients_output_buffer_bytes"),
        };
      },
      ({ keptCount, droppedCount, bytes }) =>
        keptCount + droppedCount === slow.length && bytes > 0 && bytes <= 4 * MIB,
    );
    assert.ok(keptCount >= late.length, `only ${keptCount} were kept, although more fit`);
    const readers = await Promise.all(clients.slice(100).map((client) => client.command("PING")));
    assert.ok(readers.every((reply) => plain(reply) === "+PONG"));
  } finally {
    for (const client of clients) client.close();
  }
});
