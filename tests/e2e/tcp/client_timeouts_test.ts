// suite: long
// Stalled and idle clients are dropped after their timeouts, and slow clients are kept.
import assert from "node:assert/strict";
import { assertSameBytes, payload } from "../../support/data/payload.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { until } from "../../support/polling.ts";
import { startServer } from "../../support/servers/server.ts";
import { infoNumber, readInfo, untilInfo } from "../../support/servers/server_numbers.ts";
import { askMuch, BEYOND_KERNEL_BYTES, untilLogged } from "./slow_clients.ts";

const MIB = 1 << 20;

Deno.test("server buffers little for a client that stopped reading, and drops it", async () => {
  await using server = await startServer({
    workers: 1,
    flags: ["--client-output-bytes-max", "4mb", "--write-timeout", "1", "--maxmemory", "1gb"],
  });
  using other = await connect(server.port);
  assert.equal(plain(await other.command("SET", "k", payload(10_000, 1))), "+OK");
  for (let round = 1; round <= 3; round++) {
    using client = await connect(server.port);
    const asked = askMuch(client, "k", 10_000, 4 * BEYOND_KERNEL_BYTES).catch(() => {});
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
