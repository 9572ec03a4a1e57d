// The size and the formats of the record of checks.
import assert from "node:assert/strict";
import { evidenceOf, withEvidence } from "../../../src/proxy/revalidation/answer_evidence.ts";
import {
  covers,
  lapsedBefore,
  NO_COVERAGE,
  withMatch,
} from "../../../src/proxy/revalidation/check_coverage.ts";
import {
  decodeRecord,
  EMPTY_RECORD,
  encodeRecord,
} from "../../../src/proxy/revalidation/check_record.ts";
import { convertRecord } from "../../../src/proxy/revalidation/former_checks.ts";
import { HEAP } from "../../../src/proxy/store/cache_entry.ts";
import { SEED } from "../../support/seed.ts";
import { randomFrom } from "../../support/store/store_access.ts";

const HOUR_MS = 3_600_000;

function valueOf(magic: string, numbers: number[]): Uint8Array {
  return Uint8Array.of(
    ...new TextEncoder().encode(magic),
    ...new Uint8Array(Float64Array.from(numbers).buffer),
  );
}

Deno.test("a record stays below 1 KB under any traffic, and covers all of its round's matches", () => {
  const { below } = randomFrom(SEED);
  let coverage = NO_COVERAGE;
  for (let day = 2; day < 200; day++) {
    const nowMs = day * 24 * HOUR_MS;
    const samples = Array.from({ length: 1 + below(2) * below(60) }, () => {
      const hour = below(24 * (day - 1));
      return { storedAtMs: hour * HOUR_MS + below(1000), size: hour + below(200) };
    });
    coverage = lapsedBefore(coverage, nowMs);
    assert.ok(!samples.some((sample) => covers(coverage, sample)));
    for (const sample of samples) coverage = withMatch(coverage, sample, nowMs, 0);
    assert.ok(samples.every((sample) => covers(coverage, sample)));
    const record = {
      markedAtMs: 1,
      doubtedAtMs: 2,
      noise: { distance: 0.1, measuredAtMs: 3 },
      streak: { matchCount: 4, grossCount: 5, mismatchCount: 6 },
      coverage,
    };
    const value = encodeRecord(record, HEAP);
    assert.ok(value.length < 1000);
    assert.deepEqual(decodeRecord(value), record);
    assert.equal(decodeRecord(value.subarray(0, -1 - below(31))), EMPTY_RECORD);
  }
});

Deno.test("MFC3 has the documented layout", () => {
  const value = valueOf("MFC3", [0.1, 2, 3, 4, 5, 6, 7, 8, 1, 10, 11, 12, 13, 14, 15]);
  const record = {
    noise: { distance: 0.1, measuredAtMs: 2 },
    markedAtMs: 3,
    doubtedAtMs: 4,
    streak: { matchCount: 5, grossCount: 6, mismatchCount: 7 },
    coverage: {
      roundAtMs: 8,
      bounds: [{ fromMs: 10, sizeMax: 11 }],
      periods: [{ fromMs: 12, roundAtMs: 13, toMs: 14, sizeMax: 15 }],
    },
  };
  assert.deepEqual(decodeRecord(value), record);
  assert.deepEqual(encodeRecord(record, HEAP), value);
});

Deno.test("the evidence about answers keeps its places in MFC3", () => {
  const value = valueOf("MFC3", [1, 2, 0, 0, 5, 6, 0, 0, 0]);
  const evidence = { isAmbiguous: true, noiseAtMs: 2, matchCount: 5, votes: 6 };
  assert.deepEqual(evidenceOf(decodeRecord(value)), evidence);
  assert.deepEqual(encodeRecord(withEvidence(EMPTY_RECORD, evidence), HEAP), value);
});

Deno.test("a match counts after any value has been read", () => {
  const { below } = randomFrom(SEED);
  const odd = [NaN, -1, Infinity, 0.5, 1e300];
  for (let i = 0; i < 5000; i++) {
    const numbers = Array.from(
      { length: below(40) },
      () => odd[below(200)] ?? below(below(2) ? 4 : 100),
    );
    const value = valueOf(`MFC${1 + below(3)}`, numbers);
    const vector = { storedAtMs: 10, size: 1 };
    for (const { coverage } of [decodeRecord(value), convertRecord(value, 50, 0)]) {
      assert.ok(covers(withMatch(coverage, vector, 60, 0), vector), `${numbers}`);
    }
  }
});

Deno.test("convertRecord() keeps the noise and the checked groups, unless a mark has followed", () => {
  const checks = [[10, 900, 19, 200, 1], [30, 500, 39, 200, 1], [50, 500, 59, 200, 2]];
  const second = valueOf("MFC2", [0.2, 700, ...checks.flat()]);
  const covered = (value: Uint8Array, sinceMs: number, markedAtMs: number) =>
    [5, 15, 25, 35, 55].filter((storedAtMs) =>
      covers(convertRecord(value, sinceMs, markedAtMs).coverage, { storedAtMs, size: 200 })
    );
  assert.deepEqual(covered(second, 800, 0), [15, 35]);
  assert.deepEqual(covered(second, 901, 0), []);
  assert.deepEqual(covered(second, 800, 900), []);
  assert.deepEqual(covered(valueOf("MFC1", [1, 500, 30, 900]), 800, 0), [35, 55]);
  assert.deepEqual([699, 700].map((atMs) => convertRecord(second, 901, atMs).noise.distance), [
    0.2,
    0,
  ]);
});
