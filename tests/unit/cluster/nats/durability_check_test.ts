// Which NATS versions and numbers of copies keep acknowledged writes.
import assert from "node:assert/strict";
import {
  assessDurability,
  DurabilityCheck,
} from "../../../../src/cluster/nats/durability_check.ts";
import { copiesOf, hasQuorum } from "../../../../src/cluster/nats/stream_copies.ts";

const copies = (configured: number, current = configured) => ({ configured, current });

function streamWith(followers: object[], leader = "n0") {
  const replicas = followers.map((each) => ({ current: true, active: 1e6, ...each }));
  const info = { config: { num_replicas: 3 }, cluster: { leader, replicas } };
  return info as Parameters<typeof copiesOf>[0];
}

Deno.test("copiesOf() counts only the servers that are reachable and up to date", () => {
  for (
    const lost of [{ offline: true }, { active: 6e9 }, { active: 0 }, { current: false, lag: 5000 }]
  ) {
    assert.deepEqual(copiesOf(streamWith([{}, lost])), copies(3, 2));
  }
  assert.deepEqual(copiesOf(streamWith([{}])), copies(3, 2));
  assert.deepEqual(copiesOf(streamWith([{}, { current: false, lag: 2 }])), copies(3));
  assert.deepEqual(copiesOf(streamWith([{}, {}], "")), copies(3, 0));
});

Deno.test("hasQuorum() is false for a partitioned leader", () => {
  assert.ok(hasQuorum(streamWith([{}, { active: 2e9 }]), 1000));
  assert.ok(!hasQuorum(streamWith([{ active: 2e9 }, { active: 2e9 }]), 1000));
});

Deno.test("assessDurability() reports the copies that are not current", () => {
  const risks = (current: number) => assessDurability(["2.15.1"], copies(3, current)).risks;
  assert.deepEqual(risks(2), ["only 2 of 3 copies in JetStream are current"]);
  assert.deepEqual(risks(0), ["JetStream reports no current copy"]);
});

Deno.test("assessDurability() judges by the oldest server and the number of copies", () => {
  assert.deepEqual(assessDurability(["2.15.1", "2.12.0-RC.1", "3.0.0"], copies(3)), {
    natsVersion: "2.12.0-RC.1",
    copies: 3,
    risks: [],
  });
  assert.deepEqual(assessDurability(["2.15.1", "2.11.9"], copies(5)).risks, [
    "NATS 2.11.9 is older than 2.12",
  ]);
  assert.deepEqual(assessDurability(["2.9.25"], copies(1)).risks, [
    "NATS 2.9.25 is older than 2.12 and can lose data in a crash",
    "JetStream keeps 1 copy until 3 NATS servers are available",
  ]);
});

Deno.test("DurabilityCheck warns of a NATS whose secure delete can crash", () => {
  const warningsFor = (version: string): string[] => {
    const lines: string[] = [];
    const serverLog = (level: string, text: string): unknown =>
      level === "warning" && lines.push(text);
    new DurabilityCheck({ connection: { info: { version } }, serverLog } as never, 3);
    return lines;
  };
  assert.match(`${warningsFor("2.14.6")}`, /^NATS 2.14.6 can crash .* use 2.14.7 or later$/);
  assert.deepEqual(warningsFor("2.14.7"), []);
});
