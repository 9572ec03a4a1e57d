// The age of the proxy's cached values, on a stopped system clock.
import assert from "node:assert/strict";
import {
  ageS,
  decodeAnswer,
  decodeOutput,
  encodeEntry,
} from "../../../src/proxy/store/cache_entry.ts";
import { cacheDirectives } from "../../../src/proxy/messages/proxy_headers.ts";
import { LISTED } from "../../../src/proxy/apis/api_table.ts";
import type { CacheableRequest } from "../../../src/proxy/policy/cacheable_request.ts";
import { judgeEntry } from "../../../src/proxy/policy/hit_policy.ts";

const STORED = { storedAtMs: Date.UTC(2026, 0), tokens: 1, modelMs: 1 };

function atAge<Result>(ageMs: number, run: () => Result): Result {
  const { now } = Date;
  Date.now = () => STORED.storedAtMs + ageMs;
  try {
    return run();
  } finally {
    Date.now = now;
  }
}

Deno.test("an answer or embedding is fresh up to max-age, and not a millisecond longer", () => {
  const body = new TextEncoder().encode('{"index":}');
  const answer = encodeEntry({ description: { ...STORED, headers: [] }, body });
  const embedding = encodeEntry({ description: { ...STORED, indexAt: 9, model: "m" }, body });
  const versions = { accepts: () => true };
  for (const maxAgeS of [1, 3600]) {
    const directives = cacheDirectives([["cache-control", `max-age=${maxAgeS}`]]);
    const request = { api: LISTED, directives } as CacheableRequest;
    const judge = () =>
      [decodeAnswer(answer), decodeOutput(embedding)].map((entry) =>
        judgeEntry(versions, request, entry!)
      );
    assert.deepEqual(atAge(maxAgeS * 1000, judge), ["hit", "hit"]);
    assert.deepEqual(atAge(maxAgeS * 1000 + 1, judge), ["outdated", "outdated"]);
  }
});

Deno.test("ageS() rounds down to seconds, and is never negative", () => {
  const ages = [-5000, 999, 1000, 60_999].map((ageMs) => atAge(ageMs, () => ageS(STORED)));
  assert.deepEqual(ages, [0, 0, 1, 60]);
});

Deno.test("an answer with malformed headers or an impossible length is no entry", () => {
  const faults = [
    { headers: ["ab"] },
    { headers: [null] },
    { plainBytes: -9 },
    { plainBytes: 1e15 },
  ];
  for (const fault of faults) {
    const description = { ...STORED, headers: [], ...fault as object };
    assert.equal(decodeAnswer(encodeEntry({ description, body: Uint8Array.of(1) })), null);
  }
});

Deno.test("an answer whose description is not JSON is no entry", () => {
  const value = encodeEntry({ description: { ...STORED, headers: [] }, body: Uint8Array.of(1) });
  assert.notEqual(decodeAnswer(value), null);
  assert.equal(decodeAnswer(value.with(value.length - 2, 0)), null);
});
