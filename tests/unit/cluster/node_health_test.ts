// When a replica counts as cut off from its log, and whom it still serves.
import assert from "node:assert/strict";
import { type HealthOptions, NodeHealth } from "../../../src/cluster/node_health.ts";
import { ProcessState } from "../../../src/config/settings.ts";
import { DOWN_MS } from "../../../src/limits.ts";
import { NODE_REPLICA } from "../../../src/process/shared_cluster_state.ts";
import { plain } from "../../support/clients/reply_parser.ts";
import { EngineClient } from "../../support/engine/engine_client.ts";
import { createPair, keysOf } from "../../support/engine/forwarding_pair.ts";

Deno.test("a replica stays down after an outage until it has read what it has missed", () => {
  const member = {
    role: "replica",
    contactAtMs: 0,
    hasBacklog: true,
    obstacle: () => null,
    isLogFull: () => false,
  };
  const health = new NodeHealth({
    member,
    heartbeats: {},
    compactor: { shortage: null },
    clients: { isServing: true },
    settings: { state: ProcessState.READY },
    serverLog: () => {},
    publish: () => {},
  } as unknown as HealthOptions);
  const isDownAt = (nowMs: number): boolean => {
    health.check(nowMs);
    return health.isDown;
  };
  assert.equal(isDownAt(DOWN_MS - 1), false);
  assert.equal(isDownAt(DOWN_MS), true);
  member.contactAtMs = DOWN_MS;
  assert.equal(isDownAt(DOWN_MS + 1), true);
  member.hasBacklog = false;
  assert.equal(isDownAt(DOWN_MS + 2), false);
});

Deno.test("a replica that is down still serves the proxy's lookups", async () => {
  const [{ path, clusterState }] = createPair();
  const [key] = keysOf(1);
  const client = new EngineClient(path.engine);
  await client.command("SET", key, "old");
  clusterState.role = NODE_REPLICA;
  clusterState.setFacts({ ...clusterState.facts!, isDown: true, problem: "cut off" });
  assert.equal(plain(await client.command("GET", key)), "-CLUSTERDOWN cut off");
  Object.assign(client.session, { proxyVerb: "lookup" });
  assert.equal(plain(await client.command("GET", key)), "old");
});
