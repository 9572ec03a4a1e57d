// suite: long
// Values of all types move with their slots, whole, and with what belongs to them: times, scores, groups of readers.
import assert from "node:assert/strict";
import { LocalCluster } from "../../../support/engine/local_node.ts";
import { until } from "../../../support/polling.ts";

/** So many elements do not go in one piece. */
const ELEMENTS = 3000;
const PER_COMMAND = 500;

/** Adds many elements, some hundred with each command. */
function adding(command: string, element: (i: number) => string): string[] {
  return Array.from(
    { length: ELEMENTS / PER_COMMAND },
    (_, part) =>
      `${command} ${
        Array.from({ length: PER_COMMAND }, (_, i) => element(part * PER_COMMAND + i)).join(" ")
      }`,
  );
}

const MAKING = [
  "set text hello",
  "json.set document $ [1,[2,3]]",
  "set ends hello px 10000000",
  "set stale hello px 10000000 softpx 5000000",
  `set long ${"x".repeat(100_000)}`,
  "pfadd guess a b c",
  ...adding("hset hash", (i) => `field:${i} ${i}`),
  "hpexpireat hash 60000000000000 fields 1 field:7",
  "hdel hash field:8",
  ...adding("sadd set", (i) => `member:${i}`),
  "srem set member:8",
  ...adding("zadd sorted", (i) => `${i} member:${i}`),
  "zrem sorted member:8",
  ...adding("rpush list", (i) => `element:${i}`),
  "lpop list",
  "lrem list 1 element:8",
  "geoadd places 13.361389 38.115556 Palermo",
  ...Array.from({ length: 300 }, (_, i) => `xadd stream ${i + 1}-1 field ${i}`),
  "xgroup create stream readers 0",
  "xreadgroup group readers alice count 5 streams stream >",
  "xack stream readers 1-1",
  "xdel stream 8-1",
];
const ASKING = [
  "get text",
  "json.get document",
  "pexpiretime ends",
  "pexpiretime stale",
  "strlen long",
  "getrange long 99990 -1",
  "pfcount guess",
  "hlen hash",
  "hmget hash field:0 field:8 field:2999",
  "hpexpiretime hash fields 2 field:7 field:9",
  "scard set",
  "smismember set member:0 member:8 member:2999",
  "zcard sorted",
  "zmscore sorted member:0 member:8 member:2999",
  "zrange sorted 5 9",
  "llen list",
  "lrange list 0 9",
  "lindex list -1",
  "geopos places Palermo",
  "xlen stream",
  "xrange stream 7-1 9-1",
  "xpending stream readers",
  "xinfo groups stream",
  "xinfo stream stream",
  "object encoding hash",
  "dbsize",
];

Deno.test({
  name: "values of all types are the same once their slots have moved",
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
    for (const line of MAKING) assert.doesNotMatch(first.run(line), /^-/, line.slice(0, 50));
    const before = ASKING.map((line) => first.run(line));
    for (const [i, reply] of before.entries()) assert.doesNotMatch(reply, /^-/, ASKING[i]);
    assert.equal(await first.node.slots.offer([[0, 16_383]], 2), null);
    await until("all have moved", () => first.node.slots.entries.every(({ state }) => state === 0));
    const replica = cluster.add(2);
    await until("the replica is there", () => replica.isReady);
    for (const node of [second, replica]) {
      assert.deepEqual(ASKING.map((line) => node.run(line)), before);
    }
    assert.equal(first.run("dbsize"), ":0\r\n");
  },
});
