// suite: long
// A primary renews its mandate while its shards are locked, and imports large keys in slices.
import assert from "node:assert/strict";
import { slotOf } from "../../../../src/bytes/slots.ts";
import { plain } from "../../../support/clients/resp_client.ts";
import { LocalClient } from "../../../support/engine/local_client.ts";
import { LocalCluster, type LocalNode } from "../../../support/engine/local_node.ts";
import { until } from "../../../support/polling.ts";
import { Store } from "../../../../src/store/store.ts";

// Waits on shared memory outlive a test.
const OPTIONS = { sanitizeOps: false, sanitizeResources: false };
const SLOT = slotOf(new TextEncoder().encode("a"));
const SLOTS_OF_A = [[SLOT, SLOT]] as const;
const NUMBERS = Array.from({ length: 6000 }, (_, i) => `${i + 1}`);
const NAMES = NUMBERS.map((number) => number.padEnd(40, "."));

async function startGroups(cluster: LocalCluster, ...flags: string[]): Promise<LocalNode[]> {
  const nodes = [cluster.add(1), cluster.add(2, ...flags)];
  await until("both lead", () => nodes.every(({ node }) => node.member.role === "primary"));
  return nodes;
}

/** Locks all shards, as a script does, until the node has renewed its mandate twice. */
async function lockForTwoRenewals({ path, clusterState }: LocalNode): Promise<void> {
  const store = new Store(path.memory);
  for (const shard of store.shards) store.lockWrite(shard);
  const endsAtMs = clusterState.mandateEndsAtMs + 1000;
  await until("the mandate is renewed", () => clusterState.mandateEndsAtMs > endsAtMs);
  for (const shard of store.shards) store.unlockWrite(shard);
}

/** Calls `change` once the source has scanned its keys, so that it travels as logged effects. */
function afterScan(cluster: LocalCluster, change: () => Promise<unknown>): void {
  cluster.beforeRequest = async ({ type }) => {
    if (type !== "put") return;
    cluster.beforeRequest = () => {};
    await change();
  };
}

/** Calls `observe` for each change that the node's import makes. */
function onImported({ store }: LocalNode, observe: (key: string) => void): void {
  store.countInterest(1);
  store.listeners.add({
    mayWant: () => true,
    changed: (_event, _database, key) => observe(new TextDecoder().decode(key.slice())),
    replaced: () => {},
    unlocked: () => {},
  });
}

Deno.test("each step of a migration waits for busy shards without blocking", OPTIONS, async () => {
  await using cluster = new LocalCluster();
  const [source, target] = await startGroups(cluster);
  await new LocalClient(source).command("SET", "a", "x".repeat(1_000_000));
  await lockForTwoRenewals(source);
  const locked = new Map<string, Promise<void>>();
  cluster.beforeRequest = async ({ type }) => {
    if (locked.has(type)) return;
    await Promise.all(locked.values());
    locked.set(type, lockForTwoRenewals(type === "take" ? source : target));
  };
  await source.give(SLOTS_OF_A, target);
  await Promise.all(locked.values());
  assert.equal(target.run("strlen a"), ":1000000\r\n");
  assert.ok(source.store.totals().pageBytes < 1_000_000, "the value's pages are still pinned");
});

Deno.test("large effects of every type are imported in slices", OPTIONS, async () => {
  await using cluster = new LocalCluster();
  const [source, target] = await startGroups(cluster);
  const client = new LocalClient(source);
  const scored = NAMES.flatMap((name, i) => [`${i}`, name]);
  const half = NAMES.slice(3000);
  const reads = [
    ["HMGET", "{a}hash", ...NUMBERS],
    ["HPEXPIRETIME", "{a}hash", "FIELDS", "2", "1", "5000"],
    ["SMISMEMBER", "{a}set", ...NAMES],
    ["ZRANGE", "{a}zset", "0", "-1", "WITHSCORES"],
    ["LRANGE", "{a}list", "0", "-1"],
    ["XRANGE", "{a}stream", "-", "+"],
    ["XINFO", "GROUPS", "{a}stream"],
    ["XPENDING", "{a}stream", "group"],
    ["GET", "{a}string"],
  ];
  const keys = ["hash", "set", "zset", "list", "stream", "string"].map((type) => `{a}${type}`);
  const stateOf = async (node: LocalNode) => {
    const state: unknown[] = [];
    for (const read of [...reads, ...keys.map((key) => ["PEXPIRETIME", key])]) {
      state.push(plain(await new LocalClient(node).command(...read)));
    }
    return state;
  };
  let expected: unknown[] = [];
  afterScan(cluster, async () => {
    const writes = [
      ["HSET", "{a}hash0", ...scored],
      ["HEXPIRE", "{a}hash0", "500", "FIELDS", "1", "5000"],
      ["SADD", "{a}set0", ...NAMES],
      ["ZADD", "{a}zset0", ...scored],
      ["LPUSH", "{a}list0", ...NAMES],
      ["LINSERT", "{a}list0", "BEFORE", NAMES[10], "inserted"],
      ...NAMES.map((name, i) => ["XADD", "{a}stream0", `${i + 1}-1`, "field", name]),
      ["XGROUP", "CREATE", "{a}stream0", "group", "0"],
      ["XREADGROUP", "GROUP", "group", "reader", "COUNT", "4000", "STREAMS", "{a}stream0", ">"],
      ["SET", "{a}string0", NAMES.join().repeat(4)],
      ...keys.slice(1).map((key) => ["EXPIRE", `${key}0`, "1000"]),
      ...keys.map((key) => ["COPY", `${key}0`, key]),
      ["SREM", "{a}set", ...half],
      ["RPUSH", "{a}list", ...half],
      ["SETRANGE", "{a}string", "900000", NAMES.join().repeat(2)],
    ];
    for (const write of writes) {
      // On one thread, a command must not block until the ring has space.
      if (write[0] !== "XADD") await source.committed();
      assert.doesNotMatch(String(plain(await client.command(...write))), /^-/, write[0]);
    }
    expected = await stateOf(source);
  });
  const changed: string[] = [];
  onImported(target, (key) => changed.push(key));
  await source.give(SLOTS_OF_A, target);
  for (const key of keys) assert.ok(changed.filter((each) => each === key).length > 3, key);
  const replica = cluster.add(2);
  await until("the replica is ready", () => replica.isReady);
  assert.deepEqual(await stateOf(target), expected);
  assert.deepEqual(await stateOf(replica), expected);
});

for (const fate of ["evicted", "abandoned"]) {
  Deno.test(`a large key that is ${fate} halfway is removed whole`, OPTIONS, async () => {
    await using cluster = new LocalCluster();
    const policy = fate === "evicted" ? "allkeys-lru" : "noeviction";
    const flags = ["--maxmemory", "8mb", "--maxmemory-policy", policy];
    const [source, target] = await startGroups(cluster, ...flags);
    const fields = NUMBERS.flatMap((number) => [number, "x".repeat(2000)]);
    afterScan(cluster, async () => {
      assert.equal(await new LocalClient(source).command("HSET", "a", ...fields), NUMBERS.length);
      cluster.beforeRequest = ({ type }) => {
        if (type === "cancel") void source.node.slots.cancel(2);
      };
    });
    let slices = 0;
    onImported(target, () => slices++);
    await source.give(SLOTS_OF_A, target);
    await until(
      "the import has ended",
      () => target.node.slots.entries.every(({ importing }) => !importing?.length),
    );
    const replica = cluster.add(2);
    await until("the replica is ready", () => replica.isReady);
    assert.ok(slices > 10);
    assert.deepEqual(
      [source, target, replica].map(({ store }) => store.entryCounts(0).entries),
      [fate === "evicted" ? 0 : 1, 0, 0],
    );
  });
}
