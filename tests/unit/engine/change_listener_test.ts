// Change listeners: events for expiry, eviction and newer commands, and when they are delivered.
import assert from "node:assert/strict";
import type { ChangeListener } from "../../../src/store/store.ts";
import { INTERESTS, LOCK } from "../../../src/store/layout.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { listen, unlisten } from "../../support/store/store_listeners.ts";

const LOCK_BITS = 3;

/** Notes events under the locks, and hands them on once there is none. */
class Listener implements ChangeListener {
  readonly #noted: string[] = [];
  handedOn: string[] = [];

  constructor(readonly path: EnginePath) {
    listen(path.engine.store, this);
  }

  get isLocked(): boolean {
    return this.path.engine.store.shards.some(({ words }) => (words[LOCK] & LOCK_BITS) !== 0);
  }

  changed(event: string, database: number, key: Uint8Array): void {
    assert.ok(this.isLocked, `${event} without lock`);
    this.#noted.push(`${event} ${database} ${new TextDecoder().decode(key.slice())}`);
  }

  replaced(database: number): void {
    assert.ok(this.isLocked);
    this.#noted.push(`replaced ${database}`);
  }

  unlocked(): void {
    assert.ok(!this.isLocked, "told to hand on with a lock held");
    this.handedOn.push(...this.#noted.splice(0));
  }

  /** What the commands lead to, one line each. */
  after(commands: string): string[] {
    this.path.replies(commands.replaceAll("\n", "\r\n") + "\r\n");
    return this.handedOn.splice(0);
  }
}

Deno.test("a listener receives each event once, after its command has unlocked, also within EXEC", () => {
  const listener = new Listener(new EnginePath());
  assert.deepEqual(listener.after("SELECT 3\nMSET a 1 b 2 a 3"), ["set 3 a", "set 3 b", "set 3 a"]);
  assert.deepEqual(listener.after("MULTI\nINCR a\nDEL b\nEXEC\nGET a"), ["incrby 3 a", "del 3 b"]);
  assert.deepEqual(listener.after("FLUSHDB\nSWAPDB 1 3\nFLUSHALL"), [
    "replaced 3",
    "replaced 3",
    "replaced 1",
    "replaced -1",
  ]);
});

Deno.test("a listener receives the events of commands newer than Redis 7.0", () => {
  const listener = new Listener(new EnginePath());
  for (
    const [command, ...events] of [
      ["PUT k v", "set"],
      ["DELETE k", "del"],
      ["MSETEX 1 k v EX 100", "set", "expire"],
      ["DELEX k IFEQ other"],
      ["DELEX k IFEQ v", "del"],
      ["SET k v", "set"],
      ["DELIFEQ k other"],
      ["DELIFEQ k v", "del"],
      ["INCREX k BYINT 2 EX 100", "incrby", "expire"],
      ["DEL k", "del"],
      ["HSETEX k EX 100 FIELDS 2 a 1 b 2", "hset", "hexpire"],
      ["HSETEX k FIELDS 2 c 1 d 2", "hset"],
      ["HEXPIRE k 100 FIELDS 2 a nosuch", "hexpire"],
      ["HPEXPIRE k 100000 FIELDS 1 nosuch"],
      ["HPERSIST k FIELDS 1 a", "hpersist"],
      ["HPERSIST k FIELDS 1 a"],
      ["HGETEX k FIELDS 1 a"],
      ["HGETEX k PX 100000 FIELDS 1 a", "hexpire"],
      ["HGETEX k PERSIST FIELDS 1 a", "hpersist"],
      ["HGETDEL k FIELDS 2 a nosuch", "hdel"],
      ["HEXPIREAT k 1 FIELDS 1 b", "hdel"],
      ["HSETEX k PXAT 1 FIELDS 1 c 3", "hset", "hdel"],
      ["HPEXPIREAT k 1 FIELDS 1 d", "hdel", "del"],
      ["HSETEX k PXAT 1 FIELDS 1 c 3", "hset", "hdel", "del"],
      ["HSETROWS 1 k EX 100 FIELDS 1 a FP32 abcd", "hset", "expire"],
      ["HIMPORT PREPARE set a b"],
      ["HIMPORT SET k set 1 2", "hset"],
      ["DEL k", "del"],
      ["JSON.SET k $ [1,true]", "json.set"],
      ["JSON.SET k $ 1 NX"],
      ["JSON.NUMINCRBY k $[0] 1", "json.numincrby"],
      ["JSON.TOGGLE k $[1]", "json.toggle"],
      ["JSON.ARRAPPEND k $ 3", "json.arrappend"],
      ["JSON.ARRPOP k", "json.arrpop"],
      ["JSON.DEL k $[9]"],
      ["JSON.DEL k $[0]", "json.del"],
      ["JSON.CLEAR k", "json.clear"],
    ]
  ) assert.deepEqual(listener.after(command), events.map((event) => `${event} 0 k`), command);
});

Deno.test("a listener is notified of expired keys and fields, by lazy and by active expiry", () => {
  const path = new EnginePath(), { store, clock } = path.engine, listener = new Listener(path);
  const expiring = "SET a 1 PX 1\nSET b 1 PX 1\nHSETEX h PX 1 FIELDS 1 f 1\nHSET i g 1\n" +
    "HPEXPIRE i 1 FIELDS 1 g\nHSET i stays 1";
  listener.after(expiring);
  path.clock.advance(2);
  assert.deepEqual(listener.after("SETNX a 2\nHDEL i nosuch\nHSET h f 2"), [
    "expired 0 a",
    "set 0 a",
    "hexpired 0 i",
    "hexpired 0 h",
    "del 0 h",
    "hset 0 h",
  ]);
  listener.after("FLUSHALL\n" + expiring);
  path.clock.advance(2);
  for (const shard of store.shards) store.sweepAll(shard, clock.nowMs());
  store.listeners.unlocked();
  assert.deepEqual(listener.handedOn.splice(0).sort(), [
    "del 0 h",
    "expired 0 a",
    "expired 0 b",
    "hexpired 0 h",
    "hexpired 0 i",
  ]);
});

Deno.test("a listener is notified of each evicted key", () => {
  const path = new EnginePath(null, ["--maxmemory", "16mb", "--maxmemory-policy", "allkeys-lru"]);
  const listener = new Listener(path), value = "x".repeat(30_000);
  const gone = new Set<string>();
  for (let i = 0; i < 1500; i++) {
    for (const event of listener.after(`SET k${i} ${value}`)) {
      if (event !== `set 0 k${i}`) gone.add(event);
    }
  }
  const { store } = path.engine;
  assert.ok(gone.size > 0);
  assert.equal(gone.size, store.totals().evicted);
  for (const event of gone) {
    assert.match(event, /^evicted 0 k\d+$/);
    assert.equal(path.replies(`EXISTS ${event.split(" ")[2]}\r\n`), ":0\r\n", event);
  }
});

Deno.test("removing a listener unregisters it fully, and keeps a watch on the same key", () => {
  const path = new EnginePath(), { store } = path.engine, listener = new Listener(path);
  path.replies("WATCH a\r\n");
  unlisten(store, listener);
  unlisten(store, listener);
  assert.equal(store.shards.reduce((sum, { words }) => sum + words[INTERESTS], 0), 1);
  assert.deepEqual(listener.after("SET a 1"), []);
  assert.equal(path.replies("MULTI\r\nEXEC\r\n"), "+OK\r\n*-1\r\n");
  assert.equal(store.watchCount(), 0);
});
