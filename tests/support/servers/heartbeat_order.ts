// A check that waits for replicas end by a poll, and not by the next periodic heartbeat.
import { connect } from "@nats-io/transport-node";
import { subjectOf } from "../../../src/cluster/nats/subjects.ts";
import type { Heartbeat } from "../../../src/cluster/replication/membership.ts";
import { until } from "../polling.ts";
import type { NodeGroup } from "./node_group.ts";

/** All nodes beat at one rate, so this many beats of a replica enclose one of its primary. */
const WAITS = 3;

/** Repeats `wait` until several calls have ended between two heartbeats of group 1's primary. */
export async function assertOvertakesHeartbeats(
  group: NodeGroup,
  wait: () => Promise<void>,
): Promise<void> {
  const nats = await connect({ servers: group.urls.split(",") });
  let beats = 0;
  nats.subscribe(subjectOf("*", 1, "beat"), {
    callback(_, message): void {
      const { role, isAsking } = message.json<Heartbeat>();
      if (role === "primary" && isAsking !== true) beats++;
    },
  });
  try {
    await until("the primary sends a heartbeat", () => beats > 0);
    await until(`${WAITS} waits end between two heartbeats`, async () => {
      const before = beats;
      for (let i = 0; i < WAITS; i++) await wait();
      await nats.flush();
      return beats === before;
    });
  } finally {
    await nats.close();
  }
}
