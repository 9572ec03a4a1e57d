// The proxy's requests to another node: their pace, and a primary that does not answer.
import assert from "node:assert/strict";
import type { ShardGroups } from "../../../src/commands/services.ts";
import { BufferBudget } from "../../../src/proxy/resources/buffer_budget.ts";
import { STEP_MS } from "../../../src/proxy/resources/request_pacer.ts";
import { Sweep } from "../../../src/proxy/resources/sweep.ts";
import { type ClusterParts, RemoteGroup } from "../../../src/proxy/store/remote_group.ts";
import { ServingNodes } from "../../../src/proxy/store/serving_nodes.ts";
import { encodeReplies } from "../../../src/server/entries/entry_messages.ts";
import { SimulatedClock } from "../../support/proxy/simulation/simulated_clock.ts";

function groupOf(members: object[], send: ShardGroups["send"], more: object): RemoteGroup {
  const services = {
    config: { clusterForward: "yes", consistency: "quorum" },
    settings: {},
    cluster: { membersOf: () => members },
    shardGroups: { send },
  };
  const parts = {
    engine: { services, clock: { nowMs: () => 0 } },
    local: {},
    sweep: { limit: (waiting: unknown) => waiting },
    budget: new BufferBudget(new Float64Array(4096), 2 ** 20),
    ...more,
  };
  return new RemoteGroup(parts as unknown as ClusterParts, 1);
}

Deno.test("RemoteGroup pauses between values that are slow to encode", async () => {
  const events: string[] = [];
  const group = groupOf(
    [{ role: "primary", health: "alive" }],
    () => Promise.resolve(new TextEncoder().encode("-ERR\r\n")),
    { pause: () => events.push("pause") },
  );
  const encode = (key: string): Uint8Array => {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2 * STEP_MS);
    events.push(key);
    return Uint8Array.of(1);
  };
  await group.run({
    verb: "write",
    keys: ["a", "b"],
    tokens: [1, 2],
    entries: { ttlMs: 0, encode },
  });
  assert.deepEqual(events.slice(0, 3), ["a", "pause", "b"]);
});

Deno.test("a silent primary is not asked again, but its successor is at once", async () => {
  for (const isReplacedEarly of [false, true]) {
    const members = [{ role: "primary", health: "alive", epoch: 1 }];
    const replace = (): number => members.push({ ...members[0], epoch: 2 });
    let sentCount = 0;
    const timeout = (): Promise<null> => new Promise((resolve) => setTimeout(resolve, 0, null));
    const group = groupOf(
      members,
      () => {
        sentCount++;
        return members.length > 1 ? Promise.resolve(encodeReplies([1])) : new Promise(() => {});
      },
      { sweep: { limit: (waiting: unknown) => Promise.race([waiting, timeout()]) } },
    );
    const run = (): Promise<unknown[]> => group.run({ verb: "delete", keys: ["a"] });
    const first = run();
    if (isReplacedEarly) replace();
    assert.deepEqual(await first, ["failed"]);
    if (!isReplacedEarly) {
      // The first request and a PING.
      assert.deepEqual([await run(), sentCount], [["failed"], 2]);
      replace();
    }
    assert.deepEqual(await run(), [1]);
  }
});

Deno.test("a primary's service delays the request to a replica, but its successor's does not", async () => {
  const primary = { role: "primary", health: "alive", epoch: 1 };
  const clock = new SimulatedClock();
  const sentTo: string[] = [];
  let isServing = false;
  const group = groupOf(
    [primary, { role: "replica", health: "alive", inbox: "replica" }],
    (_group, _args, { inbox = "primary" }) => {
      sentTo.push(inbox);
      return isServing ? Promise.resolve(encodeReplies([null])) : new Promise(() => {});
    },
    { sweep: new Sweep(clock), servingNodes: new ServingNodes(new SharedArrayBuffer(4096)) },
  );
  const lookUp = (isServed: boolean): Promise<unknown> => {
    isServing = isServed;
    return group.run({ verb: "lookup", keys: ["a"], allowsReplica: true });
  };
  const realNow = Date.now;
  Date.now = () => clock.nowMs();
  try {
    void lookUp(false);
    await lookUp(true);
    await clock.advance(350);
    assert.deepEqual(sentTo.splice(0), ["primary", "primary"]);
    primary.epoch = 2;
    await lookUp(true);
    await clock.advance(50);
    assert.deepEqual(sentTo, ["primary", "replica"]);
  } finally {
    Date.now = realNow;
  }
});
