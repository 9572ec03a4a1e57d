// suite: long
// Replay under adverse conditions either restores every key or reports an error.
import assert from "node:assert/strict";
import { EntryLoader } from "../../../src/persistence/entry_loader.ts";
import { PAGE_BYTES } from "../../../src/store/layout.ts";
import { recover } from "../../../src/wal/recovery/recovery.ts";
import { elements, MIB } from "../../support/engine/bulk_writes.ts";
import { LoggedPath } from "../../support/engine/logged_path.ts";
import { ByteDisk } from "../../support/faults/byte_disk.ts";
import { openStore, StoreAccess } from "../../support/store/store_access.ts";
import { stateOf } from "../../support/store/store_state.ts";
import { FLAGS, RING_BYTES, run } from "./restarts.ts";

const LARGE: string = "$".repeat(80);
/** These make a transaction long enough to be compacted. */
const COPIES: string[] = Array(14).fill("COPY from to REPLACE");

function filling(name: string, count: number, bytes: number): string {
  return `${name} k ${elements(name, 0, count, bytes).join(" ")}`;
}

/** Returns the state after loading into so many free pages, or null if that is refused. */
function loadedState({ disk }: LoggedPath, pages: number): string | null {
  const access = openStore({ shardCount: 2 });
  const { store } = access;
  store.account.limitBytes = store.account.usedBytes + pages * PAGE_BYTES;
  const result = recover(disk, new EntryLoader(store, 1024, undefined, 0, MIB));
  if ("error" in result) {
    assert.match(result.error, /no memory/);
    return null;
  }
  for (const shard of store.shards) store.sweepAll(shard, 1);
  return stateOf(access, null);
}

const RENAMES: string[] = ["RENAME k a", "RENAME a b", `RENAME b ${"c".repeat(900)}`];
const WRITES: Record<string, string[]> = {
  "a block": [`SET k ${"$".repeat(520)}`],
  "a string that grows": [`SET k ${LARGE}`, `APPEND k ${LARGE}`, "SET other v", "DEL other"],
  "a renamed string": [`SET k ${LARGE}`, ...RENAMES],
  "a renamed list": [`RPUSH k ${LARGE}`, ...RENAMES],
  "a patched document": [`JSON.SET k . {"a":"${LARGE}"}`, "JSON.SET k .b 1", 'JSON.SET k .c "$"'],
  "a small hash": ["HSET k a v b $$$$"],
  "a large hash": [filling("HSET", 1100, 20), `HSET k long ${LARGE}`],
  "a large set": [filling("SADD", 1100, 20)],
  "a large sorted set": [filling("ZADD", 1100, 20)],
  "a stream": ["XADD k 1-1 f v", `XADD k 1-2 f ${LARGE}`],
};

for (const [name, writes] of Object.entries(WRITES)) {
  Deno.test(`replay with too little memory does not drop ${name} silently`, () => {
    const before = new LoggedPath(FLAGS, RING_BYTES);
    run(before, writes);
    for (const source of ["WAL", "snapshot"]) {
      if (source === "snapshot") before.compact();
      let state: string | null = null;
      for (let pages = 0; state === null && pages < 64; pages++) state = loadedState(before, pages);
      assert.ok(state === before.state, source);
    }
  });
}

const CHANGES: [name: string, fill: string, change: string][] = [
  ["a list that loses its end", filling("RPUSH", 300, 900), "LTRIM k 0 1"],
  ["a sorted set that loses its end", filling("ZADD", 1100, 5), "ZREMRANGEBYRANK k 2 -1"],
  ["a set that shrinks", filling("SADD", 1100, 5), "SPOP k 1098"],
  ["a member whose score rises", `${filling("ZADD", 1100, 5)} -inf m`, "ZADD k inf m"],
];

for (const [name, fill, change] of CHANGES) {
  Deno.test(`a restart keeps ${name} during a snapshot`, () => {
    const before = new LoggedPath(FLAGS, RING_BYTES);
    const { store } = before.path.engine;
    const { hash } = new StoreAccess(before.path.memory).key("k");
    // The scan pauses once for each empty shard, and then after each step of the collection.
    let pausesLeft = store.shardOf(hash).number + 1;
    run(before, [fill]);
    before.compact(() => {
      pausesLeft--;
      if (pausesLeft === 0) run(before, [change]);
    });
    assert.ok(loadedState(before, 64) === before.state);
  });
}

Deno.test("a compacted transaction keeps two keys with the same hash apart", () => {
  const before = new LoggedPath(FLAGS, RING_BYTES, new ByteDisk(), null, {
    hashKey: [1, 2],
  });
  const access = new StoreAccess(before.path.memory);
  const pairs = [["k79333", "k137349"], ["k38914", "k49131"]];
  for (const [one, other] of pairs) assert.equal(access.key(one).hash, access.key(other).hash);
  const writes = pairs.flatMap(([one, other]) => [`SET ${one} $`, `SET ${other} v`, `DEL ${one}`]);
  run(before, [`SET from ${"$".repeat(440)}`, "MULTI", ...writes, ...COPIES, "EXEC"]);
  assert.ok(loadedState(before, 64) === before.state);
});

Deno.test("a compacted transaction keeps the TTL of a compressed value", () => {
  const before = new LoggedPath([...FLAGS, "--compress-min-bytes", "1024"], RING_BYTES);
  run(before, ["SET k $$$$", `RPUSH from ${"$".repeat(440)}`]);
  const expiries = Array.from({ length: 40 }, (_, i) => `EXPIRE k ${100 + i}`);
  run(before, ["MULTI", ...expiries, ...COPIES, "EXEC"]);
  assert.ok(loadedState(before, 64) === before.state);
});
