// suite: long
// Values on disk through the engine: particular commands, cache rules, and stalled disks and clients.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { ValueReader } from "../../../src/disk_cache/value_reader.ts";
import { HTTP_STALL_MS_FULL } from "../../../src/limits.ts";
import { plain } from "../../support/clients/reply_parser.ts";
import { HttpPath } from "../../support/engine/http_path.ts";
import { SkippingClock } from "../../support/faults/skipping_clock.ts";
import { MIB, names, Server, test, valueOf } from "./disk_server.ts";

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

test("moving a value to disk does not trigger WATCH", async () => {
  const server = new Server();
  await server.ask("SET", "a", valueOf("a"));
  await server.ask("WATCH", "a");
  await server.mover.moveAll();
  const replies = await server.client.pipeline([["MULTI"], ["APPEND", "a", "x"], ["EXEC"]]);
  assert.deepEqual(plain(replies[2]), [8001]);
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

test("reads from a stalled disk fail, and succeed again once it answers", async () => {
  const { file, store } = new Server(), reader = new ValueReader(file, store.disk, 1);
  const stall = Promise.withResolvers<void>(), target = { piece: () => new Uint8Array(10) };
  const read = () => reader.read({ position: 0, lengthBytes: 10, checksum: 0, runId: 1 }, target);
  file.before = () => stall.promise;
  for (const problem of await Promise.all(Array.from({ length: 40 }, read))) {
    assert.match(problem!.reason, /no read has ended/);
  }
  assert.match((await read())!.reason, /earlier reads/);
  stall.resolve();
  await new Promise((resolve) => setTimeout(resolve, 0));
  assert.match((await read())!.reason, /other data/);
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
  assert.deepEqual(await server.ask("EVAL_RO", script, "0"), [valueOf("a"), [
    valueOf("a"),
    valueOf("a"),
  ]]);
  disk.raiseTail(disk.head);
  assert.equal(await server.ask("EXISTS", "a"), 1);
  assert.equal(await server.ask("GET", "a"), valueOf("a"));
  await server.check(true);
});
