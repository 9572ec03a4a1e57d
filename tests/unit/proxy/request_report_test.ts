// What each outcome shows in Cache-Status, the counters and the log.
import assert from "node:assert/strict";
import { withCacheStatus } from "../../../src/proxy/outcomes/cache_status.ts";
import type { Outcome } from "../../../src/proxy/outcomes/outcome.ts";
import { ProxyStatistics } from "../../../src/proxy/outcomes/proxy_statistics.ts";
import { RequestReport } from "../../../src/proxy/outcomes/request_report.ts";
import type { WorkerMetrics } from "../../../src/telemetry/metrics.ts";

const MISS = {
  kind: "forwarded",
  cause: "miss",
  isCollapsed: false,
  storing: "unknown",
  inputCount: 3,
} as const;

// deno-fmt-ignore
const OUTCOMES: [Outcome, header: string, logged: string, counted: object][] = [
  [{ kind: "hit", key: "k", inputCount: 3 },
    'hit; key="k"', "hit ", { hits: 1, inputs: 3, savedInputs: 3, avoidedCalls: 1 }],
  [{ ...MISS, storing: "stored", key: "k", reason: "new" },
    'fwd=miss; stored; key="k"', "miss new", { misses: 1, inputs: 3, new: 1 }],
  [{ ...MISS, cause: "partial", storing: "version", savedCount: 2 },
    "fwd=partial; detail=version", "partial ", { partial: 1, inputs: 3, savedInputs: 2 }],
  [{ ...MISS, cause: "request", error: "upstreamFailed" },
    "fwd=request; detail=upstream-failed", "miss ", { misses: 1, inputs: 3 }],
  [{ ...MISS, isCollapsed: true },
    "fwd=miss; collapsed", "collapsed ", { collapsed: 1, inputs: 3, savedInputs: 3, avoidedCalls: 1 }],
  [{ kind: "bypass", cause: "path", reason: "path /a" },
    "fwd=bypass; detail=path", "bypass path /a", { bypassed_path: 1, "path /a": 1, passedCalls: 1 }],
  [{ kind: "bypass", cause: "request", reason: "request" },
    "fwd=request", "bypass request", { bypassed_request: 1, request: 1, passedCalls: 1 }],
  [{ kind: "error", error: "notCached", reason: "unrecorded" },
    "detail=not-cached", "error unrecorded", { unrecorded: 1 }],
  [{ kind: "error", error: "notFound" }, "detail=not-found", "error not-found", {}],
  [{ kind: "preflight" }, "detail=preflight", "bypass preflight", {}],
];

Deno.test("RequestReport derives the header, the log and the counters from one outcome", () => {
  for (const [outcome, header, logged, expected] of OUTCOMES) {
    const counted: Record<string, number> = {};
    const add = (label: string, name: string, amount = 1): void => {
      if (amount > 0) counted[label || name] = (counted[label || name] ?? 0) + amount;
    };
    const metrics = { labelled: { models: { add }, reasons: { add } } } as unknown as WorkerMetrics;
    const report = new RequestReport(
      new ProxyStatistics(metrics, { warn() {}, explainOnce() {} }),
      "POST",
      "/",
    );
    report.anticipate(MISS);
    if (outcome.kind === "forwarded" && !outcome.isCollapsed) report.noteCall();
    report.settle(outcome);
    const { headers } = withCacheStatus({ status: 200, headers: [], body: [] }, report.outcome);
    report.status = 200;
    const summary = report.end("whole", 1);
    assert.deepEqual(
      [headers, `${summary.outcome} ${summary.reason}`, counted],
      [[["cache-status", `mayfly; ${header}`]], logged, expected],
    );
  }
});
