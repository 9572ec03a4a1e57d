// suite: test
// The disk cache through the engine, with a file in memory: commands, failing disks and eviction.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import type { DemoterOptions } from "../../../src/disk_cache/demoter.ts";
import { ValueReader } from "../../../src/disk_cache/value_reader.ts";
import { HTTP_STALL_MS_FULL } from "../../../src/limits.ts";
import { plain } from "../../support/clients/reply_parser.ts";
import { DiskMover } from "../../support/engine/disk_mover.ts";
import { EngineClient } from "../../support/engine/engine_client.ts";
import { HttpPath } from "../../support/engine/http_path.ts";
import { ReplayedPath } from "../../support/engine/replayed_path.ts";
import { SkippingClock } from "../../support/faults/skipping_clock.ts";
import { checkInvariants } from "../../support/store/store_invariants.ts";

const MIB = 2 ** 20;
const valueOf = (name: string | number, length = 8000) => "".padEnd(length, `${name};`);

class Server extends ReplayedPath {
  readonly store = this.path.engine.store;
  readonly file = this.path.cacheFile!;
  readonly client = this.connect();
  readonly mover: DiskMover;

  constructor(flags = "", options: Partial<DemoterOptions> = {}) {
    super(`--maxmemory 16mb --disk-cache 64mb ${flags}`.trim().split(" "), 2 ** 24);
    this.mover = new DiskMover(this, options);
  }

  connect(): EngineClient {
    return new EngineClient(this.path.engine, () => this.write());
  }

  async ask(...words: string[]): Promise<unknown> {
    const reply = plain(await this.client.command(...words));
    this.write();
    return reply;
  }

  async putOnDisk(keys: readonly string[], length?: number): Promise<void> {
    for (const key of keys) {
      await this.ask("SET", key, valueOf(key, length));
      if (this.store.account.usedBytes > 8 * MIB) await this.mover.moveAll();
    }
    await this.mover.moveAll();
  }

  /** Writes values while the disk thread and the sweep run as they would by themselves. */
  async fill(prefix: string, count: number, length?: number): Promise<void> {
    for (let i = 0; i < count; i++) {
      assert.equal(await this.ask("SET", `${prefix}${i}`, valueOf(i, length)), "+OK");
      while (this.mover.step() === 0);
      await this.path.engine.disk!.sweep();
    }
  }

  /** Nothing has leaked, and the WAL restores the same keys. */
  async check(checksStore = false): Promise<void> {
    await this.path.engine.services.yieldToClients();
    assert.equal(this.replayed(1), this.state);
    assert.equal(this.store.totals().clientValueBytes, 0);
    assert.equal(this.store.totals().pinnedBlocks, 0);
    assert.equal(this.store.disk.transitUnits, 0);
    if (checksStore) checkInvariants(this.store);
  }
}

function test(name: string, fn: () => Promise<void>): void {
  Deno.test({ name, fn, sanitizeOps: false, sanitizeResources: false });
}

const names = (count: number) => Array.from({ length: count }, (_, i) => `k${i}`);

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

test("the second read brings a value back into memory, but DUMP and CLIENT NO-TOUCH do not", async () => {
  const server = new Server(), onDisk = () => server.store.diskTotals().values;
  await server.putOnDisk(["a"], 2 * MIB);
  const payload = await server.client.command("DUMP", "a");
  await server.ask("CLIENT", "NO-TOUCH", "ON");
  for (const words of ["DUMP a", "GET a", "GET a", "CLIENT NO-TOUCH OFF", "GET a"]) {
    await server.client.command(...words.split(" "));
  }
  await server.check();
  assert.equal(onDisk(), 1);
  assert.equal(await server.ask("GET", "a"), valueOf("a", 2 * MIB));
  await server.check();
  assert.equal(onDisk(), 0);
  assert.deepEqual(await server.client.command("DUMP", "a"), payload);
});

test("a long DUMP starts again if its value moves to disk meanwhile", async () => {
  const server = new Server();
  await server.ask("SET", "a", valueOf("a", 3 * MIB));
  const expected = await server.client.command("DUMP", "a"),
    dumping = server.client.command("DUMP", "a");
  assert.ok(server.mover.moveBatch());
  assert.deepEqual(await dumping, expected);
  await server.check();
});

test("a pipeline's values are read together, and MGET reads any number", async () => {
  const server = new Server(), keys = names(1200);
  await server.putOnDisk(keys, 4096);
  let running = 0, most = 0;
  server.file.before = async () => {
    most = Math.max(most, ++running);
    await null;
    running--;
  };
  // Stop the clock, because a slow batch yields, and then reads its remaining values again.
  const { now } = performance, nowMs = performance.now();
  performance.now = () => nowMs;
  const replies = await server.client.pipeline(keys.slice(0, 100).map((key) => ["GET", key]))
    .finally(() => performance.now = now);
  assert.deepEqual(replies.map(plain), keys.slice(0, 100).map((key) => valueOf(key, 4096)));
  assert.ok(most > 8 && server.file.reads === 100, `${most} at once, ${server.file.reads} in all`);
  assert.deepEqual(await server.ask("MGET", ...keys), keys.map((key) => valueOf(key, 4096)));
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

test("moving a value to disk does not trigger WATCH", async () => {
  const server = new Server();
  await server.ask("SET", "a", valueOf("a"));
  await server.ask("WATCH", "a");
  await server.mover.moveAll();
  const replies = await server.client.pipeline([["MULTI"], ["APPEND", "a", "x"], ["EXEC"]]);
  assert.deepEqual(plain(replies[2]), [8001]);
});

test("a script's undeclared key is evicted when its value is needed", async () => {
  const server = new Server();
  await server.putOnDisk(["a", "b"]);
  const script =
    "return {redis.call('strlen', 'b'), redis.call('get', KEYS[1]), redis.call('get', 'b')}";
  assert.deepEqual(await server.ask("EVAL", script, "1", "a"), [8000, valueOf("a"), null]);
  assert.deepEqual(await server.ask("KEYS", "*"), ["a"]);
  assert.equal(server.store.disk.counter("not_loaded"), 1);
  await server.check();
});

test("VECGET and the patterns of SORT read values on disk", async () => {
  const server = new Server();
  await server.putOnDisk(["v1", "v2"], 4096);
  const ids = Buffer.from(BigInt64Array.of(2n, 3n, 1n).buffer).toString("latin1");
  assert.deepEqual(await server.ask("VECGET", "FP32", "1024", "PREFIX", "v", "IDS", ids), [
    valueOf("v2", 4096) + "\0".repeat(4096) + valueOf("v1", 4096),
    "\x01\0\x01",
  ]);
  await server.ask("RPUSH", "list", "2", "1");
  const sorted = await server.ask("SORT", "list", "BY", "v*", "ALPHA", "GET", "v*");
  assert.deepEqual(sorted, [valueOf("v1", 4096), valueOf("v2", 4096)]);
});

test("a command that reads more than 128 MiB from disk gets errors, and loses nothing", async () => {
  const server = new Server("--disk-cache 256mb --cache-rule *\tpersist=no"), keys = names(34);
  await server.putOnDisk(keys, 4 * MIB);
  const script =
    "local t = {} for i, k in ipairs(KEYS) do t[i] = redis.pcall('getrange', k, 0, 1) end return t";
  const replies = await server.ask("EVAL", script, "34", ...keys) as string[];
  assert.deepEqual(replies.slice(0, 32), keys.slice(0, 32).map((key) => key.slice(0, 2)));
  assert.match(replies[33], /TOOLARGE/);
  assert.equal(await server.ask("DBSIZE"), 34);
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

test("reads from a stalled disk fail, and succeed again once it answers", async () => {
  const { file, store } = new Server(), reader = new ValueReader(file, store.disk, 1);
  const stall = Promise.withResolvers<void>(), target = { piece: () => new Uint8Array(10) };
  const read = () => reader.read({ position: 0, lengthBytes: 10, checksum: 0, runId: 1 }, target);
  file.before = () => stall.promise;
  for (const problem of await Promise.all(Array.from({ length: 40 }, read))) {
    assert.match(problem!, /no read has ended/);
  }
  assert.match((await read())!, /earlier reads/);
  stall.resolve();
  await new Promise((resolve) => setTimeout(resolve, 0));
  assert.match((await read())!, /other data/);
});

test("a client that leaves while its value is read holds no memory", async () => {
  const server = new Server(), client = server.connect();
  await server.putOnDisk(["a"], MIB);
  server.file.before = () => {
    client.session.isClosing = true;
    client.close();
  };
  await client.pipeline([["APPEND", "a", "x"]]);
  assert.equal(await server.ask("STRLEN", "a"), MIB);
  await server.check();
});

test("while the disk cannot be written, large values are evicted and keys on disk stay", async () => {
  let nowMs = Date.now();
  const server = new Server("", { nowMs: () => nowMs }), { disk } = server.store;
  await server.putOnDisk(names(50));
  await server.ask("SET", "small", "1");
  server.file.before = (operation) => {
    if (operation === "write") throw new Error("ENOSPC");
  };
  await server.fill("a", 300, 100_000);
  assert.ok(disk.counter("disk_failed") > 100 && disk.status === "failed");
  assert.equal(await server.ask("EXISTS", "small", ...names(50)), 51);
  assert.equal(server.mover.logged.length, 1);
  assert.match(server.mover.logged[0], /cannot be written \(ENOSPC\)/);
  server.file.before = () => {};
  nowMs += 1000;
  await server.fill("b", 1, 100_000);
  assert.equal(disk.status, "ok");
  await server.check();
});

test("the write limit allows an hour's share at once, and more as time passes", async () => {
  let nowMs = Date.now();
  const server = new Server("", { nowMs: () => nowMs, bytesPerDayMax: 48 * MIB }),
    { disk } = server.store;
  await server.fill("a", 250, 100_000);
  assert.ok(disk.counter("writtenBytes") < 3.2 * MIB && disk.counter("write_limit") > 30);
  nowMs += 3_600_000;
  await server.fill("b", 50, 100_000);
  assert.ok(disk.counter("writtenBytes") > 4 * MIB && disk.counter("writtenBytes") < 5.4 * MIB);
  assert.equal(server.mover.logged.length, 1);
});

test("small keys and keys under evict=no stay in memory, and nothing is evicted while the disk has room", async () => {
  const server = new Server("--cache-rule kept*\tevict=no");
  await server.client.pipeline([
    ["SET", "kept", valueOf("kept")],
    ...names(2000).map((key) => ["SET", key, "1"]),
  ]);
  await server.fill("a", 1500, 30_000);
  assert.equal(server.store.totals().evicted, 0);
  assert.equal(await server.ask("GET", "kept"), valueOf("kept"));
  assert.equal(server.file.reads, 0);
  await server.check(true);
});

test("the ring evicts its oldest values, and EXISTS does not report those that go next", async () => {
  const server = new Server("--disk-cache 8mb"), { disk } = server.store, keys = names(400);
  for (const key of keys) await server.putOnDisk([key], 30_000);
  const kept = Number(await server.ask("DBSIZE"));
  assert.ok(kept > 200 && kept + disk.counter("disk_full") === 400, String(kept));
  const reported = Number(await server.ask("EXISTS", ...keys));
  assert.ok(reported < kept && reported >= kept - 17, `${reported} of ${kept}`);
  await server.putOnDisk(["x0", "x1", "x2", "x3", "x4"], 100_000);
  assert.deepEqual(
    await server.ask("MGET", ...keys.slice(-reported)),
    keys.slice(-reported).map((key) => valueOf(key, 30_000)),
  );
  await server.check();
});

test("keys on disk take at most half of the memory", async () => {
  const server = new Server("--maxmemory 4mb --disk-cache-min-bytes 256"), long = "k".repeat(900);
  await server.fill(long, 9000, 400);
  assert.ok(server.store.diskTotals().keyBytes < 2.5 * MIB);
  assert.ok(server.store.disk.counter("memory_full") > 1000);
  assert.equal(await server.ask("GET", `${long}8999`), valueOf(8999, 400));
  await server.check();
});

test("stale small keys do not crowd large values out of memory and disk", async () => {
  const server = new Server("--maxmemory 8mb");
  await server.fill("small", 5000, 2000);
  await server.fill("a", 1000, 20_000);
  assert.ok(Number(await server.ask("EXISTS", ...names(1000).map((_, i) => `a${i}`))) > 950);
  await server.check();
});

test("the disk thread stops backing off when large values replace small keys", async () => {
  const server = new Server("--maxmemory 8mb"), { demoter } = server.mover;
  await server.fill("small", 5000, 2000);
  assert.ok(demoter.step()! > 0);
  assert.equal(demoter.isSampleOutdated, false);
  for (let i = 0; i < 20; i++) await server.ask("SET", `a${i}`, valueOf(0, 100_000));
  assert.equal(demoter.isSampleOutdated, true);
});

test("a write waits for the disk thread while that keeps up, and otherwise evicts", async () => {
  const server = new Server("", { waitMs: 60_000 }), { disk, account } = server.store;
  server.mover.step();
  let count = 0;
  while (disk.hasRoom(account, 1, 101_000)) {
    await server.ask("SET", `k${count++}`, valueOf(0, 100_000));
  }
  const writing = server.ask("SET", "next", valueOf(0, 100_000));
  assert.equal(disk.counter("writeWaits"), 1);
  while (server.mover.step() === 0);
  assert.equal(await writing, "+OK");
  assert.equal(server.store.totals().evicted, 0);
  const warnings: string[] = [];
  server.path.engine.services.log = (_, text) => warnings.push(text);
  disk.readyUntilMs = 1;
  for (let i = 0; i < 50; i++) await server.ask("SET", `k${count++}`, valueOf(0, 100_000));
  assert.ok(disk.counter("disk_behind") > 0);
  assert.match(warnings.join("\n"), /^the disk cache has not written a batch.*$/);
});

test("persist=no keys move to disk and back without the WAL", async () => {
  const server = new Server("--cache-rule *\tpersist=no");
  await server.putOnDisk(["a"]);
  assert.equal(await server.ask("APPEND", "a", "x"), 8001);
  await server.mover.moveAll();
  assert.equal(server.store.diskTotals().values, 1);
  assert.doesNotMatch(server.replayed(1), /a/);
});

test("stalled HTTP readers are dropped early once they hold the memory for reads", async () => {
  const server = new Server(), http = new HttpPath({ path: server.path });
  const { account } = server.store, keys = names(8), stalled: Response[] = [];
  await server.putOnDisk(keys, 2 * MIB);
  using clock = new SkippingClock();
  const sweepAfter = (ms: number) => (clock.skip(ms), http.service.sweep());
  const get = (key: string) => http.request(`/v1/keys/${key}`);

  const slow = await get("k0");
  sweepAfter(HTTP_STALL_MS_FULL);
  assert.ok(
    await slow.text() === valueOf("k0", 2 * MIB),
    "a stall is harmless while memory is free",
  );

  while (account.hasRoomForClients) {
    assert.ok(stalled.length < keys.length - 1);
    stalled.push(await get(keys[stalled.length + 1]));
  }
  await server.path.engine.services.yieldToClients();
  sweepAfter(HTTP_STALL_MS_FULL - 1);
  assert.equal(account.hasRoomForClients, false);
  sweepAfter(1);
  assert.equal(account.hasRoomForClients, true);
  for (const response of stalled) await assert.rejects(response.text(), /not read for 2 s/);
  await server.check();
});

test("a write to a large value on disk needs no memory for the copy that was read", async () => {
  const server = new Server();
  await server.putOnDisk(names(100));
  await server.putOnDisk(["big"], 10 * MIB);
  await server.ask("SET", "small", "1");
  assert.equal(await server.ask("APPEND", "big", "x"), 10 * MIB + 1);
  assert.equal(server.store.totals().evicted, 0);
  await server.check();
});

test("a write needs no memory for an evicted value that the disk thread still holds", async () => {
  const server = new Server();
  await server.putOnDisk(names(100));
  await server.ask("SET", "big", valueOf("big", 10 * MIB));
  server.file.before = (operation) => {
    if (operation === "sync") server.path.replies(`SETRANGE next ${10 * MIB} x\r\n`);
  };
  server.mover.moveBatch();
  assert.equal(await server.ask("EXISTS", "next", ...names(100)), 101);
  await server.check();
});

test("keys on disk are not evicted for memory that they cannot free", async () => {
  const server = new Server(), { store } = server;
  await server.putOnDisk(names(100));
  const otherWrite = store.stage(store.shards[0], 10 * MIB)!;
  assert.match(String(await server.ask("SETRANGE", "a", `${10 * MIB}`, "x")), /OOM/);
  otherWrite.discard();
  await server.ask("SET", "small", "1");
  const upload = store.stageReceived(store.shards[0], 10 * MIB)!;
  assert.match(String(await server.ask("SETRANGE", "a", `${10 * MIB}`, "x")), /OOM/);
  upload.discard();
  assert.equal(store.totals().evicted, 0);
});

test("RENAME, MOVE and COPY leave values on disk, and evict nothing", async () => {
  const server = new Server(), keys = names(30);
  await server.putOnDisk(keys, MIB);
  assert.equal(await server.ask("COPY", "k0", "copy"), 1);
  assert.equal(await server.ask("MOVE", "copy", "1"), 1);
  assert.equal(server.file.reads, 0);
  await server.client.pipeline([["MULTI"], ...keys.map((key) => ["RENAME", key, `new${key}`]), [
    "EXEC",
  ]]);
  assert.equal(server.store.diskTotals().values, 31);
  assert.ok(await server.ask("GET", "newk7") === valueOf("k7", MIB));
  await server.check(true);
});

test("keys that share a value on disk change independently", async () => {
  const server = new Server();
  await server.putOnDisk(["a"]);
  const replies = await server.client.pipeline(
    "MULTI,RENAME a b,COPY b c,APPEND c x,MGET a b c,EXEC".split(",").map((line) =>
      line.split(" ")
    ),
  );
  assert.deepEqual(plain(replies[5]), ["+OK", 1, 8001, [null, valueOf("a"), `${valueOf("a")}x`]]);
  await server.check(true);
});

test("RENAME brings a value into memory for evict=no, or if its region is being emptied", async () => {
  const server = new Server("--cache-rule kept*\tevict=no"), { disk } = server.store;
  await server.putOnDisk(["a", "b"]);
  await server.ask("RENAME", "a", "kept");
  disk.raiseTail(disk.head);
  await server.ask("RENAME", "b", "c");
  await server.path.engine.disk!.sweep();
  assert.deepEqual(await server.ask("MGET", "kept", "c"), [valueOf("a"), valueOf("b")]);
  await server.check();
});

test("scripts and EXISTS evict nothing during CLIENT PAUSE", async () => {
  const server = new Server(), { disk } = server.store;
  await server.putOnDisk(["a"]);
  await server.ask("CLIENT", "PAUSE", "600000", "WRITE");
  const script = "return {redis.call('get', 'a'), redis.call('mget', 'a', 'a')}";
  assert.deepEqual(await server.ask("EVAL_RO", script, "0"), [null, [null, null]]);
  disk.raiseTail(disk.head);
  assert.equal(await server.ask("EXISTS", "a"), 1);
  assert.equal(await server.ask("GET", "a"), valueOf("a"));
  await server.check(true);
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
