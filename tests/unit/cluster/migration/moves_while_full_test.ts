// suite: long
// Slots move between groups whose memory is full, while keys expire on both sides and some are flushed.
import assert from "node:assert/strict";
import { slotOf } from "../../../../src/bytes/slots.ts";
import { fill, holdTheSame, LocalClient } from "../../../support/engine/local_client.ts";
import { LocalCluster, type LocalNode } from "../../../support/engine/local_node.ts";
import { ErrorReply, type Reply } from "../../../support/clients/reply_parser.ts";
import { type Argument, plain } from "../../../support/clients/resp_client.ts";
import { until } from "../../../support/polling.ts";
import { randomFrom } from "../../../support/store/store_access.ts";
import { SEED } from "../../../support/seed.ts";

const MIDDLE = 8192;
const TRIES_MAX = 3000;
const LAST_SLOT = 16_383;
const ROUNDS = 20;
const CHANGES_PER_ROUND = 50;
const KEPT_PER_ROUND = 10;
const EVICTED_PER_ROUND = 30;
const FLUSH_AT = 10;
const LARGE = "x".repeat(20_000);

/** As a client of Redis Cluster does it; between two tries the nodes hear of each other's slots. */
class RoutedClient {
  readonly #clients: readonly LocalClient[];
  constructor(nodes: readonly LocalNode[]) {
    this.#clients = nodes.map((node) => new LocalClient(node));
  }

  async command(...args: Argument[]): Promise<Reply> {
    let client = this.#clients[0]!;
    for (let tries = 0;; tries++) {
      const reply = await client.command(...args), text = reply instanceof ErrorReply && reply.text;
      if (!text || !/^(?:MOVED|CLUSTERDOWN) /.test(text) || tries > TRIES_MAX) return reply;
      await new Promise((resolve) => setTimeout(resolve, 1));
      const port = /^MOVED \d+ .*:(\d+)$/.exec(text)?.[1];
      if (port !== undefined) client = this.#clients[Number(port) - 7001]!;
    }
  }
}

Deno.test({
  name: "slots migrate between full groups with every key that does not expire or get flushed",
  // What waits on shared memory has no end of its own.
  sanitizeOps: false,
  sanitizeResources: false,
  async fn() {
    const seed = SEED;
    console.log(`seed ${seed}`);
    const random = randomFrom(seed), kept = new Map<string, string>();
    const flags = ["--maxmemory", "8mb", "--maxmemory-policy", "volatile-lru"];
    await using cluster = new LocalCluster();
    const first = cluster.add(1, ...flags), second = cluster.add(2, ...flags);
    await until(
      "both lead",
      () => first.node.member.role === "primary" && second.node.member.role === "primary",
    );
    const client = new RoutedClient([first, second]);
    const isSettled = ({ node }: LocalNode) => node.slots.entries.every(({ state }) => state <= 1);
    const upper = [[MIDDLE, LAST_SLOT]] as const, lower = [[0, MIDDLE - 1]] as const;
    for (let round = 0; round < ROUNDS; round++) {
      await fill(client, cluster.clock, random, CHANGES_PER_ROUND, false);
      for (let i = 0; i < KEPT_PER_ROUND; i++) {
        const key = `kept:${random.below(1000)}`, value = `${round}`;
        if (plain(await client.command("SET", key, value)) === "+OK") kept.set(key, value);
      }
      for (let i = 0; i < EVICTED_PER_ROUND; i++) {
        await client.command("SET", `evicted:${random.below(1000)}`, LARGE, "PX", "1000000");
      }
      if (round === 2) assert.equal(await first.node.slots.offer(upper, 2), null);
      if (round === FLUSH_AT) {
        // Once it is known who has what.
        await until("the upper half has moved", () => isSettled(first));
        assert.equal(await first.node.slots.offer(lower, 2), null);
        assert.equal(second.run("flushall"), "+OK\r\n");
        for (const key of kept.keys()) {
          if (slotOf(new TextEncoder().encode(key)) >= MIDDLE) kept.delete(key);
        }
      }
    }
    await until("all has moved", () => first.node.slots.entries.every(({ state }) => state === 0));
    const evicted = [first, second].map((node) =>
      /evicted_keys:(\d+)/.exec(node.run("info stats"))![1]
    );
    assert.ok(evicted.some((count) => Number(count) > 0), `evicted keys: ${evicted}`);
    for (const [key, value] of kept) {
      assert.equal(plain(await client.command("GET", key)), value, `seed ${seed}: ${key}`);
    }
    assert.equal(first.run("dbsize"), ":0\r\n");
    const replica = cluster.add(2, ...flags);
    await until("the replica is there", () => replica.isReady);
    await holdTheSame([second, replica], `seed ${seed}`);
  },
});
