// suite: long
// Migrations between whole nodes: concurrent sources, large keys under writes, definitions, expiry and cancellation.
import assert from "node:assert/strict";
import { slotOf, type SlotRange, SLOTS } from "../../../../src/bytes/slots.ts";
import type { MigrationRequest } from "../../../../src/cluster/migration/migration_messages.ts";
import { SLOT_OWNED } from "../../../../src/cluster/migration/slot_table.ts";
import { sleep } from "../../../../src/runtime/sleep.ts";
import { LocalClient } from "../../../support/engine/local_client.ts";
import { LocalCluster, type LocalNode } from "../../../support/engine/local_node.ts";
import { plain } from "../../../support/clients/resp_client.ts";
import { until } from "../../../support/polling.ts";

// Waits on shared memory outlive a test.
const OPTIONS = { sanitizeOps: false, sanitizeResources: false };
const slotsOf = (key: string) => {
  const slot = slotOf(new TextEncoder().encode(key));
  return [[slot, slot]] as const;
};
const isSettled = ({ node }: LocalNode) =>
  node.slots.entries.every(({ state, importing }) => state <= SLOT_OWNED && !importing?.length);

async function startGroups(cluster: LocalCluster, count: number): Promise<LocalNode[]> {
  const nodes = Array.from({ length: count }, (_, i) => cluster.add(i + 1));
  await until("all are primary", () => nodes.every(({ node }) => node.member.role === "primary"));
  return nodes;
}

async function move(from: LocalNode, to: LocalNode, slots: readonly SlotRange[]) {
  assert.equal(await from.node.slots.offer(slots, to.group), null);
  await until("the slots have moved", () => isSettled(from));
}

Deno.test("slot migration", OPTIONS, async (test) => {
  await using cluster = new LocalCluster();
  const [first, second, third] = await startGroups(cluster, 3), client = new LocalClient(first);
  const requests: MigrationRequest[] = [];
  let beforeRequest: (request: MigrationRequest) => Promise<void> | void = () => {};
  cluster.beforeRequest = (request) => beforeRequest(requests[requests.push(request) - 1]);
  const step = (name: string, fn: () => Promise<void>) =>
    test.step(name, () => {
      requests.length = 0;
      beforeRequest = () => {};
      return fn();
    });

  await step(
    "a new group receives functions, indexes, scripts, users and swapped databases",
    async () => {
      const code = "#!lua name=lib\nredis.register_function('one', function() return 1 end)";
      await first.path.engine.scripts.prepare();
      await second.path.engine.scripts.prepare();
      await client.command("FUNCTION", "LOAD", code);
      const sha1 = plain(await client.command("SCRIPT", "LOAD", "return 2")) as string;
      first.path.engine.services.users.set("app", ["on", ">secret"]);
      first.clusterState.noteCatalogChange();
      first.run("select 3", "hset doc tag red", "select 0");
      await client.command("SWAPDB", "0", "3");
      first.store.searches.put(3, "index", new TextEncoder().encode("{}"));
      await first.committed();
      await move(first, second, slotsOf("doc"));
      assert.equal(
        second.run("hget doc tag", "fcall one 0", `evalsha ${sha1} 0`),
        "$3\r\nred\r\n:1\r\n:2\r\n",
      );
      assert.deepEqual(second.store.searches.list().map(({ database, name }) => [database, name]), [
        [0, "index"],
      ]);
      assert.match(second.run("acl users"), /app/);
    },
  );

  await step("a large hash is sent once, and then only its changes", async () => {
    const fields = Array.from({ length: 5000 }, (_, i) => [`${i}`, "v".repeat(100)]);
    await client.command("HSET", "large", ...fields.flat());
    let count = 0;
    beforeRequest = ({ type }) => {
      if (type === "put" && count < 4) {
        assert.equal(first.run("hincrby large count 1"), `:${++count}\r\n`);
      }
    };
    await move(first, second, slotsOf("large"));
    assert.equal(second.run("hlen large", "hget large count"), ":5001\r\n$1\r\n4\r\n");
    const bytes = requests.reduce(
      (sum, each) => sum + ("bytes" in each ? each.bytes.length : 0),
      0,
    );
    assert.ok(bytes < 700_000, `${bytes} bytes were sent`);
    const drains = requests.filter((each) => "bytes" in each && each.bytes.length === 0);
    assert.ok(drains.length > 0, "the destination catches up before commands are held");
  });

  await step("the destination holds back expiry while a TTL may still be extended", async () => {
    first.run("set brief 1 px 100000");
    const { clock } = cluster, startMs = clock.nowMs, { clusterState } = second;
    let boundMs = Infinity;
    beforeRequest = async ({ type }) => {
      if (type !== "put") return;
      clock.advance(600);
      const { mandateEndsAtMs } = clusterState;
      await until("the next commit", () => clusterState.mandateEndsAtMs > mandateEndsAtMs);
      boundMs = clusterState.expiryBoundMs;
    };
    await move(first, second, slotsOf("brief"));
    assert.ok(boundMs <= startMs, `${boundMs - startMs} ms`);
    await until("expiry continues", () => clusterState.expiryBoundMs > clock.nowMs);
  });

  await step(
    "a cancelled migration leaves nothing behind, and a retired group takes nothing",
    async () => {
      first.run("set stays 1");
      let cancelled: Promise<unknown> | null = null;
      beforeRequest = async ({ type }) => {
        if (type === "put") await (cancelled ??= first.node.slots.cancel(3));
      };
      await move(first, third, slotsOf("stays"));
      await until(
        "the copy is deleted",
        () => requests.at(-1)!.type === "cancel" && isSettled(third),
      );
      beforeRequest = () => {};
      assert.equal(await third.node.slots.setRetired(true), null);
      await move(first, third, slotsOf("stays"));
      assert.equal(first.run("get stays") + third.run("dbsize"), "$1\r\n1\r\n:0\r\n");
      assert.equal(await third.node.slots.setRetired(false), null);
    },
  );

  await step("two sources send to one destination without restarting each other", async () => {
    for (const key of ["{stays}1", "{stays}2"]) first.run(`set ${key} 1`);
    const { promise: bothHaveBegun, resolve } = Promise.withResolvers<void>();
    const count = (type: string) => requests.filter((request) => request.type === type).length;
    beforeRequest = ({ type }) => {
      if (count("begin") === 2) resolve();
      return type === "put" ? bothHaveBegun.then(() => sleep(20)) : undefined;
    };
    await Promise.all([
      move(first, third, slotsOf("stays")),
      move(second, third, slotsOf("large")),
    ]);
    assert.equal(count("begin"), 2);
    assert.equal(third.run("dbsize"), ":4\r\n");
    const replica = cluster.add(3);
    await until("the replica is ready", () => replica.isReady);
    assert.equal(replica.run("dbsize"), ":4\r\n");
    assert.equal(replica.run("hlen large", "hget large count"), ":5001\r\n$1\r\n4\r\n");
  });
});

Deno.test(
  "a key that expires during a migration stays expired behind a slower clock",
  OPTIONS,
  async () => {
    await using cluster = new LocalCluster();
    const [first, second] = await startGroups(cluster, 2), { clock } = first.path.engine;
    first.run("set brief 1 ex 100");
    cluster.beforeRequest = ({ type }) => {
      if (type === "put") clock.raise(clock.nowMs() + 200_000);
    };
    await move(first, second, slotsOf("brief"));
    assert.equal(second.run("get brief"), "$-1\r\n");
  },
);

Deno.test("a key that becomes transient just as a copy starts still moves", OPTIONS, async () => {
  await using cluster = new LocalCluster();
  const first = cluster.add(1, "--cache-rule", "kv:* persist=no"), second = cluster.add(2);
  await until(
    "both are primary",
    () => cluster.nodes.every(({ node }) => node.member.role === "primary"),
  );
  const { slots } = first.clusterState, { hasPassed } = slots, { ruleState } = first.store;
  // A write during an earlier migration has left the key persistent.
  ruleState.countMigration(1);
  first.run("set kv:a 1");
  ruleState.countMigration(-1);
  // A command that began before the migration ends only when the node waits for it.
  slots.hasPassed = () => {
    slots.hasPassed = hasPassed;
    const owners = Array.from({ length: SLOTS }, (_, slot) => slots.ownerOf(slot));
    slots.setOwners(1, owners.map(() => 1));
    ruleState.countMigration(-1);
    first.run("incr kv:a");
    ruleState.countMigration(1);
    slots.setOwners(1, owners);
    return false;
  };
  await move(first, second, slotsOf("kv:a"));
  assert.equal(second.run("get kv:a"), "$1\r\n2\r\n");
  assert.equal(ruleState.isMigrating, false);
});

Deno.test(
  "a primary that steps down during a copy stops logging transient keys",
  OPTIONS,
  async () => {
    await using cluster = new LocalCluster();
    const [first] = await startGroups(cluster, 2), cancelled = Promise.withResolvers<void>();
    cluster.beforeRequest = ({ type }) => {
      if (type === "put") first.node.slots.stepDown();
      if (type === "cancel") cancelled.resolve();
    };
    assert.equal(await first.node.slots.offer(slotsOf("a"), 2), null);
    await cancelled.promise;
    assert.equal(first.store.ruleState.isMigrating, false);
  },
);
