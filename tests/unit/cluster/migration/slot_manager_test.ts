// Slots that move between two groups of whole nodes while their clients write: every key is where its slot is.
import assert from "node:assert/strict";
import { slotOf } from "../../../../src/bytes/slots.ts";
import { LocalCluster, type LocalNode } from "../../../support/engine/local_node.ts";
import { until } from "../../../support/polling.ts";

const KEYS = 400;
const LAST_SLOT = 16_383;
const MIDDLE = 8000;
const TRIES_MAX = 3000;

const slot = (key: string) => slotOf(new TextEncoder().encode(key));
const keyOf = (i: number) => `key:${i}`;

/** Asks again while the slot is on its way. */
async function run(node: LocalNode, line: string): Promise<string> {
  for (let tries = 0;; tries++) {
    try {
      return node.run(line);
    } catch (error) {
      const isWaiting = /0 of 1 commands ran/.test((error as Error).message);
      if (!isWaiting || tries > TRIES_MAX) throw error;
      await new Promise((resolve) => setTimeout(resolve, 1));
    }
  }
}

/**
 * As a client of Redis Cluster does it: it also asks again where a group has no primary, which a busy machine can bring about.
 * Between two tries the nodes hear of each other's slots: until then each may send the client to the other.
 */
async function follow(nodes: readonly LocalNode[], line: string): Promise<string> {
  let reply = await run(nodes[0]!, line);
  for (let tries = 0; tries < TRIES_MAX && /^-(?:MOVED|CLUSTERDOWN) /.test(reply); tries++) {
    await new Promise((resolve) => setTimeout(resolve, 1));
    const port = /^-MOVED \d+ 10.0.0.1:(\d+)/.exec(reply)?.[1] ?? "7001";
    reply = await run(nodes[Number(port) - 7001]!, line);
  }
  return reply;
}

Deno.test({
  name: "slots move to another group and back with all their keys while clients write",
  // What waits on shared memory has no end of its own.
  sanitizeOps: false,
  sanitizeResources: false,
  async fn() {
    await using cluster = new LocalCluster();
    const first = cluster.add(1), second = cluster.add(2);
    await until(
      "both lead",
      () => first.node.member.role === "primary" && second.node.member.role === "primary",
    );
    const nodes = [first, second];
    await until("the second redirects", () => second.run("set a 1").startsWith("-MOVED "));
    for (let i = 0; i < KEYS; i++) {
      assert.equal(first.run(`set ${keyOf(i)} 0`), "+OK\r\n");
      assert.equal(first.run(`hset hash:${i} field ${i} other x${"x".repeat(i)}`), ":2\r\n");
    }
    const written = new Map<number, number>();
    let isMoving = true;
    const writer = (async () => {
      for (let n = 1; isMoving; n++) {
        const i = n * 7 % KEYS;
        assert.equal(await follow(nodes, `set ${keyOf(i)} ${n}`), "+OK\r\n");
        written.set(i, n);
        if (n % 20 === 0) await new Promise((resolve) => setTimeout(resolve, 0));
      }
    })();
    // Awaited below: until then its failure is no error outside the test.
    writer.catch(() => {});
    const upper = [[MIDDLE, LAST_SLOT]] as const;
    assert.equal(await first.node.slots.offer(upper, 2), null);
    assert.equal(await first.node.slots.offer(upper, 2), null, "asked for again it goes on");
    assert.match(String(await first.node.slots.offer(upper, 3)), /already migrating them/);
    const isSettled = ({ node }: LocalNode) => node.slots.entries.every(({ state }) => state <= 1);
    await until("the second group has them", () => isSettled(first));
    isMoving = false;
    await writer;
    assert.ok(written.size > 10, `${written.size} keys were written meanwhile`);
    const check = async () => {
      for (let i = 0; i < KEYS; i++) {
        const key = keyOf(i), value = String(written.get(i) ?? 0);
        assert.equal(await follow(nodes, `get ${key}`), `$${value.length}\r\n${value}\r\n`, key);
        assert.equal(
          await follow(nodes, `hget hash:${i} field`),
          `$${String(i).length}\r\n${i}\r\n`,
        );
      }
    };
    await check();
    const count = (exists: (slot: number) => boolean) =>
      Array.from({ length: KEYS }, (_, i) => [keyOf(i), `hash:${i}`]).flat()
        .filter((key) => exists(slot(key))).length;
    assert.equal(first.run("dbsize"), `:${count((slot) => slot < MIDDLE)}\r\n`);
    assert.equal(second.run("dbsize"), `:${count((slot) => slot >= MIDDLE)}\r\n`);
    assert.match(first.run("cluster info"), /cluster_state:ok[^]*cluster_size:2/);
    // Its log has what came: a replica holds the same.
    const replica = cluster.add(2);
    await until("the replica is there", () => replica.isReady);
    assert.equal(replica.run("dbsize"), second.run("dbsize"));
    assert.deepEqual(replica.node.slots.entries, second.node.slots.entries);
    assert.equal(await second.node.slots.offer(upper, 1), null);
    await until("all is back", () => isSettled(second));
    assert.equal(second.run("dbsize"), ":0\r\n");
    assert.equal(first.run("dbsize"), `:${2 * KEYS}\r\n`);
    await check();
  },
});
