// The comparisons with Redis accept only those differences that the elapsed time explains.
import assert from "node:assert/strict";
import { isEquivalent } from "./generated_differences.ts";
import { hasSameTimes } from "./timed_replies.ts";

type Case = readonly [call: string, a: unknown, b: unknown, elapsedMs: number, isSame: boolean];

const TIMES: readonly Case[] = [
  ["TTL k", 100, 99, 30, true],
  ["TTL k", 100, 98, 1000, false],
  ["TTL k", 100, 98, 1001, true],
  ["pttl k", 5000, 4970, 30, true],
  ["pttl k", 5000, 4969, 30, false],
  ["TTL k", 100, -1, 500_000, false],
  ["PTTL k", 0, -1, 30, false],
  ["PTTL k", -1, -2, 30, false],
  ["PTTL k", 0, null, 30, false],
  ["HTTL h FIELDS 2 a b", [100, -1], [99, -1], 30, true],
  ["HTTL h FIELDS 2 a b", [100, -1], [100, -2], 30, false],
  ["HTTL h FIELDS 2 a b", [100, -1], [100], 30, false],
  ["STRLEN ttl", 100, 99, 30, false],
];
const STREAM_TIMES: readonly Case[] = [
  ["xpending s g - + 1", [["1-1", "a", 0, 100]], [["1-1", "a", 30, 100]], 30, true],
  ["xpending s g - + 1", [["1-1", "a", 0, 100]], [["1-1", "a", 31, 100]], 30, false],
  ["xpending s g - + 1", [["1-1", "a", 0, 100]], [["1-1", "a", 0, 101]], 30, false],
  ["xinfo stream s full", ["seen-time", 5000], ["seen-time", 5030], 30, true],
  ["xinfo stream s", ["entries-added", 100], ["entries-added", 101], 30, false],
  ["xinfo consumers s g", [["inactive", -1]], [["inactive", 0]], 30, false],
];

Deno.test("hasSameTimes() allows the elapsed time in the reply's unit, and no other difference", () => {
  for (const [call, a, b, elapsedMs, isSame] of TIMES) {
    assert.equal(hasSameTimes(call, a, b, elapsedMs), isSame, `${call}: ${a} and ${b}`);
    assert.equal(hasSameTimes(call, b, a, elapsedMs), isSame, `${call}: ${b} and ${a}`);
  }
});

Deno.test("isEquivalent() allows the elapsed time in times, and compares counts exactly", () => {
  const observed = (reply: unknown) => ({ reply, events: [], invalidated: [] });
  for (const [call, a, b, elapsedMs, isSame] of [...TIMES, ...STREAM_TIMES]) {
    const found = isEquivalent(call.split(" "), observed(a), observed(b), elapsedMs);
    assert.equal(found, isSame, `${call}: ${a} and ${b}`);
  }
});
