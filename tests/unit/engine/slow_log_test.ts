// suite: long
// Large values at a full cache with a slow WAL: writes wait, and evict no more than they need.
import assert from "node:assert/strict";
import { ForgetfulDisk } from "../../support/faults/forgetful_disk.ts";
import { encodeCommand } from "../../support/clients/resp_client.ts";
import { LoggedPath } from "../../support/engine/logged_path.ts";
import { StoreAccess } from "../../support/store/store_access.ts";
import { checkInvariants } from "../../support/store/store_invariants.ts";
import { EVICT_ANY_KEY } from "../../support/eviction_flags.ts";

const MIB = 2 ** 20, MAXMEMORY = 32 * MIB;
const SMALL_KEYS = 50_000;
/** Copied into the log's ring; and held for the log where it is. */
const LONG = "v".repeat(60_000), LARGE = "v".repeat(500_000);
/** Each in a command of its own, over keys that are there and keys that are not. */
const WAYS: readonly ((i: number, value: string) => string[])[] = [
  (i, value) => ["SET", `large:${i}`, value],
  (i, value) => ["SET", `large:${i % 7}`, value],
  (i, value) => ["APPEND", `added:${i}`, value],
  (i, value) => ["SETRANGE", `part:${i}`, "10", value],
  (i, value) => ["MSET", `one:${i}`, value, `two:${i}`, LONG.slice(30_000)],
  (i) => ["COPY", `large:${i % 7}`, `copy:${i}`, "REPLACE"],
  (i, value) => ["GETSET", `old:${i % 5}`, value],
];

/** A path whose cache is full of small entries, and all of these in the log. */
function fullPath(): LoggedPath {
  const logged = new LoggedPath(
    [...EVICT_ANY_KEY, "--maxmemory", String(MAXMEMORY)],
    2 ** 24,
    new ForgetfulDisk(),
  );
  for (let from = 0; from < SMALL_KEYS; from += 100) {
    const lines = Array.from(
      { length: 100 },
      (_, i) => `SET small:${from + i} ${LONG.slice(-600)}`,
    );
    assert.equal(logged.path.replies(`${lines.join("\r\n")}\r\n`), "+OK\r\n".repeat(100));
    logged.write();
  }
  return logged;
}

/** What a command replies, null if it has to wait. */
function tryRun(logged: LoggedPath, ...words: string[]): string | null {
  try {
    return logged.path.longReplies(encodeCommand(words));
  } catch (error) {
    assert.match((error as Error).message, /0 of 1 commands ran/);
    return null;
  }
}

Deno.test("large values at a full cache wait for a slow WAL, without rejections or emptying the cache", () => {
  const logged = fullPath(), { store } = logged.path.engine, { account } = store;
  let behind = 0, full = 0;
  for (let i = 0; i < 3000; i++) {
    const value = i > 1500 && i % 5 < 2 ? LARGE : LONG;
    const words = WAYS[i % WAYS.length](i, value), name = `${i}: ${words[0]}`;
    let reply = tryRun(logged, ...words);
    assert.ok(account.logBytes <= account.logBytesMax + MIB, `${account.logBytes} bytes wait`);
    if (reply === null) {
      if (account.isLogBehind) behind++;
      else full++;
      assert.notEqual(tryRun(logged, "GET", "large:0"), null, "reads wait for nothing");
      logged.write();
      assert.equal(account.logBytes, 0);
      reply = tryRun(logged, ...words);
    }
    assert.match(reply!, /^(\+OK|:\d+|\$)/, name);
    assert.ok(account.usedBytes > MAXMEMORY * 0.9, `${name}: ${account.usedBytes} bytes in use`);
  }
  assert.ok(behind > 5 && full > 2, `${behind} waits for what it holds, ${full} for its ring`);
  logged.write();
  const { stagedBlocks, orphanPages } = checkInvariants(new StoreAccess(logged.path.memory).store);
  assert.deepEqual([stagedBlocks, orphanPages], [0, 0]);
});

Deno.test("writes that wait for a slow WAL continue once it is written, and are rejected if it fails", async () => {
  const logged = fullPath(), { engine } = logged.path;
  // A wait for a word of shared memory does not keep the event loop alive.
  const alive = setInterval(() => {}, 1000);
  const untilBehind = () => {
    let i = 0;
    while (tryRun(logged, "SET", `large:${i}`, LARGE) !== null) assert.ok(++i < 10_000);
    // Longer than its timeout would let it wait: what ends it is the log.
    return Promise.all([logged.path.lastWait, engine.store.account.logCaughtUp(2 ** 30)]);
  };
  const written = untilBehind();
  logged.write();
  await written;
  assert.equal(tryRun(logged, "SET", "again", LARGE), "+OK\r\n");
  const failed = untilBehind();
  logged.fail("no space left");
  await failed;
  assert.match(tryRun(logged, "SET", "again", LARGE)!, /^-MISCONF .*no space left/);
  clearInterval(alive);
});

Deno.test("a client that slowly reads every large value of a full cache does not empty it", () => {
  const logged = new LoggedPath(
    [...EVICT_ANY_KEY, "--maxmemory", String(MAXMEMORY)],
    2 ** 24,
    new ForgetfulDisk(),
  );
  const { store } = logged.path.engine, access = new StoreAccess(logged.path.memory);
  const set = (key: string) => {
    assert.equal(tryRun(logged, "SET", key, LARGE), "+OK\r\n", key);
    logged.write();
  };
  for (let i = 0; i < 80; i++) set(`old:${i}`);
  const pins = [];
  for (let i = 0; i < 80; i++) {
    const key = access.key(`old:${i}`), shard = store.shardOf(key.hash);
    store.lockRead(shard);
    const ref = store.find(shard, key, 0, 0);
    if (ref !== 0) pins.push(store.pin(shard, ref));
    store.unlockRead(shard);
  }
  assert.ok(pins.length > 40, `${pins.length} values`);
  for (let i = 0; i < 160; i++) {
    set(`new:${i}`);
    assert.ok(store.account.usedBytes > MAXMEMORY * 0.4, `${store.account.usedBytes} in use`);
  }
  for (const pin of pins) pin.release();
  assert.equal(store.account.clientBytes, 0);
  for (let i = 0; i < 80; i++) set(`last:${i}`);
  assert.ok(store.account.usedBytes > MAXMEMORY * 0.9);
  checkInvariants(store);
});
