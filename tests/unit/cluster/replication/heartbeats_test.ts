// The primary that a node names to Sentinel clients, as heartbeats arrive or stop.
import assert from "node:assert/strict";
import {
  type HeartbeatOptions,
  Heartbeats,
} from "../../../../src/cluster/replication/heartbeats.ts";
import type { Heartbeat } from "../../../../src/cluster/replication/membership.ts";
import { DEAD_MS } from "../../../../src/limits.ts";
import { EnginePath } from "../../../support/engine/engine_path.ts";
import { createBoard } from "../../../support/engine/node_pair.ts";

const last = { sequence: 1, epoch: { number: 1 } } as Heartbeat["last"];
const OLD: Heartbeat = { node: "a", address: "old:1", ports: {}, role: "primary", last };
/** The last heartbeat of a primary that crashes, stops, hands over, fails or restarts. */
const ENDINGS: readonly (Heartbeat | null)[] = [
  null,
  { ...OLD, role: "replica", condition: "gone" },
  { ...OLD, role: "replica" },
  { ...OLD, condition: "down" },
  { ...OLD, node: "b", role: "loading" },
];

Deno.test("a node names a group's last primary until the switch, unless it is cut off", () => {
  const clusterState = createBoard(1), path = new EnginePath(null, [], { cluster: clusterState });
  const options = {
    node: "own",
    address: "own:1",
    name: "main",
    group: 1,
    settings: {},
    clusterState,
  };
  const status = { role: "replica", last, skipped: 0, isAhead: false, isPreferred: false } as const;
  for (const group of [1, 2]) {
    for (const ending of ENDINGS) {
      const heartbeats = new Heartbeats(options as HeartbeatOptions, () => status);
      const namedAfter = (heartbeat: Heartbeat | null, nowMs: number) => {
        if (heartbeat !== null) heartbeats.onHeartbeat(heartbeat, group, nowMs);
        heartbeats.publish(new Map(), { loads: 0, problem: null }, nowMs);
        return path.replies(`sentinel get-master-addr-by-name main-${group}\r\n`);
      };
      assert.match(namedAfter(OLD, 0), /old/);
      assert.match(namedAfter(ending, DEAD_MS), /old/);
      assert.match(path.replies("sentinel masters\r\n"), /old[^]*s_down,master/);
      heartbeats.condition = "down";
      assert.equal(namedAfter(null, DEAD_MS), "*-1\r\n");
      heartbeats.condition = null;
      assert.match(namedAfter({ ...OLD, node: "c", address: "new:1" }, DEAD_MS), /new/);
    }
  }
});
