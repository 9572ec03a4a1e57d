// The buffers that the proxy lends to requests.
import assert from "node:assert/strict";
import { BLOCK_BYTES, BufferBudget } from "../../../src/proxy/resources/buffer_budget.ts";
import { COUNTER } from "../../../src/telemetry/metrics.ts";
import { until } from "../../support/polling.ts";
import { UNREAD_MS_MAX } from "../../../src/proxy/resources/proxy_limits.ts";
import { HTTP_STALL_MS_MAX } from "../../../src/limits.ts";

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

Deno.test("reservations take turns, and nobody waits again after a timeout", async () => {
  const budget = newBudget(),
    [first, second, third, fourth] = [0, 1, 2, 3].map(() => budget.open());
  assert.equal(first.reserve(BUDGET_BYTES + 1), false);
  assert.equal(first.reserve(BUDGET_BYTES), true);
  assert.deepEqual([first.isExhausted, second.isExhausted], [false, true]);
  const turns = [second.reserve(BUDGET_BYTES), third.reserve(1)];
  first.release();
  assert.deepEqual(await Promise.all(turns), [true, false]);
  assert.equal(fourth.reserve(1), false);
  second.add(MIB);
  second.endReserve();
  assert.equal(budget.freeBytes, BUDGET_BYTES - MIB);
  assert.equal(fourth.reserve(1), true);
});

Deno.test("one admitted charge at a time exceeds the budget", async () => {
  const budget = newBudget(), [holder, first, second] = [0, 1, 2].map(() => budget.open());
  holder.add(BUDGET_BYTES);
  assert.deepEqual([first.reserve(MIB, true), first.reserve(MIB, true)], [true, true]);
  const turn = second.reserve(MIB, true);
  assert.ok(turn instanceof Promise);
  first.release();
  assert.equal(await turn, true);
});

Deno.test("a charge that is kept for some work is released after it", async () => {
  const budget = newBudget(), charge = budget.open(), work = Promise.withResolvers<void>();
  charge.allocate(MIB);
  charge.keepFor(work.promise);
  charge.release();
  assert.equal(budget.freeBytes, BUDGET_BYTES - MIB);
  work.reject();
  await until("the release", () => budget.freeBytes === BUDGET_BYTES);
});

Deno.test("full buffers shorten a reader's pause only if the process is short of memory", () => {
  const budget = newBudget();
  budget.add(BUDGET_BYTES);
  for (const [resident, pauseMs] of [[90, UNREAD_MS_MAX], [95, HTTP_STALL_MS_MAX]]) {
    budget.output.process = {
      config: { grantedBytes: 100, workerCount: 1 },
      residentBytes: () => resident,
    };
    assert.equal(budget.unreadMsMax, pauseMs);
  }
});
