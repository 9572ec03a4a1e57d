// suite: long
// A backup in single steps, between which clients write. Its file must equal the data at its end.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { slotMask, slotOf } from "../../../../src/bytes/slots.ts";
import { KeySpool, type ServerState } from "../../../../src/commands/backup/key_spool.ts";
import {
  ALL_KEYS,
  type KeySelection,
  PointInTimeCopy,
} from "../../../../src/commands/backup/point_in_time_copy.ts";
import { CommandContext } from "../../../../src/commands/context/context.ts";
import { RdbFileReader } from "../../../../src/rdb/file_reader.ts";
import { RdbFileWriter } from "../../../../src/rdb/file_writer.ts";
import { readPayload } from "../../../../src/rdb/payload.ts";
import { RestoredStream, writeStream } from "../../../../src/rdb/stream.ts";
import { digestOf } from "../../../../src/rdb/value_digest.ts";
import { RdbWriter } from "../../../../src/rdb/writer.ts";
import { runNow } from "../../../../src/runtime/pacing.ts";
import { UnlinkedFile } from "../../../../src/startup/unlinked_file.ts";
import { Store } from "../../../../src/store/store.ts";
import { commandSequences, inFull } from "../../../contract/random_commands.ts";
import { DiskMover } from "../../../support/engine/disk_mover.ts";
import { EngineClient, errorOf } from "../../../support/engine/engine_client.ts";
import { EnginePath } from "../../../support/engine/engine_path.ts";
import { LoggedPath } from "../../../support/engine/logged_path.ts";
import fc from "../../../support/seeded_fast_check.ts";

type Contents = Map<string, unknown>;

const latin1 = (bytes: Uint8Array): string => Buffer.from(bytes).toString("latin1");
const range = (count: number): number[] => Array.from({ length: count }, (_, i) => i);

/** The digest ignores the order of a hash, but also a stream's times and counters. */
function describe(payload: Uint8Array, expiresAtMs: number): unknown {
  const value = readPayload(payload, Infinity);
  assert.notEqual(typeof value, "string", "the payload is valid");
  if (!(value instanceof RestoredStream)) return [expiresAtMs, digestOf(payload, 0)];
  const writer = new RdbWriter();
  writeStream(writer, value);
  return [expiresAtMs, latin1(writer.finish(0))];
}

class Server {
  readonly client: EngineClient;

  constructor(readonly path: EnginePath = new EnginePath(), beforeWaiting?: () => void) {
    this.client = new EngineClient(path.engine, beforeWaiting);
  }

  /** Runs commands that are separated by semicolons. */
  async run(lines: string): Promise<void> {
    const replies = await this.client.pipeline(lines.split(/;\s+/).map((line) => line.split(" ")));
    assert.deepEqual(replies.map(errorOf).filter((error) => error !== null), []);
  }

  async repeat(count: number, line: (i: number) => string): Promise<void> {
    await this.run(range(count).map(line).join("; "));
  }

  async contents(): Promise<Contents> {
    const client = new EngineClient(this.path.engine);
    const contents: Contents = new Map();
    for (const number of range(4)) {
      await client.command("SELECT", String(number));
      for (const key of (await client.command("KEYS", "*") as Uint8Array[]).map(latin1)) {
        const [payload, time] = await client.pipeline([["DUMP", key], ["PEXPIRETIME", key]]);
        const expiresAtMs = Math.min(Math.max(0, Number(time)), Number.MAX_SAFE_INTEGER);
        contents.set(`${number} ${key}`, describe(payload as Uint8Array, expiresAtMs));
      }
    }
    return contents;
  }
}

class Backup {
  /** The bytes that were written to the disk while writers were paused. */
  bytesWrittenInPause = 0;
  #isPaused = false;
  readonly spool = new KeySpool(() => {
    const file = new UnlinkedFile();
    file.write = (bytes, offset) => {
      if (this.#isPaused) this.bytesWrittenInPause += bytes.length;
      UnlinkedFile.prototype.write.call(file, bytes, offset);
    };
    return file;
  });
  readonly copy: PointInTimeCopy;
  state: ServerState | null = null;

  constructor(readonly server: Server, selection: KeySelection = ALL_KEYS) {
    const { engine } = server.path;
    const context = new CommandContext(engine.store, engine.services, null, engine);
    context.nowMs = engine.clock.nowMs();
    assert.ok(engine.store.changeMarks.tryBegin());
    this.copy = new PointInTimeCopy(context, this.spool, selection);
    engine.store.withWritersPaused = <Result>(read: () => Result): Result => {
      this.#isPaused = true;
      const result = Store.prototype.withWritersPaused.call(engine.store, read) as Result;
      this.#isPaused = false;
      return result;
    };
  }

  async step(sliceMs: number | undefined = 0): Promise<void> {
    const step = this.copy.advance(sliceMs);
    if (step.done) this.state = step.value;
    else await step.value;
  }

  /** Copies every key, and stops before the first pause. */
  async catchUp(): Promise<this> {
    while (!this.copy.pausesWriters) await this.step(Infinity);
    return this;
  }

  async contents(): Promise<Contents> {
    while (this.state === null) await this.step(Infinity);
    using spool = this.spool;
    this.server.path.engine.store.changeMarks.end();
    const chunks: Uint8Array[] = [];
    const writer = new RdbFileWriter((bytes) => chunks.push(bytes.slice()));
    spool.finish();
    runNow(
      spool.writeKeys(writer, this.state, { writesTableKey: () => true, writesOtherKeys: true }),
    );
    writer.finish();
    return readFile(Buffer.concat(chunks), this.server.path.clock.nowMs);
  }

  async assertCurrent(message?: string): Promise<void> {
    assert.deepEqual(await this.contents(), await this.server.contents(), message);
  }
}

function readFile(file: Buffer, nowMs: number): Contents {
  let at = 0;
  const reader = new RdbFileReader((into) => {
    const count = file.copy(into, 0, at);
    at += count;
    return count;
  });
  const contents: Contents = new Map();
  while (reader.next()) {
    const { database, key, expiresAtMs } = reader;
    const name = `${database} ${latin1(key)}`;
    const payload = new Uint8Array(reader.payloadBytes);
    reader.writePayload(payload, 0);
    assert.ok(!contents.has(name), `${name} is repeated`);
    if (expiresAtMs === 0 || expiresAtMs > nowMs) {
      contents.set(name, describe(payload, expiresAtMs));
    }
  }
  return contents;
}

Deno.test("a backup has the change of any command that runs after its keys were copied", async () => {
  const server = new Server();
  const commands = fc.sample(commandSequences, 30).flat();
  for (const words of commands) {
    const backup = await new Backup(server).catchUp();
    await server.client.pipeline([words.map((word) => latin1(inFull(word)))]);
    await backup.assertCurrent(words.join(" "));
  }
});

Deno.test("a backup has changes that raise no event, or that no key names", async () => {
  const server = new Server();
  await server.run(
    `XADD jobs 1 a 1; XADD jobs 2 a 2; XGROUP CREATE jobs g 0; XGROUP CREATECONSUMER jobs g c;
    XGROUP CREATECONSUMER jobs g d; JSON.SET doc $ [1]; SET p:1 1; SET text ${"ab".repeat(9000)}`,
  );
  for (
    const lines of [
      "XREADGROUP GROUP g c STREAMS jobs >",
      "XCLAIM jobs g d 0 1",
      "XACK jobs g 2",
      "XSETID jobs 7",
      "JSON.ARRAPPEND doc $ 2",
      "DELPREFIX p:",
      "SWAPDB 0 1; SET other 1",
      "FLUSHDB ASYNC; SET new 1",
      "MULTI; SWAPDB 0 1; SELECT 1; FLUSHDB; SELECT 0; EXEC",
      "FLUSHALL; SET text 2",
    ]
  ) {
    const backup = await new Backup(server).catchUp();
    await server.run(lines);
    await backup.assertCurrent(lines);
  }
});

Deno.test("a backup is current after writes between all of its steps", async () => {
  const server = new Server();
  await server.repeat(3000, (i) => `SET k${i} ${"v".repeat(500)}`);
  const backup = new Backup(server);
  for (let i = 0; i < 6000 && backup.state === null; i++) {
    // The index grows, and then shrinks.
    const resize = i < 300 ? "SETNX" : "DEL";
    await server.repeat(i < 600 ? 50 : 1, (j) => `${resize} passing${i % 300}:${j} 1`);
    await server.run(`SET k${i % 3000} ${i}; MOVE k${i * 7 % 3000} 1; SWAPDB 1 2`);
    await backup.step();
  }
  await backup.assertCurrent();
});

const LARGE_VALUES: Readonly<Record<string, (i: number) => string>> = {
  list: (i) => `RPUSH large element${i}`,
  hash: (i) => `HSET large field${i} ${i}`,
  "hash with TTLs": (i) => `HSETEX large EX 9000 FIELDS 1 field${i} ${i}`,
  set: (i) => `SADD large member${i}`,
  "sorted set": (i) => `ZADD large ${-i} member${i}`,
  stream: (i) => `XADD large ${i + 1} field ${"x".repeat(300)}`,
  string: (i) => `APPEND large ${String(i).padEnd(400, "x")}`,
};

for (const [type, add] of Object.entries(LARGE_VALUES)) {
  Deno.test(`a backup has a large ${type} that changes, moves or goes while it is read`, async () => {
    const server = new Server();
    let count = 9000;
    await server.repeat(count, add);
    await new Backup(server).assertCurrent("unchanged");
    for (
      const change of [
        () => add(count++),
        () => `RENAME large other${count++}; RENAME other${count - 1} large`,
        () => "RENAME large renamed",
        () => "FLUSHALL",
      ]
    ) {
      const backup = new Backup(server);
      while (backup.spool.length < 2000) await backup.step();
      await server.run(change());
      await backup.step();
      await backup.assertCurrent(change.toString());
    }
  });
}

Deno.test("a large value that changes all the time is read in full only once", async () => {
  const server = new Server();
  await server.repeat(50_000, (i) => `RPUSH jobs job${i}`);
  const payload = await server.client.command("DUMP", "jobs") as Uint8Array;
  const backup = new Backup(server);
  while (backup.state === null) {
    await server.run("LMOVE jobs jobs LEFT RIGHT");
    await backup.step();
  }
  assert.ok(backup.spool.length < 1.1 * payload.length, `${backup.spool.length} bytes`);
  await backup.assertCurrent();
});

Deno.test("a backup ends although all keys change between its time slices", async () => {
  const server = new Server();
  const rewrite = (round: number) => server.repeat(20_000, (i) => `SET k${i} ${round}`);
  await rewrite(0);
  const backup = new Backup(server);
  for (let round = 1; backup.state === null; round++) {
    await rewrite(round);
    const step = backup.copy.advance();
    if (step.done) backup.state = step.value;
  }
  await backup.assertCurrent();
});

Deno.test("a backup omits keys that have expired or been evicted since they were copied", async () => {
  const flags = ["--maxmemory", "4mb", "--maxmemory-policy", "allkeys-lru"];
  const server = new Server(new EnginePath(null, flags));
  await server.repeat(2000, (i) => `SET old${i} ${"v".repeat(500)}`);
  await server.run("SET brief 1 PX 5; HSET hash a 1 b 2; HPEXPIRE hash 5 FIELDS 1 a");
  const backup = await new Backup(server).catchUp();
  const { store, clock } = server.path.engine;
  server.path.clock.advance(10);
  for (const shard of store.shards) store.sweepAll(shard, clock.nowMs());
  await server.repeat(8000, (i) => `SET new${i} ${"v".repeat(500)}`);
  assert.ok(store.entryCounts(0).entries < 9000);
  await backup.assertCurrent();
});

Deno.test("a backup has the plain bytes of compressed values", async () => {
  const server = new Server(new EnginePath(null, ["--compress-min-bytes", "1kb"]));
  await server.repeat(50, (i) => `SET k${i} ${`text${i}`.repeat(2000)}`);
  assert.ok(server.path.engine.store.totals().compressedValues > 0);
  await new Backup(server).assertCurrent();
});

Deno.test("a backup omits expired keys and emptied hashes that are still stored", async () => {
  const server = new Server();
  await server.run("SET brief 1 PX 5; HSETEX hash PX 5 FIELDS 1 a 1; SET kept 1");
  server.path.clock.advance(10);
  assert.deepEqual([...(await new Backup(server).contents()).keys()], ["0 kept"]);
});

Deno.test("a backup has only the slots that its node serves at the point in time", async () => {
  const server = new Server();
  await server.run("SET given 1; SET kept 1");
  const backup = new Backup(server);
  while (backup.state === null) await backup.step();
  const slot = slotOf(Buffer.from("kept"));
  backup.state = { ...backup.state, slots: slotMask([[slot, slot]]) };
  assert.deepEqual([...(await backup.contents()).keys()], ["0 kept"]);
});

Deno.test("a backup of one database and a pattern follows SWAPDB", async () => {
  const server = new Server();
  await server.run("MSET a0 1 b0 1; SELECT 1; MSET a1 1 b1 1");
  const selection = { databases: [0], pattern: Buffer.from("a*") };
  const backup = await new Backup(server, selection).catchUp();
  await server.run("MSET a2 1 b2 1; SWAPDB 0 1; SET a3 1");
  assert.deepEqual([...(await backup.contents()).keys()].sort(), ["0 a1", "0 a2"]);
});

Deno.test("a pause waits for the disk only once it has copied 64 MiB", async () => {
  const server = new Server(new EnginePath(null, ["--maxmemory", "256mb"]));
  for (const count of [20, 24]) {
    const backup = await new Backup(server).catchUp();
    await server.repeat(count, (i) => `SETRANGE k${i} ${3 * 2 ** 20} ${count}`);
    await backup.assertCurrent();
    assert.equal(backup.bytesWrittenInPause > 0, count * 3 > 64, `${count} values`);
  }
});

Deno.test("a backup has the indexes of its databases at the point in time", async () => {
  const server = new Server(new EnginePath(null, [], { hasIndexMemory: true }));
  await server.run("SET key 1; FT.CREATE dropped SCHEMA a TAG");
  const selection = { databases: [0], pattern: null, omitsKeys: true } as const;
  const backup = await new Backup(server, selection).catchUp();
  await server.run("FT.DROPINDEX dropped; FT.CREATE new SCHEMA a TAG; SET late 1");
  await server.run("SELECT 1; FT.CREATE other SCHEMA a TAG");
  assert.equal((await backup.contents()).size, 0);
  assert.deepEqual(backup.state!.indexes.map(({ commands }) => commands[0][1]), ["new"]);
});

async function serverWithDiskValues(): Promise<Server> {
  const logged = new LoggedPath(["--disk-cache", "64mb", "--maxmemory", "32mb"], 1 << 22);
  const server = new Server(logged.path, () => logged.write());
  await server.repeat(20, (i) => `SET k${i} ${crypto.randomUUID().repeat(200)} EX 9000`);
  await new DiskMover(logged).moveAll();
  assert.equal(logged.path.engine.store.diskTotals().values, 20);
  return server;
}

Deno.test("a backup reads values from the disk cache, also in a pause", async () => {
  const server = await serverWithDiskValues();
  const backup = await new Backup(server).catchUp();
  await server.run("EXPIRE k1 7000; SET k2 changed; RENAME k3 renamed");
  await backup.assertCurrent();
  server.path.engine.services.diskReader!.close();
});

Deno.test("a backup fails if the disk cache cannot be read, but omits a corrupt value", async () => {
  const server = await serverWithDiskValues();
  const file = server.path.cacheFile!;
  file.readSync = (into) => into.fill(0).length;
  const corrupt = await new Backup(server).catchUp();
  await server.run("EXPIRE k1 7000");
  assert.equal((await corrupt.contents()).size, 19);
  file.readSync = () => assert.fail("the disk has stalled");
  const stalled = await new Backup(server).catchUp();
  await server.run("EXPIRE k2 7000");
  await assert.rejects(stalled.contents(), /"k2" in the disk cache cannot be read.*stalled/);
  await server.run("SET writable 1");
  server.path.engine.services.diskReader!.close();
});
