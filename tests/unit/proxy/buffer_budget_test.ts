// The buffers that the proxy lends to requests.
import assert from "node:assert/strict";
import { BLOCK_BYTES, BufferBudget } from "../../../src/proxy/buffer_budget.ts";
import { COUNTER } from "../../../src/telemetry/metrics.ts";

const MIB = 2 ** 20, BUDGET_BYTES = 256 * MIB;
const newBudget = () => new BufferBudget(new Float64Array(COUNTER.proxyBytesNow + 1), BUDGET_BYTES);

Deno.test("allocations never overlap, and their blocks are charged until the release", () => {
  const budget = newBudget(), charges = [budget.open(), budget.open()];
  const lengths = [0, 1, BLOCK_BYTES, BLOCK_BYTES + 1, 7, BLOCK_BYTES - 8, 1, MIB, 300_000];
  for (let round = 0; round < lengths.length; round++) {
    const parts = lengths.flatMap((length) => charges.map((charge) => charge.allocate(length)));
    parts.forEach((part, i) => part.fill(i));
    parts.forEach((part, i) => assert.deepEqual(part, new Uint8Array(lengths[i >> 1]).fill(i)));
    const heldBytes = new Set(parts.map(({ buffer }) => buffer)).values()
      .reduce((sum, { byteLength }) => sum + byteLength, 0);
    assert.equal(budget.freeBytes, BUDGET_BYTES - heldBytes);
    for (const charge of [...charges, ...charges]) charge.release();
    assert.equal(budget.freeBytes, BUDGET_BYTES);
    lengths.push(lengths.shift()!);
  }
});

Deno.test("up to 16 MiB of released blocks are reused, and each trim frees half", () => {
  for (const [trims, reused] of [16, 8, 4, 2, 1, 0].entries()) {
    const budget = newBudget(), charge = budget.open();
    const allocate = () => new Set(Array.from({ length: 20 }, () => charge.allocate(MIB).buffer));
    const first = allocate();
    charge.release();
    for (let i = 0; i < trims; i++) budget.trim();
    assert.equal(allocate().intersection(first).size, reused);
  }
});
