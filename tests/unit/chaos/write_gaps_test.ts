// How `deno task cluster:chaos` tells NATS's elections apart from the rest of a write gap.
import assert from "node:assert/strict";
import { gapBetween, meetsTarget, parseElections } from "../../chaos/write_gaps.ts";

Deno.test("only an election within a gap excuses it", () => {
  const elections = parseElections(`
[7] 2026/01/02 10:00:00.000000 [INF] Self is new JetStream cluster metadata leader
[7] 2026/01/02 10:00:12.000000 [INF] JetStream cluster new stream leader for '$G > MAYFLY_main_1'
[7] 2026/01/02 10:00:19.000000 [INF] JetStream cluster new stream leader for '$G > MAYFLY_main_1_SNAPSHOTS'
`);
  const gap = (fromMs: number, toMs: number) =>
    gapBetween(elections[0] + fromMs, elections[0] + toMs, elections);
  assert.deepEqual(gap(1000, 12_500), { ms: 11_500, electionMs: 11_000 });
  assert.ok(meetsTarget(gap(1000, 12_500), 10_000));
  assert.ok(!meetsTarget(gap(1000, 11_500), 10_000));
  assert.ok(!meetsTarget(gap(1000, 20_000), 10_000));
});
