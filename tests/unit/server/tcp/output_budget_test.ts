// Which clients the limit on all unsent replies disconnects, and when.
import assert from "node:assert/strict";
import { type BudgetClient, OutputBudget } from "../../../../src/server/tcp/output_budget.ts";
import type { UnreadLimits } from "../../../../src/server/tcp/unread_limits.ts";
import { COUNTER } from "../../../../src/telemetry/metrics.ts";
import { SkippingClock } from "../../../support/faults/skipping_clock.ts";
import { until } from "../../../support/polling.ts";

const BACKLOG_BYTES = 100;

Deno.test("OutputBudget lets clients pause for a second, and less after an eviction", async () => {
  using clock = new SkippingClock();
  const clients = new Set<BudgetClient>();
  const counters = new Float64Array(Math.max(...Object.values(COUNTER)) + 1);
  const limits = { budgetBytes: BACKLOG_BYTES - 1 } as UnreadLimits;
  const budget = new OutputBudget(clients, limits, counters);
  let measurements = 0;

  function addClient(): void {
    counters[COUNTER.outputBytesNow] += BACKLOG_BYTES;
    clients.add({
      measureBacklog() {
        measurements++;
        return { bytes: BACKLOG_BYTES, sentBytes: 0, isWriting: true };
      },
      dropAsSlow() {
        counters[COUNTER.outputBytesNow] -= BACKLOG_BYTES;
        clients.delete(this);
      },
    });
  }

  async function countClientsAfter(ms: number): Promise<number> {
    const before = measurements;
    clock.skip(ms);
    await until("the next check", () => measurements > before);
    return clients.size;
  }

  // The largest backlog is exempt.
  addClient();
  for (const [quietMs, pauseMsMax] of [[0, 1000], [59_000, 250], [60_000, 1000]]) {
    clock.skip(quietMs);
    addClient();
    assert.notEqual(budget.wait, null);
    assert.equal(await countClientsAfter(0), 2);
    assert.equal(await countClientsAfter(pauseMsMax - 1), 2);
    assert.equal(await countClientsAfter(1), 1);
    assert.equal(budget.wait, null);
  }
});
