// suite: long
// A primary keeps its mandate while KEYS or SORT locks all its shards for longer than that lasts.
import assert from "node:assert/strict";
import { MANDATE_MS } from "../../../src/limits.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { needs } from "../../support/needs.ts";
import { ask, NodeGroup, untilReply, WAIT_MS } from "../../support/servers/node_group.ts";
import type { RunningServer } from "../../support/servers/server.ts";

/** Longer than a replica waits before it claims the group. */
const PAUSE_MS_MIN = 2 * MANDATE_MS;
const LONG_TEXT = "a".repeat(4000);
/** It nearly matches at each position of a long key. */
const SLOW_PATTERN = `*${"a".repeat(2000)}b`;

/** Returns a command whose time is proportional to `size`, after storing what it needs. */
type SlowCommand = (primary: RunningServer, size: number) => Promise<string[]>;

async function slowKeys(primary: RunningServer, size: number): Promise<string[]> {
  const pairs = Array.from({ length: size }, (_, i) => [`{k}${i}${LONG_TEXT}`, "v"]);
  assert.equal(await ask(primary, "MSET", ...pairs.flat()), "+OK");
  return ["KEYS", SLOW_PATTERN];
}

/** Each lookup hashes a long key that does not exist. */
async function slowSort(primary: RunningServer, size: number): Promise<string[]> {
  await ask(primary, "DEL", "{k}ids");
  for (let i = 0; i < size; i++) await ask(primary, "RPUSH", "{k}ids", ...Array(1000).fill("1"));
  return ["SORT", "{k}ids", "BY", `{k}${LONG_TEXT}*`, "LIMIT", "0", "1", "STORE", "{k}first"];
}

async function epochOf(node: RunningServer): Promise<string> {
  return /cluster_epoch:\d+/.exec(`${await ask(node, "INFO", "replication")}`)![0];
}

Deno.test("a primary keeps its mandate", needs("nats-server"), async (test) => {
  await using group = await NodeGroup.start();
  const [primary, replica] = await group.addPair();
  const epoch = await epochOf(primary);
  using client = await connect(primary.port, { timeoutMs: WAIT_MS });
  const commands: Record<string, SlowCommand> = { KEYS: slowKeys, SORT: slowSort };

  for (const [name, prepare] of Object.entries(commands)) {
    await test.step(`during a long ${name}, with a snapshot and a write in progress`, async () => {
      let size = 8;
      for (let tookMs = 0; tookMs < PAUSE_MS_MIN;) {
        const words = await prepare(primary, size);
        const startMs = performance.now();
        const replies = await client.pipeline([
          ["BGSAVE", "SCHEDULE"],
          ["SET", "{k}", name],
          words,
        ]);
        tookMs = performance.now() - startMs;
        for (const reply of replies) assert.doesNotMatch(`${plain(reply)}`, /^-/);
        size = Math.ceil(size * Math.min(8, 1.25 * PAUSE_MS_MIN / tookMs));
      }
      assert.equal(plain(await client.command("SET", "after", name)), "+OK");
      await untilReply(replica, new RegExp(`^${name}$`), "GET", "after");
      assert.deepEqual([await epochOf(primary), await epochOf(replica)], [epoch, epoch]);
    });
  }
});
