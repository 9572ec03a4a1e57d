// suite: long
// Plain, bulk and parallel loading of a random snapshot all restore the data that was saved.
import assert from "node:assert/strict";
import { EntryLoader } from "../../../src/persistence/entry_loader.ts";
import { helpLoading } from "../../../src/persistence/load_helper.ts";
import { PARALLEL_LOAD_WORDS, ParallelLoad } from "../../../src/wal/recovery/parallel_load.ts";
import { recover } from "../../../src/wal/recovery/recovery.ts";
import { command, ReplayedPath } from "../../support/engine/replayed_path.ts";
import { SEED } from "../../support/seed.ts";
import {
  openStore,
  type Random,
  randomFrom,
  type StoreAccess,
} from "../../support/store/store_access.ts";
import { checkInvariants } from "../../support/store/store_invariants.ts";
import { stateOf } from "../../support/store/store_state.ts";

const KEY_BYTES_MAX = 1024;
const STORE = { shardCount: 2, maxmemoryBytes: 2 ** 26 };
const KEY_COUNT = 16;
const WRITES = ["HSET", "SADD", "ZADD"];
/** Memory for joining part of a collection, and for all of it. */
const MERGE_BYTES = [20_000, 2 ** 22];

/** Each returns the database and the name of a key, which a loader could confuse with the others. */
const NAMINGS: Readonly<Record<string, (index: number) => [number, string]>> = {
  "are prefixes of each other": (index) => [0, "k".repeat(index + 1)],
  "differ in one byte": (index) => [0, `${"k".repeat(index)}x`.padEnd(KEY_COUNT, "k")],
  "differ only in their database": (index) => [index, "k"],
};

/** Returns a server with a snapshot of large collections and a few strings. */
function savedServer(
  random: Random,
  write: string,
  nameOf: (index: number) => [number, string],
): ReplayedPath {
  const server = new ReplayedPath([]);
  for (let index = 0; index < KEY_COUNT; index++) {
    const [database, key] = nameOf(index);
    const pairs = Array.from({ length: 600 + random.below(400) }, (_, i) => [
      random.below(1e6),
      `${index}:${i}`.padEnd(random.below(200), "x"),
    ]);
    const requests = [command("SELECT", database), command(write, key, ...pairs.flat())];
    if (random.below(8) === 0) requests.push(command("PEXPIRE", key, 1e9));
    if (random.below(4) === 0) requests.push(command("SET", `${key}:`, index));
    assert.doesNotMatch(server.run(requests.join("")), /^-/m);
  }
  server.snapshot(() => {});
  server.sync();
  return server;
}

function loadAlone({ disk }: ReplayedPath, mergeBytesMax: number): StoreAccess {
  const access = openStore(STORE);
  const loader = new EntryLoader(access.store, KEY_BYTES_MAX, undefined, 0, mergeBytesMax);
  const result = recover(disk, {
    // Only the snapshot's records have sequence 0. The WAL would restore any lost elements.
    take: (...args) => args[4] === 0 ? loader.take(...args) : null,
    endFrame: () => loader.endFrame(),
    applyDeferred: () => loader.applyDeferred(),
  });
  assert.ok("ok" in result);
  return access;
}

/** Loads with two threads' loaders, which take turns after each frame. */
async function loadInParallel({ disk }: ReplayedPath, mergeBytesMax: number): Promise<StoreAccess> {
  const access = openStore(STORE);
  const parallel = new ParallelLoad(new Int32Array(new SharedArrayBuffer(PARALLEL_LOAD_WORDS * 4)));
  const busyLoaders = new Set<number>();
  parallel.open();
  await Promise.all([0, 1].map((index) =>
    helpLoading({
      disk,
      parallel,
      mergeBytesMax,
      store: access.store,
      snapshotSequence: () => 1,
      keyBytesMax: KEY_BYTES_MAX,
      clockKind: 0,
      compressMinBytes: 0,
      pause: () => Promise.resolve(void busyLoaders.add(index)),
    })
  ));
  assert.deepEqual([parallel.hasError, busyLoaders.size], [false, 2]);
  return access;
}

for (const [index, [naming, nameOf]] of Object.entries(NAMINGS).entries()) {
  Deno.test(`every way of loading keeps apart collections whose keys ${naming}`, async () => {
    const random = randomFrom(SEED + index);
    const write = WRITES[(SEED + index) % WRITES.length];
    const server = savedServer(random, write, nameOf);
    const saved = server.state;
    const check = (way: string, loaded: StoreAccess): void => {
      checkInvariants(loaded.store);
      assert.ok(stateOf(loaded, null) === saved, `${write}, ${way}, seed ${SEED}`);
    };
    check("plain", loadAlone(server, 0));
    for (const bytes of MERGE_BYTES) {
      check(`bulk in ${bytes} bytes`, loadAlone(server, bytes));
      check(`parallel in ${bytes} bytes`, await loadInParallel(server, bytes));
    }
  });
}
