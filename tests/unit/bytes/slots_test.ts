// Hash slots must match those of Redis Cluster.
import assert from "node:assert/strict";
import { rangesOf, rangesText, slotCount, slotOf, slotsOf } from "../../../src/bytes/slots.ts";

Deno.test("slotOf() matches Redis Cluster, including the rules for hash tags", () => {
  const slot = (key: string) => slotOf(new TextEncoder().encode(key));
  // The check value of CRC-16/XMODEM is 0x31c3.
  assert.equal(slot("123456789"), 0x31c3 % 16_384);
  assert.equal(slot(""), 0);
  assert.equal(slot("{user1000}.following"), slot("user1000"));
  assert.equal(slot("foo{{bar}}zap"), slot("{bar"));
  assert.equal(slot("foo{bar}{zap}"), slot("bar"));
  assert.notEqual(slot("foo{}{bar}"), slot("bar"));
});

Deno.test("slotOf() ignores the bytes around the key", () => {
  const within = new TextEncoder().encode("{a}123456789}{");
  assert.equal(slotOf(within, 3, 12), 0x31c3 % 16_384);
});

Deno.test("slot ranges represent exactly their set of slots", () => {
  const slots = [0, 1, 2, 7, 100, 101, 16_383], ranges = rangesOf((slot) => slots.includes(slot));
  assert.equal(rangesText(ranges), "0-2 7 100-101 16383");
  assert.deepEqual([...slotsOf(ranges)], slots);
  assert.equal(slotCount(ranges), slots.length);
  assert.deepEqual(rangesOf(() => false), []);
});
