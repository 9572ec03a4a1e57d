// suite: long
// The bulk paths of loading a snapshot give the same data as the server that wrote it, with few
// insertions of single elements.
import assert from "node:assert/strict";
import { EntryLoader } from "../../../src/persistence/entry_loader.ts";
import { recover } from "../../../src/wal/recovery/recovery.ts";
import { command, ReplayedPath } from "../../support/engine/replayed_path.ts";
import { SEED } from "../../support/seed.ts";
import { openStore, randomFrom, type StoreAccess } from "../../support/store/store_access.ts";
import { checkInvariants } from "../../support/store/store_invariants.ts";
import { stateOf } from "../../support/store/store_state.ts";

type Word = string | number;

const FLAGS = ["--maxmemory", "256mb"];
const random = randomFrom(SEED);

function repeat(server: ReplayedPath, count: number, wordsOf: (i: number) => Word[]): void {
  for (let from = 0; from < count; from += 50) {
    const length = Math.min(50, count - from);
    const commands = Array.from({ length }, (_, i) => command(...wordsOf(from + i)));
    assert.doesNotMatch(server.run(commands.join("")), /^-[A-Z]/m);
  }
}

/** Loads the snapshot, and the WAL if `withWal`. Returns the store, or the error. */
function load(
  server: ReplayedPath,
  withWal: boolean,
  mergeBytesMax = 2 ** 24,
  maxmemoryBytes = 2 ** 28,
): StoreAccess | string {
  server.sync();
  const access = openStore({ shardCount: 2, maxmemoryBytes, maxValueBytes: 2 ** 20 });
  const loader = new EntryLoader(access.store, 1024, undefined, 0, mergeBytesMax);
  const result = recover(server.disk, {
    take: (...args) => withWal || args[4] === 0 ? loader.take(...args) : null,
    endFrame: () => loader.endFrame(),
    applyDeferred: () => loader.applyDeferred(),
  });
  checkInvariants(access.store);
  return "error" in result ? result.error : access;
}

function contentsOf(loaded: StoreAccess | string): string {
  return typeof loaded === "string" ? assert.fail(loaded) : stateOf(loaded, null);
}

/** Returns a text that is usually short, and sometimes near a limit of the store's layouts. */
function textOf(i: number): string {
  const lengths = [30, 31, 127, 128, 512, 1024, 1025, 4097, 20_000];
  return `${i}`.padEnd(random.below(150) === 0 ? lengths[random.below(lengths.length)] : 0, "x");
}

const PLAIN_CASES = [
  ["createHash", "set", (i: number) => ["HSET", "k", `f${i}`, i]],
  ["createHash", "set", (i: number) => ["HSET", `k${i >> 7}`, `f${i}`, i]],
  ["createSet", "add", (i: number) => ["SADD", "k", i]],
  ["createSortedSet", "add", (i: number) => ["ZADD", "k", i % 1000 / 4, `m${i}`]],
  ["createList", "put", (i: number) => ["LPUSH", "k", i]],
  ["createStream", "add", (i: number) => ["XADD", "k", `${1.7e12 + (i >> 2)}-*`, "f", i]],
  [null, "lockWrite", (i: number) => ["HSET", `k${i >> 2}`, `f${i}`, i]],
  [null, "lockWrite", (i: number) => ["SET", `k${i}`, i]],
] as const;

for (const [create, method, wordsOf] of PLAIN_CASES) {
  Deno.test(`a snapshot of many "${wordsOf(0).join(" ")}" needs few calls of ${method}(), or reports full memory`, () => {
    const server = new ReplayedPath(FLAGS);
    repeat(server, 24_000, wordsOf);
    server.snapshot(() => {});
    const { store } = server.path.engine;
    const prototype = Object.getPrototypeOf(create === null ? store : store[create]());
    const original = prototype[method];
    let calls = 0;
    prototype[method] = function (...args: unknown[]) {
      calls++;
      return original.apply(this, args);
    };
    const loaded = load(server, false);
    prototype[method] = original;
    assert.ok(calls < 240, `${calls} calls`);
    assert.ok(contentsOf(loaded) === server.state);
    assert.match(String(load(server, false, undefined, 150_000)), /no memory/);
  });
}

Deno.test("irregular collections load alike with any memory for joining, also if they change during the snapshot", () => {
  const server = new ReplayedPath(FLAGS);
  const writes: ((i: number) => Word[])[] = [
    (i) => ["HSET", "hash", textOf(i), textOf(i)],
    (i) => ["HSET", "wide", i % 1500, "v".repeat(i % 1000)],
    (i) => ["HSET", "ordered", i % 400, "v".repeat(60)],
    (i) => ["HSET", `small${i % 500}`, textOf(i), textOf(i)],
    (i) => ["HPEXPIRE", "hash", 1e9 + i, "FIELDS", 1, random.below(30_000)],
    (i) => ["HPEXPIRE", `small${i % 500}`, 1e9, "FIELDS", 1, i % 700],
    (i) => ["SADD", "set", i === 5 ? "" : textOf(i)],
    (i) => ["ZADD", "zset", ["-inf", "-0", 7, i, i / 3, "inf"][random.below(6)], textOf(i)],
    () => ["ZINCRBY", "zset", 500, random.below(3000)],
    (i) => [i % 5 === 0 ? "LPUSH" : "RPUSH", "list", textOf(i), "", 1, 2, 3, 4, 5],
    (i) =>
      i % 97 === 0
        ? ["LINSERT", "list", "BEFORE", i - 9, "new"]
        : ["LREM", "list", -1, i % 89 ? 5 : i - 3],
    (i) => ["XADD", "stream", "*", "f", textOf(i)],
    (i) => ["SET", `s${i % 2000}`, textOf(i), ...i % 3 === 0 ? ["PX", 1e9] : []],
  ];
  for (const write of writes) repeat(server, 3000, write);
  repeat(
    server,
    6000,
    (i) => ["XADD", "ids", `${2n ** BigInt(i >> 7) * 65_535n}-${(i & 127) * 4e7}`, "f", i],
  );
  server.run(command("XGROUP", "CREATE", "stream", "g", 0));
  server.run(command("XREADGROUP", "GROUP", "g", "c", "COUNT", 300, "STREAMS", "stream", ">"));
  server.run(command("HSET", "hash", "block", "b".repeat(600_000)));
  for (const key of ["hash", "set", "zset"]) server.run(command("PEXPIRE", key, 2e9));
  server.run(command("COPY", "set", "set", "DB", 1));
  server.snapshot(() => {});
  for (const bytesMax of [100, 70_000, 2 ** 24, 2 ** 54]) {
    assert.ok(contentsOf(load(server, false, bytesMax)) === server.state, `${bytesMax} bytes`);
  }
  server.snapshot(() => {
    for (const write of writes) repeat(server, 1, () => write(random.below(3000)));
  });
  assert.ok(contentsOf(load(server, false)) === contentsOf(load(server, false, 0)));
  assert.ok(contentsOf(load(server, true)) === server.state);
});
