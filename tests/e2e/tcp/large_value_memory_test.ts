// suite: long, alone
// The memory and CPU time that large values cost, up to the size limit.
import assert from "node:assert/strict";
import { assertSameBytes, payload } from "../../support/data/payload.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { startServer } from "../../support/servers/server.ts";
import { infoNumber, readInfo } from "../../support/servers/server_numbers.ts";
import { client, LARGEST, MIB, server, test, TIMEOUT_MS } from "./large_value_setup.ts";

test("a slow reader gets the old value whole while its key is overwritten and deleted", async () => {
  const old = payload(LARGEST, 7);
  assert.equal(plain(await client.command("SET", "big", old)), "+OK");
  using slow = await connect(server.port, { timeoutMs: TIMEOUT_MS });
  await slow.send("GET big\r\nSTRLEN big\r\n");
  const parts = [await slow.readRaw(`$${LARGEST}\r\n`), await slow.readRaw(1000)];
  for (let seed = 8; seed < 11; seed++) { // what is freed by mistake would be written over
    assert.equal(plain(await client.command("SET", "big", payload(LARGEST, seed))), "+OK");
    parts.push(await slow.readRaw(4 * MIB));
  }
  assert.equal(plain(await client.command("APPEND", "big", "tail")), LARGEST_REFUSED);
  assert.equal(plain(await client.command("DEL", "big")), 1);
  assert.equal(plain(await client.command("SET", "other", payload(LARGEST, 11))), "+OK");
  const read = parts.slice(1).reduce((total, part) => total + part.length, 0);
  parts.push(await slow.readRaw(LARGEST - read));
  let at = 0;
  for (const part of parts.slice(1)) {
    assertSameBytes(part, old.subarray(at, at + part.length), `part at ${at}`);
    at += part.length;
  }
  assert.equal(new TextDecoder().decode(await slow.readRaw(2)), "\r\n");
  assert.equal(typeof plain(await slow.reply()), "number");
});
const LARGEST_REFUSED = "-ERR string exceeds maximum allowed size (proto-max-bulk-len)";

test("MSET of 1,500 values of 20,000 bytes is received without repeated copying", async () => {
  const value = payload(20_000, 29), keys = Array.from({ length: 1500 }, (_, i) => `g${i}`);
  const serverCpuMs = async () => (await readInfo(client)).number("used_cpu_user") * 1000;
  const startMs = await serverCpuMs();
  assert.equal(plain(await client.command("MSET", ...keys.flatMap((key) => [key, value]))), "+OK");
  // 30 MB, copied at each of 1,500 arguments, would be 22 GB: more than ten times as long.
  const tookMs = await serverCpuMs() - startMs;
  assert.ok(tookMs < 1500, `took ${tookMs} ms of CPU`);
  for (const got of await client.pipeline(keys.map((key) => ["GET", key]))) {
    assertSameBytes(got, value);
  }
});

test("MGET returns hundreds of large values within the memory for replies", async () => {
  const value = payload(500_000, 30), count = 400;
  assert.equal(plain(await client.command("SET", "v", value)), "+OK");
  const rssBefore = await infoNumber(client, "used_memory_rss");
  using reader = await connect(server.port, { timeoutMs: TIMEOUT_MS });
  const bulk = "$1\r\nv\r\n".repeat(count);
  await reader.send(`*${count + 1}\r\n$4\r\nMGET\r\n${bulk}`);
  let info = await readInfo(client);
  for (let i = 0; i < 500 && info.number("clients_output_buffer_bytes") === 0; i++) {
    info = await readInfo(client);
  }
  const waiting = info.number("clients_output_buffer_bytes");
  assert.ok(waiting > 0 && waiting < 2 * MIB, `${waiting} bytes`);
  assert.ok(info.number("used_memory_rss") - rssBefore < 100 * MIB);
  const got = await reader.reply() as unknown[];
  assert.equal(got.length, count);
  got.forEach((each, i) => assertSameBytes(each, value, `value ${i}`));
});

Deno.test("values of up to 512 MiB are taken by default, and no request takes more memory than the cache allows", async () => {
  await using server = await startServer({ workers: 1, flags: ["--maxmemory", "400mb"] });
  using client = await connect(server.port, { timeoutMs: TIMEOUT_MS });
  const limit = await client.command("CONFIG", "GET", "proto-max-bulk-len") as Uint8Array[];
  assert.equal(plain(limit[1]), "536870912");
  // A third of the cache at a time: it is received where it will be.
  for (const seed of [40, 41, 42]) {
    const value = payload(130 * MIB, seed);
    assert.equal(plain(await client.command("SET", "v", value)), "+OK");
    assertSameBytes(await client.command("GET", "v"), value);
  }
  assert.equal(plain(await client.command("APPEND", "v", payload(60 * MIB, 43))), 190 * MIB);
  // Half of maxmemory may be gathered for a command that is no SET, and nothing beyond maxmemory is stored.
  for (const [command, bytes] of [["APPEND", 210 * MIB], ["SET", 410 * MIB]] as const) {
    using sender = await connect(server.port);
    await sender.send(`*3\r\n$${command.length}\r\n${command}\r\n$1\r\nw\r\n$${bytes}\r\nbegin`);
    const error = /^-ERR Protocol error: request of \d+ bytes is too large: at most 210763776 /;
    assert.match(String(plain(await sender.reply())), error);
    await sender.ended();
  }
  assert.equal(plain(await client.command("DBSIZE")), 1);
});
