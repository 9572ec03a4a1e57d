// AuthThrottle with a fake clock.
import assert from "node:assert/strict";
import {
  PASSWORD_WAIT_MS_MAX,
  PASSWORD_WAIT_MS_MIN,
  PASSWORDS_PER_SECOND,
} from "../../../src/limits.ts";
import { COUNTER, COUNTERS } from "../../../src/telemetry/metrics.ts";
import { AuthThrottle } from "../../../src/server/auth_throttle.ts";

function throttle(): { throttle: AuthThrottle; clock: { ms: number }; counters: Float64Array } {
  const counters = new Float64Array(COUNTERS.length), clock = { ms: 1000 };
  return { throttle: new AuthThrottle(counters, () => clock.ms), clock, counters };
}

Deno.test("AuthThrottle.note() delays a wrong password, and the next one longer", () => {
  const { throttle: each, counters } = throttle();
  assert.equal(each.note(), PASSWORD_WAIT_MS_MIN);
  assert.equal(each.note(), PASSWORD_WAIT_MS_MIN + 1000 / PASSWORDS_PER_SECOND);
  assert.equal(counters[COUNTER.passwordFailures], 2);
});

Deno.test("AuthThrottle.note() caps the delay, and forgets old failures", () => {
  const { throttle: each, clock } = throttle();
  let longest = 0;
  for (let i = 0; i < 10_000; i++) longest = Math.max(longest, each.note());
  assert.equal(longest, PASSWORD_WAIT_MS_MAX);
  clock.ms += PASSWORD_WAIT_MS_MAX;
  assert.equal(each.note(), PASSWORD_WAIT_MS_MIN);
});

Deno.test("AuthThrottle.note() limits the answers per second across all clients", () => {
  const { throttle: each, clock } = throttle();
  const answersAtMs: number[] = [];
  // Ten clients, each of which asks anew once it was answered.
  const dueMs = Array.from({ length: 10 }, () => clock.ms);
  while (clock.ms < 11_000) {
    const client = dueMs.indexOf(Math.min(...dueMs));
    clock.ms = Math.max(clock.ms, dueMs[client]);
    dueMs[client] = clock.ms + each.note();
    answersAtMs.push(dueMs[client]);
  }
  const answered = answersAtMs.filter((atMs) => atMs < 11_000).length;
  assert.ok(answered <= 10 * PASSWORDS_PER_SECOND, `${answered} in 10 s`);
});
