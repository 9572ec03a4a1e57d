// Large values on a real server: intact, never mixed with concurrent writes, and always freed.

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { assertSameBytes, payload } from "../../support/data/payload.ts";
import { connect, encodeCommand, plain } from "../../support/clients/resp_client.ts";
import { until } from "../../support/polling.ts";
import { infoNumber, untilInfo } from "../../support/servers/server_numbers.ts";
import {
  client,
  LARGEST,
  MIB,
  pagesBefore,
  server,
  test,
  TIMEOUT_MS,
} from "./large_value_setup.ts";

function joined(...parts: Uint8Array[]): Uint8Array<ArrayBuffer> {
  return new Uint8Array(Buffer.concat(parts));
}

test("SET and GET transfer 64 MiB intact", async () => {
  const value = payload(LARGEST, 1);
  assert.equal(plain(await client.command("SET", "big", value)), "+OK");
  assert.equal(plain(await client.command("STRLEN", "big")), LARGEST);
  assertSameBytes(await client.command("GET", "big"), value);
  assert.ok(await infoNumber(client, "used_memory") < LARGEST * 1.1, "one copy in the store");
});

test("values at each size boundary stay intact under every full and partial read and write", async () => {
  const locksBefore = await infoNumber(client, "read_locks");
  for (const edge of [8_000, 16_384, 65_536, 131_072, 458_752]) {
    for (const bytes of [edge - 1, edge, edge + 1]) {
      const value = payload(bytes, bytes), more = payload(3, 9), from = bytes - 40;
      assert.equal(plain(await client.command("SET", "k", value)), "+OK");
      assert.equal(plain(await client.command("STRLEN", "k")), bytes);
      assertSameBytes(await client.command("GET", "k"), value);
      for (const [first, last] of [[0, -1], [1, -2], [from, -1], [8_160, 8_170], [0, 7_999]]) {
        const part = value.slice(first, last < 0 ? bytes + last + 1 : last + 1);
        assertSameBytes(await client.command("GETRANGE", "k", `${first}`, `${last}`), part);
      }
      const bit = plain(await client.command("GETBIT", "k", `${bytes * 8 - 1}`));
      assert.equal(bit, value[bytes - 1] & 1);
      assert.equal(plain(await client.command("GETBIT", "k", `${bytes * 8}`)), 0);
      await client.send(
        `MGET k none k\r\nMULTI\r\nGET k\r\nGETRANGE k ${from} -1\r\nEXEC\r\n`,
      );
      const [first, none, second] = await client.reply() as unknown[];
      assertSameBytes(first, value);
      assert.equal(none, null);
      assertSameBytes(second, value);
      for (const text of ["+OK", "+QUEUED", "+QUEUED"]) {
        assert.equal(plain(await client.reply()), text);
      }
      const [whole, part] = await client.reply() as unknown[];
      assertSameBytes(whole, value);
      assertSameBytes(part, value.slice(from));
      assert.equal(plain(await client.command("APPEND", "k", more)), bytes + 3);
      assertSameBytes(await client.command("GET", "k"), joined(value, more));
      assert.equal(plain(await client.command("SETRANGE", "k", `${bytes - 1}`, more)), bytes + 3);
      const changed = joined(value.slice(0, -1), more, more.slice(2));
      assertSameBytes(await client.command("GET", "k"), changed);
    }
  }
  // Above 458,752 bytes: GET and GETRANGE of nearly all, MGET once; and GET behind each change of the last three.
  const locks = await infoNumber(client, "read_locks") - locksBefore;
  assert.ok(locks <= 20, `${locks} reads took the lock`);
});

test("SET accepts options after a large value", async () => {
  const value = payload(3 * MIB, 2);
  const atMs = Date.now() + 1_000_000;
  assert.equal(plain(await client.command("SET", "k", value, "PXAT", String(atMs))), "+OK");
  assert.equal(await client.command("PEXPIRETIME", "k"), atMs);
  assertSameBytes(await client.command("GET", "k"), value);
  const next = payload(2 * MIB, 3);
  assertSameBytes(await client.command("SET", "k", next, "XX", "GET", "KEEPTTL"), value);
  assertSameBytes(await client.command("GET", "k"), next);
  assert.equal(await client.command("PEXPIRETIME", "k"), atMs);
});

test("a large value that its command does not store leaves no page behind", async () => {
  assert.equal(plain(await client.command("SET", "k", "old")), "+OK");
  const pages = await infoNumber(client, "used_memory_pages");
  // Above 64 KiB a value may be received straight into pages, below it is copied there when it is whole.
  for (const bytes of [5 * MIB, 20_000]) {
    const value = payload(bytes, 4);
    assert.equal(plain(await client.command("SET", "k", value, "NX")), null);
    assert.equal(plain(await client.command("SET", "none", value, "XX")), null);
    assert.equal(plain(await client.command("SETNX", "k", value)), 0);
    assert.equal(plain(await client.command("SET", "k", value, "EX", "0")), EXPIRE_ERROR);
    assert.equal(plain(await client.command("SET", "k", value, "NOPE")), "-ERR syntax error");
    assert.equal(plain(await client.command("SETEX", "k", "x", value)), NOT_AN_INTEGER);
    assert.match(
      String(plain(await client.command("NOSUCH", "k", value))),
      /^-ERR unknown command/,
    );
    assert.match(String(plain(await client.command("PUT", "k", value, "more"))), /wrong number/);
    assert.equal(plain(await client.command("MSET", "k", value, "odd")), MSET_ARITY);
    assert.equal(await infoNumber(client, "used_memory_pages"), pages);
    assert.equal(plain(await client.command("GET", "k")), "old");
  }
});
const EXPIRE_ERROR = "-ERR invalid expire time in 'set' command";
const NOT_AN_INTEGER = "-ERR value is not an integer or out of range";

test("a large value goes to the database that a SELECT before it chose", async () => {
  const value = payload(MIB, 5);
  const replies = await client.pipeline([["SELECT", "3"], ["SET", "k", value], ["SELECT", "0"]]);
  assert.deepEqual(replies.map(plain), ["+OK", "+OK", "+OK"]);
  assert.equal(plain(await client.command("EXISTS", "k")), 0);
  const [, got] = await client.pipeline([["SELECT", "3"], ["GET", "k"], ["SELECT", "0"]]);
  assertSameBytes(got, value);
});

test("a client that disconnects while it sends 64 MiB leaks no memory", async () => {
  for (const sentBytes of [100_000, 10 * MIB, LARGEST - 1, LARGEST, LARGEST + 1]) {
    {
      using gone = await connect(server.port);
      await gone.send(`*3\r\n$3\r\nSET\r\n$4\r\ngone\r\n$${LARGEST}\r\n`);
      const whole = new Uint8Array(LARGEST + 1).fill(13, LARGEST);
      await gone.send(whole.subarray(0, sentBytes));
    }
    await untilInfo(client, "connected_clients", 1);
    await untilInfo(client, "used_memory_pages", pagesBefore);
  }
  assert.equal(plain(await client.command("EXISTS", "gone")), 0);
});

test("a client that is killed while it sends 64 MiB leaks no memory", async () => {
  using victim = await connect(server.port);
  const id = String(plain(await victim.command("CLIENT", "ID")));
  await victim.send(`*3\r\n$3\r\nSET\r\n$4\r\ngone\r\n$${LARGEST}\r\n${"v".repeat(MIB)}`);
  await untilInfo(client, "client_value_bytes", LARGEST);
  assert.equal(plain(await client.command("CLIENT", "KILL", "ID", id)), 1);
  await victim.ended();
  await untilInfo(client, "client_value_bytes", 0);
});

test("a client that disconnects while it reads 64 MiB unpins the value", async () => {
  const value = payload(LARGEST, 6);
  assert.equal(plain(await client.command("SET", "big", value)), "+OK");
  {
    using gone = await connect(server.port);
    await gone.send("GET big\r\n");
    await gone.readRaw(MIB);
    assert.equal(await infoNumber(client, "pinned_blocks"), 1);
    assert.equal(plain(await client.command("DEL", "big")), 1);
  }
  await untilInfo(client, "pinned_blocks", 0);
  await untilInfo(client, "used_memory_pages", pagesBefore);
});

test("a read in progress is unaffected by an APPEND to its value", async () => {
  const old = payload(20 * MIB + 5, 12), tail = payload(MIB, 13);
  assert.equal(plain(await client.command("SET", "big", old)), "+OK");
  using slow = await connect(server.port, { timeoutMs: TIMEOUT_MS });
  await slow.send("GET big\r\n");
  await slow.readRaw(`$${old.length}\r\n`);
  for (let i = 1; i <= 5; i++) {
    const bytes = old.length + i * (MIB + 1);
    assert.equal(plain(await client.command("APPEND", "big", tail)), bytes - 1);
    assert.equal(plain(await client.command("APPEND", "big", "x")), bytes);
  }
  assertSameBytes(await slow.readRaw(old.length), old);
});

test("APPEND builds several MiB in steps of any size and in one go", async () => {
  const whole = payload(5 * MIB, 14);
  const steps = [1, 100, 16_000, 500, 16_384, 1, 65_535, 65_536, 100_000, 262_144, 262_145, MIB];
  let at = 0;
  for (const step of steps) {
    const reply = await client.command("APPEND", "steps", whole.subarray(at, at + step));
    at += step;
    assert.equal(plain(reply), at);
    assertSameBytes(await client.command("GET", "steps"), whole.subarray(0, at), `after ${step}`);
  }
  for (const first of [0, 1, 16_000, 17_000, 70_000]) {
    assert.equal(plain(await client.command("SET", "go", whole.subarray(0, first))), "+OK");
    const reply = await client.command("APPEND", "go", whole.subarray(first));
    assert.equal(plain(reply), whole.length);
    assertSameBytes(await client.command("GET", "go"), whole, `from ${first}`);
  }
  assert.equal(plain(await client.command("APPEND", "absent", whole)), whole.length);
  assertSameBytes(await client.command("GETDEL", "absent"), whole);
});

test("MSET and MGET handle a mix of large and small values", async () => {
  const sizes = [3 * MIB, 10, 100_000, 16_384, 16_385, 0, 70_000, MIB];
  const values = sizes.map((size, i) => payload(size, 20 + i));
  const pairs = values.flatMap((value, i) => [`m${i}`, value]);
  for (let round = 0; round < 2; round++) {
    assert.equal(plain(await client.command("MSET", ...pairs)), "+OK");
    const keys = [...sizes.map((_, i) => `m${i}`), "absent"];
    const got = await client.command("MGET", ...keys) as unknown[];
    assert.equal(got.length, keys.length);
    values.forEach((value, i) => assertSameBytes(got[i], value, keys[i]));
    assert.equal(got.at(-1), null);
  }
  assert.equal(plain(await client.command("MSET", ...pairs, "odd")), MSET_ARITY);
});
const MSET_ARITY = "-ERR wrong number of arguments for 'mset' command";

test("GETSET and GETDEL return the old large value", async () => {
  const first = payload(2 * MIB, 31), second = payload(3 * MIB, 32);
  assert.equal(plain(await client.command("GETSET", "k", first)), null);
  assertSameBytes(await client.command("GETSET", "k", second), first);
  assertSameBytes(await client.command("GETSET", "k", "small"), second);
  assert.equal(plain(await client.command("GETSET", "k", first)), "small");
  assertSameBytes(await client.command("GETDEL", "k"), first);
  assert.equal(plain(await client.command("EXISTS", "k")), 0);
});

test("a large value expires like a small one", async () => {
  const value = payload(2 * MIB, 33);
  assert.equal(plain(await client.command("PSETEX", "brief", "60", value)), "+OK");
  assert.equal(plain(await client.command("SET", "brief too", value, "PX", "60")), "+OK");
  await untilInfo(client, "used_memory_pages", pagesBefore); // by the background sweep alone
  assert.deepEqual(plain(await client.command("MGET", "brief", "brief too")), [null, null]);
});

test("one read batch may hold large values between small commands", async () => {
  const value = payload(70_000, 34);
  const commands = Array.from({ length: 60 }, (_, i) => [
    ["SET", `k${i}`, value],
    ["GET", `k${i}`],
    ["INCR", "n"],
    ["APPEND", `k${i}`, value],
    ["STRLEN", `k${i}`],
  ]).flat();
  const replies = await client.pipeline(commands);
  for (let i = 0; i < 60; i++) {
    assert.equal(plain(replies[i * 5]!), "+OK");
    assertSameBytes(replies[i * 5 + 1], value);
    assert.equal(plain(replies[i * 5 + 2]!), i + 1);
    assert.equal(plain(replies[i * 5 + 3]!), 140_000);
    assert.equal(plain(replies[i * 5 + 4]!), 140_000);
  }
});

test("server continues a pipeline after a large value when the later commands yield", async () => {
  const value = payload(3 * MIB, 9), set = encodeCommand(["SET", "large", value]);
  using other = await connect(server.port);
  const after = ["DEBUG SLEEP 0.02", "GET large", "DEBUG SLEEP 0.02", "STRLEN large", "PING"];
  for (let round = 0; round < 3; round++) {
    // The value is under way before its end comes, together with all that follows it.
    const bytesBefore = await infoNumber(other, "total_net_input_bytes");
    await client.send(set.subarray(0, MIB));
    await until(
      "the value's first part has come",
      () => infoNumber(other, "total_net_input_bytes"),
      (bytes) => bytes - bytesBefore > MIB / 2,
    );
    const rest = new Uint8Array(set.length - MIB + 200);
    rest.set(set.subarray(MIB));
    const { written } = new TextEncoder().encodeInto(
      `${after.join("\r\n")}\r\n`,
      rest.subarray(set.length - MIB),
    );
    await client.send(rest.subarray(0, set.length - MIB + written));
    assert.equal(plain(await client.reply()), "+OK");
    assert.equal(plain(await client.reply()), "+OK");
    assertSameBytes(await client.reply() as Uint8Array, value);
    assert.equal(plain(await client.reply()), "+OK");
    assert.equal(plain(await client.reply()), value.length);
    assert.equal(plain(await client.reply()), "+PONG");
  }
});
