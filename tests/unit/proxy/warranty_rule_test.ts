// The states of a warranty, on a clock that the test sets.
import assert from "node:assert/strict";
import { NO_COVERAGE, withMatch } from "../../../src/proxy/revalidation/check_coverage.ts";
import { EMPTY_RECORD } from "../../../src/proxy/revalidation/check_record.ts";
import { ScopeState } from "../../../src/proxy/revalidation/scope_state.ts";
import { Warranty } from "../../../src/proxy/revalidation/warranty.ts";
import { planChecks } from "../../../src/proxy/revalidation/warranty_rule.ts";

const PERIOD_MS = 60_000;
const GRANTED_AT_MS = 1e9;
const COVERED = { storedAtMs: GRANTED_AT_MS - 1e6, size: 0 };
const OLDER = { storedAtMs: COVERED.storedAtMs - 1, size: 0 };

interface Situation {
  /** The seconds since the warranty was granted. */
  readonly atS: number;
  /** The same for the last hit. */
  readonly hitAtS: number;
  readonly entry?: typeof COVERED;
  readonly modelMs?: number;
  readonly passedCount?: number;
  readonly isDoubted?: true;
  readonly toleratesDoubt?: true;
  readonly mayRenew?: false;
}

function planOf(situation: Situation): string {
  const { atS, hitAtS, entry = COVERED, modelMs = 0, passedCount = 0 } = situation;
  const words = new Float64Array(1024);
  const scopeAt = (seconds: number): ScopeState =>
    new ScopeState(words, { id: "", words: [1, 1] }, PERIOD_MS, {
      nowMs: () => GRANTED_AT_MS + 1000 * seconds,
    });
  for (let i = 0; i < passedCount; i++) scopeAt(0).gate.pass("m", true);
  scopeAt(0).noteHit(100, false);
  scopeAt(hitAtS).noteHit(1, false);
  const scope = scopeAt(atS);
  const warranty = new Warranty({
    ...EMPTY_RECORD,
    doubtedAtMs: situation.isDoubted ? GRANTED_AT_MS : 0,
    clearedUntilMs: 0,
    retiredUntilMs: 0,
    coverage: withMatch(NO_COVERAGE, COVERED, GRANTED_AT_MS, 0),
  }, {
    nowMs: GRANTED_AT_MS + 1000 * atS,
    periodMs: PERIOD_MS,
    leadMs: scope.leadMs(modelMs),
    resumedAtMs: scope.resumedAtMs,
    hasVectors: false,
  });
  const { state, call } = planChecks(warranty, [entry], {
    ownCall: "none",
    latestMs: Infinity,
    toleratesDoubt: situation.toleratesDoubt ?? false,
    mayRenew: situation.mayRenew ?? true,
    isNameConfirmed: false,
    gate: scope.gateState,
  });
  return `${state} ${call}`;
}

Deno.test("planChecks() names the state of a warranty, and the check that it needs", () => {
  const table: [Situation, string][] = [
    [{ atS: 59, hitAtS: 58 }, "held none"],
    [{ atS: 45, hitAtS: 44, modelMs: 12_000 }, "held none"],
    [{ atS: 47, hitAtS: 46, modelMs: 12_000 }, "expiring background"],
    [{ atS: 47, hitAtS: 20, modelMs: 12_000 }, "held none"],
    [{ atS: 61, hitAtS: 59 }, "grace background"],
    [{ atS: 61, hitAtS: 30 }, "uncovered blocking"],
    [{ atS: 61, hitAtS: 0 }, "lapsed blocking"],
    [{ atS: 47, hitAtS: 46, modelMs: 12_000, mayRenew: false }, "held none"],
    [{ atS: 61, hitAtS: 59, mayRenew: false }, "lapsed blocking"],
    [{ atS: 5, hitAtS: 4, entry: OLDER, mayRenew: false }, "uncovered blocking"],
    [{ atS: 81, hitAtS: 59 }, "lapsed blocking"],
    [{ atS: 5, hitAtS: 4, entry: OLDER, passedCount: 2 }, "uncovered blocking"],
    [{ atS: 5, hitAtS: 4, entry: OLDER, passedCount: 3 }, "rationed background"],
    [{ atS: 5, hitAtS: 4, isDoubted: true }, "doubted blocking"],
    [{ atS: 5, hitAtS: 4, isDoubted: true, toleratesDoubt: true }, "wavering background"],
    [
      { atS: 5, hitAtS: 4, entry: OLDER, isDoubted: true, toleratesDoubt: true },
      "doubted blocking",
    ],
    [{ atS: 61, hitAtS: 59, isDoubted: true, toleratesDoubt: true }, "doubted blocking"],
  ];
  assert.deepEqual(table.map(([situation]) => planOf(situation)), table.map(([, plan]) => plan));
});
