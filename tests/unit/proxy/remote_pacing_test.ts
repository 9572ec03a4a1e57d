// A write to another node lets other clients run while it encodes its values.
import assert from "node:assert/strict";
import { BufferBudget } from "../../../src/proxy/resources/buffer_budget.ts";
import { STEP_MS } from "../../../src/proxy/resources/request_pacer.ts";
import { type ClusterParts, RemoteGroup } from "../../../src/proxy/store/remote_group.ts";

Deno.test("RemoteGroup pauses between values that are slow to encode", async () => {
  const events: string[] = [];
  const members = [{ role: "primary", health: "alive" }];
  const services = {
    config: { clusterForward: "yes" },
    settings: {},
    cluster: { membersOf: () => members },
    shardGroups: { send: () => Promise.resolve(new TextEncoder().encode("-ERR\r\n")) },
  };
  const parts = {
    engine: { services, clock: { nowMs: () => 0 } },
    local: {},
    sweep: { limit: (waiting: unknown) => waiting },
    budget: new BufferBudget(new Float64Array(4096), 2 ** 20),
    pause: () => events.push("pause"),
  };
  const encode = (key: string): Uint8Array => {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2 * STEP_MS);
    events.push(key);
    return Uint8Array.of(1);
  };
  const group = new RemoteGroup(parts as unknown as ClusterParts, 1);
  await group.run({
    verb: "write",
    keys: ["a", "b"],
    tokens: [1, 2],
    entries: { ttlMs: 0, encode },
  });
  assert.deepEqual(events.slice(0, 3), ["a", "pause", "b"]);
});
