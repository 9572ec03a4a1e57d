// suite: long, alone
// The RSS of a server whose clients ask for far more than they read.
import assert from "node:assert/strict";
import { assertSameBytes, payload } from "../../support/data/payload.ts";
import { connect, encodeCommand, plain, type Reply } from "../../support/clients/resp_client.ts";
import { until } from "../../support/polling.ts";
import { startServer } from "../../support/servers/server.ts";
import { infoNumber, readInfo, untilInfo } from "../../support/servers/server_numbers.ts";
import { askMuch, sameKeys } from "./slow_clients.ts";

const MIB = 1 << 20;

function encodeLine(text: string): Uint8Array {
  return new TextEncoder().encode(`${text}\r\n`);
}

Deno.test("server buffers few of the replies to one read", async () => {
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

Deno.test("server streams a long MGET in little memory, and then the later replies", async () => {
  const flags = ["--client-output-bytes-max", "16mb", "--maxmemory", "1gb"];
  await using server = await startServer({ workers: 1, flags });
  using other = await connect(server.port);
  using client = await connect(server.port, { timeoutMs: 60_000 });
  const value = payload(10_000, 1), count = 40_000;
  await other.command("SET", "k", value);
  await other.command("SET", "hole", "1");
  const names = sameKeys(count).with(count - 1, "nosuch").with(777, "hole");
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

Deno.test("EXEC replaces replies beyond the limit with errors, and runs the rest", async () => {
  const flags = ["--client-output-bytes-max", "16mb", "--maxmemory", "1gb"];
  await using server = await startServer({ workers: 1, flags });
  using other = await connect(server.port);
  using client = await connect(server.port);
  await other.command("SET", "k", payload(10_000, 1));
  const bytesBefore = await infoNumber(other, "used_memory_rss");
  const queued = [
    ["SET", "a", "1"],
    ["MGET", ...sameKeys(100_000)],
    ["INCR", "a"],
    ["MGET", "a", "b"],
  ];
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

Deno.test("server's memory stays bounded under 200 clients with 1 MiB of unread replies each", async () => {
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
    assert.equal(plain(await other.command("PING")), "+PONG");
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
