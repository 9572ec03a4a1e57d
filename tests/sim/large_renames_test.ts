// suite: long
// What RENAME and MOVE of large values cost, and what they do to the clients of their destination.
import assert from "node:assert/strict";
import { RENAME_LOGGED_BYTES_MAX, RENAME_WAIT_BYTES_MIN } from "../../src/limits.ts";
import { transferValue } from "../../src/store/store.ts";
import { plain } from "../support/clients/reply_parser.ts";
import { VALUE_BUILDERS } from "../support/data/value_builders.ts";
import { EngineClient } from "../support/engine/engine_client.ts";
import { command, ReplayedPath } from "../support/engine/replayed_path.ts";
import { StoreAccess } from "../support/store/store_access.ts";
import { checkInvariants } from "../support/store/store_invariants.ts";
import { restart } from "../unit/persistence/restarts.ts";
import { EVICT_ANY_KEY } from "../support/eviction_flags.ts";

const MIB = 2 ** 20;

function test(name: string, fn: () => Promise<void>): void {
  Deno.test({ name, fn, sanitizeOps: false, sanitizeResources: false });
}

class Server extends ReplayedPath {
  readonly store = this.path.engine.store;
  readonly access = new StoreAccess(this.path.memory);
  readonly client = this.connect();

  constructor(...flags: string[]) {
    super([...EVICT_ANY_KEY, "--maxmemory", "128mb", ...flags], 2 ** 25);
  }

  connect(): EngineClient {
    return new EngineClient(this.path.engine, () => this.write());
  }

  /** Runs commands, and returns the last reply. */
  async ask(...lines: string[]): Promise<unknown> {
    const replies = await this.client.pipeline(lines.map((line) => line.split(" ")));
    this.write();
    return plain(replies.at(-1)!);
  }

  async build(kind: string, key: string, bytes = MIB): Promise<void> {
    await this.client.pipeline(VALUE_BUILDERS[kind](key, bytes, "new"));
    this.write();
  }

  /** Returns a name in another shard than the key "to". */
  source(prefix = "from"): string {
    const shardOf = (name: string) => this.store.shardOf(this.access.key(name).hash);
    return shardOf(prefix) === shardOf("to") ? this.source(`${prefix}+`) : prefix;
  }

  check(): void {
    assert.ok(this.replayed(1) === this.state, "replay restores the keys");
    checkInvariants(this.store);
  }
}

for (const kind of Object.keys(VALUE_BUILDERS)) {
  test(`a large ${kind} changes its name without a copy, and survives compaction`, async () => {
    const server = new Server();
    const { store } = server;
    await server.build(kind, "k0", 3 * MIB);
    await server.ask("PEXPIRE k0 5000");
    const dump = await server.client.command("DUMP", "k0");
    const touchedPages = store.shards[0].banks.touchedOf(0);
    const { writtenBytes } = server;
    await server.ask("RENAME k0 k1", "RENAMENX k1 k2", "MULTI", "RENAME k2 k3", "EXEC");
    await server.ask("EVAL return(redis.call('RENAME',KEYS[1],KEYS[2])) 2 k3 k4", "MOVE k4 1");
    assert.ok(server.writtenBytes - writtenBytes < 500);
    assert.ok(store.shards[0].banks.touchedOf(0) - touchedPages <= 2);
    assert.equal(await server.ask("DBSIZE"), 0);
    // The parts still have the hash of the first name, which gets values of all other types.
    for (const other of Object.keys(VALUE_BUILDERS)) {
      await server.ask("DEL k0");
      await server.build(other, "k0", 200_000);
      for (const shard of store.shards) store.compactor.compactFully(shard);
      checkInvariants(store);
    }
    assert.equal(await server.ask("SELECT 1", "PTTL k4"), 5000);
    assert.deepEqual(await server.client.command("DUMP", "k4"), dump);
    server.check();
  });
}

test("the destination's watch breaks, its lease ends, and its blocked client is served", async () => {
  const server = new Server();
  const from = server.source();
  const watcher = server.connect();
  await server.build("list", from);
  await watcher.command("WATCH", "to");
  await server.ask("GETLEASE to");
  assert.equal(server.store.watchCount(), 2);
  const popped = server.connect().command("BLPOP", "to", "5");
  await server.ask(`RENAME ${from} to`);
  assert.match(String(plain(await popped)), /^to,new:0:/);
  await server.ask("DEL to");
  for (const shard of server.store.shards) server.store.cleanPlacements(shard);
  assert.equal(plain((await watcher.pipeline([["MULTI"], ["EXEC"]]))[1]), null);
  assert.equal(server.store.watchCount(), 0);
  assert.equal(server.source(), from, "the name is back in its own shard");
});

test("a transaction stores a large value in a key that it has just renamed", async () => {
  const server = new Server();
  await server.build("hash", server.source());
  await server.ask("MULTI", `RENAME ${server.source()} to`, `HSET to f ${"v".repeat(MIB)}`, "EXEC");
  assert.equal(await server.ask("HSTRLEN to f"), MIB);
  server.check();
});

test("the compaction of a long script's record keeps the source of a rename", async () => {
  const server = new Server();
  const script =
    "for i = 1, 60 do redis.call('SET', 'from', string.rep(i % 10, 200000)) redis.call('RENAME', 'from', 'to' .. i) end";
  await server.client.command("EVAL", script, "0");
  assert.equal(await server.ask("DBSIZE"), 60);
  server.check();
});

test("SCAN returns a key once while RENAME moves it between shards, and DELPREFIX finds it", async () => {
  const server = new Server();
  await server.ask("SET to v", ...Array.from({ length: 300 }, (_, i) => `SET k${i} v`));
  for (let round = 0; round < 5; round++) {
    const found: string[] = [];
    for (let cursor = "0"; found.length === 0 || cursor !== "0";) {
      const [next, keys] = await server.ask(`SCAN ${cursor} COUNT 9`) as [string, string[]];
      const from = `from${round}:${next}`;
      found.push(...keys);
      cursor = next;
      await server.ask(`SETBIT ${from} ${8 * MIB} 1`, `RENAME ${from} to`);
    }
    assert.deepEqual([found.length, new Set(found).size], [301, 301]);
  }
  assert.equal(await server.ask("DELPREFIX t"), 1);
});

test("values that no longer get a placement are copied, and still logged as renames", async () => {
  const server = new Server();
  for (let i = 0; i < 30; i++) await server.ask("SETBIT from 5000000 1", `RENAME from to${i}`);
  const placed = server.store.shards.flatMap(({ number }) =>
    server.store.placements.of(number).inside
  );
  assert.equal(placed.length, 8);
  assert.ok(server.writtenBytes < 10_000);
  server.check();
});

test("a rename restarts a snapshot, or waits for its last attempt without delaying others", async () => {
  const server = new Server();
  await server.build("hash", "k0", RENAME_WAIT_BYTES_MIN);
  const { writtenBytes } = server;
  const renames: Promise<unknown>[] = [];
  server.compact(() => {
    const count = renames.length;
    if (count < 2) renames.push(server.connect().command("RENAME", `k${count}`, `k${count + 1}`));
    assert.equal(server.run(command("EXISTS", "k1")), ":1\r\n");
  });
  await Promise.all(renames);
  assert.equal(await server.ask("EXISTS k2"), 1);
  assert.ok(server.writtenBytes - writtenBytes < 500);
  server.check();
});

test("a rename logs the whole value if a scan does not end in time", async () => {
  const server = new Server();
  await server.build("hash", "from", RENAME_WAIT_BYTES_MIN);
  server.store.renameGate.close();
  assert.equal(await server.ask("RENAME from to"), "+OK");
  assert.ok(server.writtenBytes > 2 * RENAME_WAIT_BYTES_MIN);
  server.check();
});

test("a rename waits again after one that has timed out and then failed", async () => {
  const server = new Server();
  await server.build("hash", "from", RENAME_WAIT_BYTES_MIN);
  const openGate = server.store.renameGate.close();
  const failed = server.ask("RENAMENX from to");
  await server.connect().command("SET", "to", "taken");
  assert.equal(await failed, 0);
  const { writtenBytes } = server;
  const renamed = server.ask("RENAME from to");
  openGate();
  await renamed;
  assert.ok(server.writtenBytes - writtenBytes < 500);
});

for (const kind of ["hash", "list"]) {
  for (const lines of [["RENAME from to"], ["MULTI", "RENAME from to", "EXEC"]]) {
    test(`${lines} logs a ${kind} whole if a restart would discard more of the snapshot`, async () => {
      const server = new Server();
      const { renameGate } = server.store;
      await server.build(kind, "from", RENAME_WAIT_BYTES_MIN);
      await server.build("list", "other", 3 * RENAME_WAIT_BYTES_MIN);
      let renamed: Promise<unknown> | null = null;
      server.compact(() => {
        if (renameGate.bytesAtStake > 2 * RENAME_WAIT_BYTES_MIN) renamed ??= server.ask(...lines);
        assert.equal(renameGate.isScanCancelled, false);
      });
      assert.equal(String(await renamed), "+OK");
      server.check();
    });
  }
}

test("a rename of a value that would stall clients restarts even a long snapshot", async () => {
  const server = new Server();
  const { renameGate } = server.store;
  await server.ask(`SETRANGE from ${RENAME_LOGGED_BYTES_MAX} v`);
  renameGate.beginYieldingScan();
  renameGate.noteWritten(2 ** 32);
  await server.ask("RENAME from to");
  assert.ok(renameGate.isScanCancelled);
});

test("a rename during a snapshot neither fails nor evicts at full memory", async () => {
  const server = new Server();
  const { renameGate, account } = server.store;
  await server.build("hash", "from", 3 * RENAME_WAIT_BYTES_MIN);
  await server.build("list", "other");
  account.limitBytes = account.usedBytes;
  renameGate.beginYieldingScan();
  renameGate.noteWritten(2 ** 32);
  assert.equal(await server.ask("RENAME from to"), "+OK");
  assert.equal(server.store.totals().evicted, 0);
  server.check();
});

test("a rename from or to a key with persist=no leaves only persistent keys in the WAL", async () => {
  const server = new Server("--cache-rule", "scratch:* persist=no");
  await server.build("hash", "scratch:1");
  await server.build("list", "from");
  await server.ask("RENAME scratch:1 to", "RENAME from scratch:2");
  assert.equal(restart(server).replies(command("KEYS", "*")), command("to"));
  server.check();
});

test("replay keeps an expired key or field that is renamed and then made persistent", async () => {
  const server = new Server();
  await server.build("hash", "from");
  await server.ask("PEXPIRE from 10", "HPEXPIRE from 10 FIELDS 1 tag");
  await server.build("list", "filler", 3 * MIB);
  await server.ask("RENAME from to", "PERSIST to", "HPERSIST to FIELDS 1 tag");
  server.path.clock.advance(100);
  assert.equal(restart(server).replies(command("HGET", "to", "tag")), "$3\r\nnew\r\n");
});

/** Commands whose reply is the same for the old and the new value, but not for a missing key. */
const RACING_COMMANDS = [
  ["LINDEX to 0"],
  ["EXISTS to to"],
  ["LSET to 1 v"],
  ["SET other v", "LSET to 1 v"],
  ["TYPE to"],
  ["OBJECT REFCOUNT to"],
  ["COPY to other REPLACE"],
  ["MULTI", "LSET to 1 v", "EXEC"],
  ["SORT to ALPHA LIMIT 0 1"],
  ["DEL to other"],
  ["EVAL return(redis.call('LSET',KEYS[1],1,'v')) 1 to"],
  ["BLPOP to 1"],
  ["WATCH to", "UNWATCH"],
];

test("a command locks or validates the new shard of a key that moves just after it was located", async () => {
  const server = new Server();
  const { store, access } = server;
  const { placements } = store;
  const { shardNumberOf } = placements;
  const { load, compareExchange } = Atomics;
  const to = access.key("to");
  for (const lines of RACING_COMMANDS) {
    let expected: unknown;
    for (let lookups = 0; lookups < 4; lookups++) {
      await server.ask("FLUSHALL");
      const from = access.key(server.source());
      const shard = store.shardOf(from.hash);
      await server.build("list", "to", 2000);
      await server.build("list", server.source(), 600_000);
      let left = lookups;
      let isGuarded = true;
      placements.shardNumberOf = (hash) => {
        const number = shardNumberOf.call(placements, hash);
        if (hash !== to.hash || store.shards.some(({ words }) => (words[0] & 3) !== 0)) {
          return number;
        }
        left--;
        if (left !== 0) return number;
        store.withAllLocked(() =>
          assert.ok(transferValue(shard, from, store.shards[number], to, 0))
        );
        isGuarded = false;
        return number;
      };
      const spying = (original: unknown) => (...args: unknown[]) => {
        isGuarded ||= args[0] === shard.words && args[1] === 0;
        return Reflect.apply(original as () => number, Atomics, args);
      };
      store.validateReads = (numbers, begun, count) =>
        numbers.subarray(0, count).every((number, i) =>
          store.validateRead(store.shards[number], begun[i])
        );
      Object.assign(Atomics, { load: spying(load), compareExchange: spying(compareExchange) });
      const reply = await server.ask(...lines).finally(() =>
        Object.assign(Atomics, { load, compareExchange })
      );
      placements.shardNumberOf = shardNumberOf;
      expected ??= reply;
      assert.deepEqual(reply, expected, `${lines} at lookup ${lookups}`);
      assert.ok(isGuarded, `${lines} at lookup ${lookups}`);
    }
  }
});
