// The proxy's requests to another node: their pace, and a primary that does not answer.
import assert from "node:assert/strict";
import { BufferBudget } from "../../../src/proxy/resources/buffer_budget.ts";
import { STEP_MS } from "../../../src/proxy/resources/request_pacer.ts";
import { type ClusterParts, RemoteGroup } from "../../../src/proxy/store/remote_group.ts";
import { encodeReplies } from "../../../src/server/entries/entry_messages.ts";

function groupOf(members: object[], send: () => Promise<unknown>, more: object): RemoteGroup {
  const services = {
    config: { clusterForward: "yes" },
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
