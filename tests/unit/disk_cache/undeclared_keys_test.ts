// suite: long
// Commands that cannot wait get their values from disk, and a slow disk costs no key.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { isDeepStrictEqual } from "node:util";
import { createMailboxMemory, ReadMailbox } from "../../../src/disk_cache/read_mailbox.ts";
import { plain } from "../../support/clients/reply_parser.ts";
import { MIB, names, Server, test, valueOf } from "./disk_server.ts";

const ID = Buffer.from(BigInt64Array.of(1n).buffer).toString("latin1");
const CALL_SCRIPT = "return redis.call(unpack(ARGV))";
const SORT = "SORT list BY k* ALPHA GET k*";
const CALLS = [
  "GET k1",
  "MGET k1 none k0 k1",
  "GETRANGE k1 5 9",
  "BITCOUNT k1",
  "DUMP k1",
  "GETEX k1 EX 99",
  "APPEND k1 x",
  "SETRANGE k1 3 x",
  "SET k1 x GET",
  "GETDEL k1",
  "BITOP XOR k2 k0 k1",
  "GETLEASE k1",
  SORT,
  `VECGET FP32 512 PREFIX k IDS ${ID}`,
];

function callUndeclared(server: Server, call: string): Promise<unknown> {
  return server.ask("EVAL", CALL_SCRIPT, "0", ...call.split(" "));
}

test("a script gets the same results for undeclared values on disk as in memory", async () => {
  const server = new Server();
  await server.ask("RPUSH", "list", "1", "0");
  for (const length of [2048, 600_000]) {
    for (const call of [...CALLS, "RENAME k1 k2", "COPY k1 k2", "INCR k1"]) {
      const results: unknown[] = [];
      for (const isOnDisk of [false, true]) {
        await server.ask("DEL", "k2");
        for (const key of names(2)) await server.ask("SET", key, valueOf(key, length));
        if (isOnDisk) await server.mover.moveAll();
        const reply = await server.client.command("EVAL", CALL_SCRIPT, "0", ...call.split(" "));
        results.push([reply, await server.ask("MGET", ...names(3))]);
      }
      assert.ok(isDeepStrictEqual(results[0], results[1]), `${call}, ${length}`);
    }
  }
  await server.check(true);
});

test("a script in a transaction reads its keys from disk after SELECT", async () => {
  const server = new Server(), script = "redis.call('select', 0) return redis.call('get', KEYS[1])";
  await server.putOnDisk(["a"]);
  const replies = await server.client.pipeline([
    ["SELECT", "1"],
    ["MULTI"],
    ["EVAL", script, "1", "a"],
    ["EXEC"],
  ]);
  assert.deepEqual(plain(replies[3]), [valueOf("a")]);
  await server.check();
});

test("a script that scans the disk cache holds one large value at a time", async () => {
  const server = new Server();
  await server.putOnDisk(names(40), MIB);
  let peakBytes = 0;
  server.file.before = () => {
    peakBytes = Math.max(peakBytes, server.store.account.clientBytes);
  };
  const script =
    "local n = 0 for i = 0, 159 do n = n + #redis.call('get', 'k' .. i % 40) end return n";
  assert.equal(await server.ask("EVAL", script, "0"), 160 * MIB);
  assert.equal(peakBytes, MIB);
  assert.equal(await server.ask("DBSIZE"), 40);
  await server.check();
});

test("a script gets an error if the disk does not answer, and a miss for a corrupt value", async () => {
  const server = new Server(), file = Buffer.from(server.file.bytes.buffer);
  await server.ask("RPUSH", "list", "1", "0");
  await server.putOnDisk(names(2), 2048);
  server.file.before = () => assert.fail("timed out");
  for (const call of CALLS) {
    assert.match(JSON.stringify(await callUndeclared(server, call)), /TRYAGAIN/, call);
  }
  assert.match(JSON.stringify(await server.ask(...SORT.split(" "))), /TRYAGAIN/);
  server.file.before = () => {};
  assert.equal(await server.countIntact(names(2), 2048), 2);
  file[file.indexOf(valueOf("k1", 2048))] ^= 1;
  assert.equal(await callUndeclared(server, "GET k1"), null);
  assert.equal(server.store.disk.counter("read_failed"), 1);
  await server.check();
});

test("a stalled disk is a miss for plain reads and otherwise an error, and costs no key", async () => {
  const server = new Server(), stall = Promise.withResolvers<void>();
  Object.assign(server.path.engine.services.diskReader!, { checkMs: 1 });
  await server.putOnDisk(names(2), 2048);
  server.file.before = () => stall.promise;
  assert.equal(await server.ask("GET", "k1"), null);
  assert.deepEqual(await server.ask("MGET", "k0", "k1"), [null, null]);
  for (const call of [...CALLS.slice(2, -2), "EVAL return(redis.call('get',KEYS[1])) 1 k1"]) {
    assert.match(JSON.stringify(await server.ask(...call.split(" "))), /^[^[]*TRYAGAIN/, call);
  }
  stall.resolve();
  await new Promise((resolve) => setTimeout(resolve, 0));
  assert.equal(await server.countIntact(names(2), 2048), 2);
  await server.check();
});

test("a key that moves to disk again during every wait is not evicted", async () => {
  const server = new Server();
  await server.putOnDisk(["a"]);
  server.file.before = (operation) => {
    if (operation === "read") return Promise.resolve().then(() => server.putOnDisk(["a"]));
  };
  assert.equal(plain(await server.connect().command("GET", "a")), null);
  assert.equal(await server.ask("DBSIZE"), 1);
});

test("a blocked client gets a value that RENAME leaves on disk, and holds no memory", async () => {
  const server = new Server();
  await server.putOnDisk(["a"]);
  await server.ask("GETLEASE", "b");
  const waiting = server.connect().command("GETLEASE", "b", "WAIT", "60000");
  await server.ask("RENAME", "a", "b");
  assert.equal((plain(await waiting) as unknown[])[1], valueOf("a"));
  await server.check();
});

test("ReadMailbox times out, and then fails at once until that read has ended", async () => {
  const mailbox = new ReadMailbox(createMailboxMemory(), 1);
  const read = (): number => mailbox.readSync(new Uint8Array(4096), 4096);
  assert.throws(read, /timed out/);
  assert.throws(read, /earlier read/);
  void mailbox.serve({ read: () => Promise.reject(new Error("EIO")) });
  await new Promise((resolve) => setTimeout(resolve, 0));
  assert.throws(read, /timed out/);
});
