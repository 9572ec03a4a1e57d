// The disk cache through the engine, with a file in memory: values stay correct, and no key is lost.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { plain } from "../../support/clients/reply_parser.ts";
import { names, Server, test, valueOf } from "./disk_server.ts";

test("commands that need no value do not read the disk", async () => {
  const server = new Server();
  await server.putOnDisk(names(3));
  const replies = await server.client.pipeline(
    ("EXISTS k0,TYPE k0,STRLEN k0,EXPIRE k0 99,OBJECT ENCODING k0,SETNX k0 a,SET k1 a,DEL k2," +
      "MULTI,SET k0 b NX,TTL k0,EXEC").split(",").map((line) => line.split(" ")),
  );
  assert.deepEqual(replies.slice(0, 8).map(plain), [1, "+string", 8000, 1, "raw", 0, "+OK", 1]);
  assert.deepEqual(await server.ask("SCAN", "0", "TYPE", "string", "MATCH", "k0", "COUNT", "999"), [
    "0",
    ["k0"],
  ]);
  assert.equal(server.file.reads, 0);
  await server.check();
});

test("a copy is not used once its key has changed", async () => {
  for (const change of ["SET a new", "FLUSHALL", "SWAPDB 0 1"]) {
    const server = new Server();
    await server.putOnDisk(["a"]);
    server.file.before = async () => void await server.connect().command(...change.split(" "));
    assert.equal(await server.ask("GET", "a"), change === "SET a new" ? "new" : null);
  }
});

test("a value that changes while it is written to disk stays in memory", async () => {
  for (const length of [5000, 20_000, 500_000]) {
    const server = new Server(), expected = `!${valueOf("a", length).slice(1)}`;
    await server.ask("SET", "a", valueOf("a", length));
    server.file.before = (operation) => {
      if (operation === "sync") server.path.replies("SETRANGE a 0 !\r\n");
    };
    server.mover.moveBatch();
    assert.equal(server.store.diskTotals().values, 0);
    assert.equal(await server.ask("GET", "a"), expected);
    await server.check();
  }
});

test("corrupt values and read errors are misses, with one log line", async () => {
  const server = new Server(), warnings: string[] = [];
  server.path.engine.services.log = (_, text) => warnings.push(text);
  await server.putOnDisk(names(5));
  const file = Buffer.from(server.file.bytes.buffer);
  for (const key of names(5)) file[file.indexOf(valueOf(key))] ^= 1;
  assert.equal(await server.ask("GET", "k0"), null);
  assert.equal(await server.ask("APPEND", "k1", "x"), 1);
  server.file.before = () => Promise.reject(new Error("EIO"));
  assert.deepEqual(await server.ask("MGET", "k2", "k1"), [null, "x"]);
  assert.deepEqual(plain((await server.client.pipeline([["MULTI"], ["GET", "k3"], ["EXEC"]]))[2]), [
    null,
  ]);
  assert.deepEqual((await server.ask("KEYS", "*") as string[]).sort(), ["k1", "k4"]);
  assert.equal(server.store.disk.counter("read_failed"), 4);
  assert.equal(warnings.length, 1);
  assert.match(warnings[0], /checksum is wrong/);
  await server.check();
});

test("a transaction loses no key if its values move to disk one by one while it waits", async () => {
  const server = new Server(), client = server.connect(), disk = server.path.engine.disk!;
  const keys = names(20), later = keys.slice(1), startWait = disk.wait.bind(disk);
  await server.putOnDisk([keys[0]]);
  disk.wait = () => {
    const wait = startWait();
    return Object.assign(wait, {
      done: wait.done.then(() => server.putOnDisk(later.splice(0, 1))),
    });
  };
  await client.command("MULTI");
  for (const key of keys) await client.command("APPEND", key, "x");
  assert.deepEqual(plain(await client.command("EXEC")), keys.map(() => 8001));
});

test("a transaction that reads from disk loses no key to eviction ahead of its writes", async () => {
  const server = new Server("--maxmemory 8mb"), keys = names(50);
  await server.putOnDisk(["cold"]);
  for (const key of keys) await server.ask("SET", key, valueOf(key, 64_000));
  // The bound on the effects of these commands exceeds the free memory. Their writes fit.
  const appends = Array.from({ length: 400 }, () => ["APPEND", "cold", "x"]);
  const replies = await server.client.pipeline([
    ["MULTI"],
    ...appends,
    ["EXISTS", ...keys],
    ["EXEC"],
  ]);
  assert.deepEqual(plain(replies.at(-1)!), [...appends.map((_, i) => 8001 + i), keys.length]);
  assert.equal(server.store.totals().evicted, 0);
  await server.check();
});
