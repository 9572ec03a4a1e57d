// Clients that read late or never. They get all replies or are disconnected, memory stays bounded,
// and other clients are unaffected.

import assert from "node:assert/strict";
import { assertSameBytes, payload } from "../../support/data/payload.ts";
import {
  connect,
  encodeCommand,
  plain,
  type Reply,
  type RespClient,
} from "../../support/clients/resp_client.ts";
import { until } from "../../support/polling.ts";
import { type RunningServer, startServer } from "../../support/servers/server.ts";
import { infoNumber, readInfo, untilInfo } from "../../support/servers/server_numbers.ts";

const decoder = new TextDecoder();

const MIB = 1 << 20;
/** More than the kernel keeps for a connection: 4 MiB of its sender's, 6 of its receiver's buffer. */
const BEYOND_KERNEL_BYTES = 16 * MIB;

/** Asks for `bytes` of replies in GETs of `valueBytes` each, and reads none of them. */
async function askMuch(client: RespClient, key: string, valueBytes: number, bytes: number) {
  const count = Math.ceil(bytes / valueBytes);
  await client.send(`GET ${key}\r\n`.repeat(count));
  return count;
}

function encodeLine(text: string): Uint8Array {
  return new TextEncoder().encode(`${text}\r\n`);
}

/** The same key so many times. */
function keys(count: number): string[] {
  return Array.from({ length: count }, () => "k");
}

/** A worker's line reaches the log a moment after its counters. */
async function untilLogged(server: RunningServer, line: RegExp, times = 1): Promise<void> {
  await until(
    `${line} in the log ${times} times`,
    () => server.output().stderr,
    (text) => [...text.matchAll(new RegExp(line, "g"))].length === times,
  );
}

async function assertServed(client: RespClient): Promise<void> {
  for (let i = 0; i < 50; i++) assert.equal(plain(await client.command("PING")), "+PONG");
}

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

Deno.test("server buffers little for a client that stopped reading, drops it, and serves the others", async () => {
  await using server = await startServer({
    workers: 1,
    flags: ["--client-output-bytes-max", "4mb", "--write-timeout", "1", "--maxmemory", "1gb"],
  });
  using other = await connect(server.port);
  assert.equal(plain(await other.command("SET", "k", payload(10_000, 1))), "+OK");
  for (let round = 1; round <= 3; round++) {
    using client = await connect(server.port);
    const asked = askMuch(client, "k", 10_000, 4 * BEYOND_KERNEL_BYTES).catch(() => {});
    await assertServed(other);
    const waiting = await infoNumber(other, "clients_output_buffer_bytes");
    assert.ok(waiting < 4 * MIB, `${waiting} bytes wait`);
    await untilInfo(other, "client_output_buffer_limit_disconnections", round);
    await asked;
  }
  await untilInfo(other, "connected_clients", 1);
  // What was dropped is off the count: it would make the limit for all clients drop innocent ones.
  await untilInfo(other, "clients_output_buffer_bytes", 0);
  assert.ok(await infoNumber(other, "clients_query_buffer_bytes") < 100_000);
  await untilLogged(server, /client dropped: no reply was read for 1 s/, 3);
});

Deno.test("server drops a client that stays above the soft limit for too long", async () => {
  await using server = await startServer({ workers: 1, flags: ["--maxmemory", "1gb"] });
  using other = await connect(server.port);
  assert.equal(plain(await other.command("SET", "k", payload(10_000, 1))), "+OK");
  const limits = "normal 0 1mb 1";
  const reply = await other.command("CONFIG", "SET", "client-output-buffer-limit", limits);
  assert.equal(plain(reply), "+OK");
  using stalled = await connect(server.port);
  await askMuch(stalled, "k", 10_000, BEYOND_KERNEL_BYTES);
  await untilInfo(other, "client_output_buffer_limit_disconnections", 1);
  await untilLogged(server, /client dropped: replies of \d+ bytes were not read for more than 1 s/);
});

Deno.test("a request just below the limit is served, however its buffer has grown", async () => {
  await using server = await startServer({ workers: 1, flags: ["--maxmemory", "64mb"] });
  using client = await connect(server.port, { timeoutMs: 60_000 });
  const field = new Uint8Array(100_000), fields = Array.from({ length: 640 }, () => field);
  assert.equal(plain(await client.command("HDEL", "hash", ...fields)), 0);
});

Deno.test("unread large values count in omem and towards the soft limit", async () => {
  await using server = await startServer({ workers: 1, flags: ["--maxmemory", "1gb"] });
  using other = await connect(server.port);
  await other.command("SET", "k", new Uint8Array(40 * MIB));
  using stalled = await connect(server.port);
  await stalled.send("GET k\r\n");
  const list = async () => String(plain(await other.command("CLIENT", "LIST")));
  await until("omem has tens of MB", list, (text) => /omem=[2-4]\d{7} /.test(text));
  const largest = () => infoNumber(other, "client_recent_max_output_buffer");
  await until("INFO has them too", largest, (bytes) => bytes > 20 * MIB);
  await other.command("CONFIG", "SET", "client-output-buffer-limit", "normal 0 8mb 1");
  await untilInfo(other, "client_output_buffer_limit_disconnections", 1);
  assert.equal(await infoNumber(other, "client_unsent_reply_disconnections"), 1);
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

Deno.test("[long] long replies to many reading clients take turns, and none is truncated", async () => {
  await using server = await startServer({ workers: 1, flags: ["--maxmemory", "64mb"] });
  using other = await connect(server.port);
  const fields = Array.from({ length: 80 }, (_, i) => [`f${i}`, new Uint8Array(100_000)]);
  await other.command("HSET", "hash", ...fields.flat());
  await Promise.all(Array.from({ length: 12 }, async () => {
    using client = await connect(server.port, { timeoutMs: 60_000 });
    assert.equal((await client.command("HGETALL", "hash") as Reply[]).length, 160);
  }));
});

Deno.test("server drops a client whose write made no progress for --write-timeout", async () => {
  await using server = await startServer({
    workers: 1,
    flags: ["--write-timeout", "1", "--maxmemory", "1gb"],
  });
  using other = await connect(server.port);
  assert.equal(plain(await other.command("SET", "k", payload(10_000, 1))), "+OK");
  using stalled = await connect(server.port);
  using idle = await connect(server.port);
  await askMuch(stalled, "k", 10_000, BEYOND_KERNEL_BYTES);
  await untilInfo(other, "client_output_buffer_limit_disconnections", 1);
  await untilLogged(server, /client dropped: no reply was read for 1 s/);
  await untilInfo(other, "clients_output_buffer_bytes", 0);
  assert.equal(plain(await idle.command("PING")), "+PONG");
});

Deno.test("server drops a client that stalls in a large value, and frees the received part", async () => {
  await using server = await startServer({
    workers: 1,
    flags: ["--write-timeout", "1", "--maxmemory", "512mb"],
  });
  using other = await connect(server.port);
  // The first is received into the store, the second is gathered.
  for (const command of ["SET", "APPEND"]) {
    using stopped = await connect(server.port);
    await stopped.send(`*3\r\n$${command.length}\r\n${command}\r\n$1\r\nk\r\n$${80 * MIB}\r\n`);
    // If this process is delayed, the stall comes earlier.
    await stopped.send(new Uint8Array(40 * MIB)).catch(() => {});
    await stopped.ended();
    await untilInfo(other, "client_value_bytes", 0);
    await until("its buffer is free", () => infoNumber(other, "buffers_bytes"), (n) => n < MIB);
  }
  await untilLogged(server, /client dropped: the upload of a large value stalled for 1 s/, 2);
  assert.equal(plain(await other.command("EXISTS", "k")), 0);
});

Deno.test("server keeps a client that sends a large value a byte at a time", async () => {
  await using server = await startServer({ workers: 1, flags: ["--write-timeout", "3"] });
  using slow = await connect(server.port);
  const slowBytes = 50;
  await slow.send(`*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$${2 * MIB}\r\n`);
  for (let i = 0; i < slowBytes; i++) {
    await slow.send("x");
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
  await slow.send(`${"x".repeat(2 * MIB - slowBytes)}\r\n`);
  assert.equal(plain(await slow.reply()), "+OK");
  assert.equal(plain(await slow.command("STRLEN", "k")), 2 * MIB);
});

Deno.test("server closes idle clients after --idle-timeout and no others", async () => {
  await using server = await startServer({
    workers: 1,
    flags: ["--idle-timeout", "4", "--maxmemory", "1gb"],
  });
  // Before anybody is connected: it takes its time where the machine is busy.
  const value = payload(200_000, 2), large = payload(24 * MIB, 5);
  using busy = await connect(server.port);
  assert.equal(plain(await busy.command("SET", "large", large)), "+OK");
  using idle = await connect(server.port);
  using sender = await connect(server.port);
  using reader = await connect(server.port, { timeoutMs: 20_000 });
  await reader.send("GET large\r\n");
  await sender.send("*3\r\n$3\r\nSET\r\n$4\r\nslow\r\n$200000\r\n");
  assert.equal(plain(await idle.command("PING")), "+PONG");
  const startMs = performance.now();
  // One sends a value in pieces and one reads a reply in pieces, both for longer than the limit.
  const readParts: Uint8Array[] = [await reader.readRaw(`$${large.length}\r\n`)];
  const pieces = 14;
  for (let piece = 0; piece < pieces; piece++) {
    await sender.send(value.subarray(piece * 10_000, (piece + 1) * 10_000));
    readParts.push(await reader.readRaw(MIB));
    assert.equal(plain(await busy.command("PING")), "+PONG");
    await new Promise((resolve) => setTimeout(resolve, 500));
  }
  assert.ok(performance.now() - startMs > 6000);
  await idle.ended(3000); // long since
  await sender.send(value.subarray(pieces * 10_000));
  await sender.send("\r\n");
  assert.equal(plain(await sender.reply()), "+OK");
  readParts.push(await reader.readRaw(large.length - pieces * MIB));
  let at = 0;
  for (const part of readParts.slice(1)) {
    assertSameBytes(part, large.subarray(at, at + part.length));
    at += part.length;
  }
  using other = await connect(server.port); // the busy one may have been idle by now
  assertSameBytes(await other.command("GET", "slow"), value);
  const info = await readInfo(other);
  assert.ok(info.number("client_idle_disconnections") > 0);
  assert.equal(info.number("client_output_buffer_limit_disconnections"), 0);
});

Deno.test("[long] server sends many large values to a late reader with few copies", async () => {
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

Deno.test("[long] server buffers few of the replies to one read", async () => {
  await using server = await startServer({
    workers: 1,
    flags: ["--client-output-bytes-max", "1mb", "--write-timeout", "1", "--maxmemory", "1gb"],
  });
  using other = await connect(server.port);
  assert.equal(plain(await other.command("SET", "k", payload(16_000, 1))), "+OK");
  const before = await infoNumber(other, "used_memory_rss");
  for (let round = 1; round <= 3; round++) {
    using client = await connect(server.port);
    // The first fill the reads up to 64 KiB; one of those holds 9,000 GETs, whose replies take 150 MB.
    const requests = "PING\r\n".repeat(60_000) + "GET k\r\n".repeat(40_000);
    await client.send(requests).catch(() => {});
    await untilInfo(other, "client_output_buffer_limit_disconnections", round);
  }
  const grown = await infoNumber(other, "used_memory_rss") - before;
  assert.ok(grown < 80 * MIB, `RSS grew by ${grown}`);
});

Deno.test("[long] server streams a long MGET in little memory, and then the later replies", async () => {
  const flags = ["--client-output-bytes-max", "16mb", "--maxmemory", "1gb"];
  await using server = await startServer({ workers: 1, flags });
  using other = await connect(server.port);
  using client = await connect(server.port, { timeoutMs: 60_000 });
  const value = payload(10_000, 1), count = 40_000;
  await other.command("SET", "k", value);
  await other.command("SET", "hole", "1");
  const names = keys(count).with(count - 1, "nosuch").with(777, "hole");
  const before = await infoNumber(other, "used_memory_rss");
  // All is sent before the first reply is read: the server goes on reading behind the MGET.
  await client.send(encodeCommand(["MGET", ...names]));
  await client.send("SET done 1\r\n" + "PING\r\n".repeat(100_000));
  assert.equal(await other.command("EXISTS", "done"), 0, "it waits for its turn");
  assert.deepEqual(await client.readRaw("\r\n"), encodeLine(`*${count}`));
  for (const name of names) {
    if (name === "k") {
      await client.readRaw("$10000\r\n".length);
      assertSameBytes(await client.readRaw(value.length), value);
      await client.readRaw(2);
    } else {
      const reply = name === "hole" ? "$1\r\n1\r\n" : "$-1\r\n";
      assert.equal(new TextDecoder().decode(await client.readRaw(reply.length)), reply);
    }
  }
  assert.equal(plain(await client.reply()), "+OK");
  for (let i = 0; i < 100_000; i++) assert.equal(plain(await client.reply()), "+PONG");
  assert.equal(await infoNumber(other, "keyspace_misses"), 2);
  const grown = await infoNumber(other, "used_memory_rss") - before;
  assert.ok(grown < 150 * MIB, `grown by ${Math.round(grown / MIB)} MiB for 400 MB`);
});

Deno.test("server sends Pub/Sub messages after a long reply in progress, not inside it", async () => {
  await using server = await startServer({ workers: 1, flags: ["--maxmemory", "1gb"] });
  using other = await connect(server.port);
  using client = await connect(server.port, { timeoutMs: 30_000 });
  const value = payload(10_000, 1), count = 4000;
  await client.send("HELLO 3\r\nSUBSCRIBE news\r\n");
  await client.readRaw(">3\r\n$9\r\nsubscribe\r\n$4\r\nnews\r\n:1\r\n");
  await client.command("SET", "k", value);
  await client.send(encodeCommand(["MGET", ...keys(count)]));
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
  await client.send(encodeCommand(["MGET", ...keys(count)]));
  const head = await client.readRaw("\r\n");
  const stopped = server.stop();
  const bytes = await client.readRaw(count * ("$10000\r\n\r\n".length + value.length));
  assert.equal(head.length + bytes.length, `*${count}\r\n`.length + count * 10_010);
  await stopped;
});

Deno.test("[long] EXEC replaces replies beyond the limit with errors, and runs the rest", async () => {
  const flags = ["--client-output-bytes-max", "16mb", "--maxmemory", "1gb"];
  await using server = await startServer({ workers: 1, flags });
  using other = await connect(server.port);
  using client = await connect(server.port);
  await other.command("SET", "k", payload(10_000, 1));
  const bytesBefore = await infoNumber(other, "used_memory_rss");
  const queued = [["SET", "a", "1"], ["MGET", ...keys(100_000)], ["INCR", "a"], ["MGET", "a", "b"]];
  for (const command of [["MULTI"], ...queued]) await client.command(...command);
  const replies = await client.command("EXEC") as Reply[];
  assert.deepEqual([replies[0], replies[2], replies[3]].map(plain), ["+OK", 2, ["2", null]]);
  assert.match(`${plain(replies[1])}`, /^-TOOLARGE .* client-output-bytes-max, which is 16777216 /);
  await client.command("CLIENT", "REPLY", "ON");
  await client.send("CLIENT REPLY OFF\r\n");
  for (const command of [["MULTI"], ...queued, ["EXEC"], ["SET", "done", "1"]]) {
    await client.send(encodeCommand(command));
  }
  await until("SET has run", () => other.command("EXISTS", "done"), (count) => count === 1);
  const grown = await infoNumber(other, "used_memory_rss") - bytesBefore;
  assert.ok(grown < 150 * MIB, `grown by ${Math.round(grown / MIB)} MiB for a gigabyte asked for`);
});

Deno.test("[long] server replies with all of a hash of 300 MB, also within a transaction", async () => {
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

Deno.test("server yields to other clients between the slow commands of a pipeline", async () => {
  const flags = ["--enable-debug-command", "yes"];
  await using server = await startServer({ workers: 1, flags });
  using slow = await connect(server.port, { timeoutMs: 30_000 });
  using other = await connect(server.port);
  const sleeps = 80;
  // The first batches are slow, and after a slow batch every command is timed anyway.
  for (let i = 0; i < 100; i++) await slow.command("DEBUG", "SLEEP", "0");
  await slow.send("DEBUG SLEEP 0.05\r\n".repeat(sleeps) + "SET done 1\r\n");
  await slow.readRaw("+OK\r\n");
  assert.equal(plain(await other.command("GET", "done")), null, "before the pipeline's end");
  assert.equal(plain(await other.command("PING")), "+PONG");
  for (let reply = 1; reply <= sleeps; reply++) assert.equal(plain(await slow.reply()), "+OK");
  assert.equal(plain(await other.command("GET", "done")), "1");
});

Deno.test("[long] server's memory stays bounded under 200 clients with 1 MiB of unread replies each", async () => {
  await using server = await startServer({ workers: 1, flags: ["--maxmemory", "2gb"] });
  using other = await connect(server.port);
  const valueBytes = 8192, each = MIB, count = 200;
  assert.equal(plain(await other.command("SET", "k", payload(valueBytes, 1))), "+OK");
  const before = await readInfo(other);
  const clients = await Promise.all(Array.from({ length: count }, () => connect(server.port)));
  try {
    const asked = await Promise.all(clients.map((c) => askMuch(c, "k", valueBytes, each)));
    const commands = asked.reduce((total, one) => total + one, 0);
    await until(
      "all have run",
      () => infoNumber(other, "keyspace_hits"),
      (hits) => hits === commands,
    );
    // The stalled clients are still connected afterwards, so the server has not waited for them.
    await assertServed(other);
    const info = await readInfo(other);
    const waiting = info.number("clients_output_buffer_bytes");
    assert.equal(info.number("connected_clients"), count + 1);
    assert.ok(waiting <= count * each * 1.25, `${waiting} bytes wait for ${count} clients`);
    const grown = info.number("used_memory_rss") - before.number("used_memory_rss");
    assert.ok(grown < count * each * 1.5, `RSS grew by ${grown} for ${count} MiB of replies`);
  } finally {
    for (const client of clients) client.close();
  }
  await untilInfo(other, "connected_clients", 1);
  await untilInfo(other, "clients_output_buffer_bytes", 0);
});

Deno.test("[long] server keeps all clients' replies below their limit and drops none that reads", async () => {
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
    await Promise.allSettled(clients.slice(0, 100).map((c) => askMuch(c, "k", 10_000, 12 * MIB)));
    // Their next commands wait, and who is still above its share is dropped.
    await until(
      "what they leave unread is below 4 MiB",
      () => infoNumber(other, "clients_output_buffer_bytes"),
      (bytes) => bytes > MIB && bytes <= 4 * MIB,
    );
    const readers = await Promise.all(clients.slice(100).map((client) => client.command("PING")));
    assert.ok(readers.every((reply) => plain(reply) === "+PONG"));
  } finally {
    for (const client of clients) client.close();
  }
});
