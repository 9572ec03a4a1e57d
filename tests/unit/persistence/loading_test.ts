// suite: long
// Loading at startup: what clients see after a restart from the WAL.
import assert from "node:assert/strict";
import type { EnginePath } from "../../support/engine/engine_path.ts";
import { LoggedPath } from "../../support/engine/logged_path.ts";
import { command } from "../../support/engine/replayed_path.ts";
import { seededRandom } from "../../support/data/synthetic_vectors.ts";
import { SEED } from "../../support/seed.ts";
import { stateOf } from "../../support/store/store_state.ts";
import { StoreAccess } from "../../support/store/store_access.ts";
import { advance, FLAGS, restart, RING_BYTES, run, VALUE } from "./restarts.ts";

/** Runs the commands, and returns a new server that has loaded their WAL. */
async function restartAfter(...commands: string[]): Promise<EnginePath> {
  const before = new LoggedPath(FLAGS, RING_BYTES);
  for (const each of commands) {
    assert.equal(await before.path.lateReplies(command(...each.split(" "))), "+OK\r\n");
  }
  return restart(before);
}

Deno.test("load() keeps databases as SWAPDB has left them", async () => {
  const path = await restartAfter("SET k a", "SWAPDB 0 1", "SET k b", "SWAPDB 0 2", "SET k c");
  for (const [database, value] of ["c", "a", "b"].entries()) {
    assert.equal(
      path.replies(command("SELECT", `${database}`) + command("GET", "k")),
      `+OK\r\n$1\r\n${value}\r\n`,
    );
  }
});

Deno.test("load() leaves maxmemory in force", async () => {
  const { store, services } = (await restartAfter("SET k a")).engine;
  assert.equal(store.account.limitBytes, services.settings.maxmemoryBytes);
});

Deno.test("load() keeps a rewritten row of 200 features within 4,000 bytes", () => {
  const before = new LoggedPath(FLAGS, RING_BYTES), key = "k".repeat(44);
  const hset = (shift: number): string => {
    const pair = (i: number): string => `${1000 + i} ${"v".repeat((i + shift) % 5 < 3 ? 5 : 9)}`;
    return `HSET ${key} ${Array.from({ length: 200 }, (_, i) => pair(i)).join(" ")}`;
  };
  run(before, [hset(0), `EXPIRE ${key} 100`, hset(2)]);
  const reply = restart(before).replies(command("MEMORY", "USAGE", key));
  assert.match(reply, /^:3\d{3}\r/);
});

const EXPIRING_WRITES: Record<string, (id: number) => string[]> = {
  "strings": (id) => [`SET ${id} $ EX 2`],
  "hashes": (id) => [`HSET ${id} f $`, `EXPIRE ${id} 2`],
  "lists with a sliding TTL": (id) => [`RPUSH ${id >> 9} $`, `EXPIRE ${id >> 9} 2`],
  "hashes with field TTLs": (id) => [`HSET ${id} f $`, `HEXPIRE ${id} 2 FIELDS 1 f`],
  "fields of one hash": (id) => [`HSET h ${id} $`, `HEXPIRE h 2 FIELDS 1 ${id}`],
};

for (const [name, write] of Object.entries(EXPIRING_WRITES)) {
  Deno.test(`load() does not accumulate expired ${name}`, () => {
    const before = new LoggedPath(FLAGS, RING_BYTES);
    for (let id = 0; id < 10_000; advance(before, 1000)) {
      run(before, Array.from({ length: 200 }, () => write(id++)).flat());
    }
    let peakBytes = 0;
    const after = restart(
      before,
      ({ account }) => peakBytes = Math.max(peakBytes, account.usedBytes),
    );
    assert.ok(peakBytes > 0 && peakBytes < 4 * 2 ** 20, `${peakBytes} bytes`);
    assert.equal(stateOf(new StoreAccess(after.memory), null), before.state);
  });
}

Deno.test("load() keeps the keys and fields whose TTL a later record extends", () => {
  const random = seededRandom(SEED), below = (end: number) => Math.floor(random() * end);
  const before = new LoggedPath(FLAGS, RING_BYTES), longName = "$".repeat(20);
  const change = () => {
    const id = below(150), ttl = [1, 3, 9, 27, 1000][below(5)];
    const key = `${"shl"[below(3)]}${id}`, isLarge = id < 30, hash = isLarge ? "large" : `h${id}`;
    const field = `FIELDS 1 ${below(isLarge ? 300 : 2)}${id === 30 ? longName : ""}`;
    const changes = [
      `SET s${id} $ EX ${ttl}`,
      `APPEND s${id} a`,
      `GETEX s${id} EX ${ttl}`,
      `RPUSH l${id} a`,
      `LPOP l${id}`,
      `EXPIRE ${key} ${ttl}`,
      `PERSIST ${key}`,
      `HSETEX ${hash} EX ${ttl} ${field} $`,
      `HSETEX ${hash} KEEPTTL ${field} b`,
      `HEXPIRE ${hash} ${ttl} ${field}`,
      `HPERSIST ${hash} ${field}`,
      `HGETDEL ${hash} ${field}`,
    ];
    return changes[below(changes.length)];
  };
  for (let second = 1; second <= 60; second++) {
    // The filler makes replay delete expired keys every few frames.
    run(before, [`SET filler${second} ${"$".repeat(600)} EX 1`]);
    run(before, Array.from({ length: 300 }, change));
    advance(before, 1000);
    if (second % 10 === 0) {
      assert.equal(stateOf(new StoreAccess(restart(before).memory), null), before.state);
    }
  }
});

Deno.test("a full cache evicts nothing after a restart until a write needs memory", () => {
  const before = new LoggedPath(FLAGS, RING_BYTES);
  for (let id = 0; before.path.engine.store.totals().evicted === 0;) {
    run(before, Array.from({ length: 20 }, () => `SET ${id++} $$$$`));
  }
  const after = restart(before), { engine } = after, { store } = engine;
  const evictedInBackground = () => {
    const { evicted } = store.totals();
    for (const shard of store.shards) engine.makeRoomAhead(shard);
    return store.totals().evicted - evicted;
  };
  // As if the keys needed a page more than before.
  store.account.limitBytes = store.account.usedBytes - 2 ** 16;
  assert.equal(evictedInBackground(), 0);
  for (let id = 0; id < 50; id++) after.replies(command("SET", `new:${id}`, VALUE.repeat(4)));
  assert.ok(evictedInBackground() > 0);
});
