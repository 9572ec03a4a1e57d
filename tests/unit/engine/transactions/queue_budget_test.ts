// The limits on queued bytes, with several workers that share their settings.
import assert from "node:assert/strict";
import type { Services } from "../../../../src/commands/services.ts";
import { createSettingsMemory, Settings } from "../../../../src/config/settings.ts";
import { QueueBudget } from "../../../../src/engine/transactions/queue_budget.ts";
import { Transaction } from "../../../../src/engine/transactions/transaction.ts";
import { WAL_RECORD_BYTES_MAX } from "../../../../src/limits.ts";
import { TRANSACTIONS_FULL, transactionTooLarge } from "../../../../src/protocol/error_replies.ts";
import { parseConfig } from "../../../support/engine/parsed_config.ts";

const MIB = 2 ** 20;

/** The store is full, unless `account` says otherwise. */
function createWorkers(
  count: number,
  maxmemory: string,
  machineMib = 2 ** 16,
  account = { usedBytes: Infinity },
): QueueBudget[] {
  const flags = ["--workers", String(count), "--maxmemory", maxmemory];
  const parsed = parseConfig(flags, {}, { coreCount: count, memoryBytes: machineMib * MIB });
  assert.ok("ok" in parsed);
  const memory = createSettingsMemory(parsed.ok);
  const create = (): QueueBudget =>
    new QueueBudget({ config: parsed.ok, settings: new Settings(memory) } as Services, account);
  return Array.from({ length: count }, create);
}

/** Opens a transaction that grows to `mib`, which must fit. */
function open(budget: QueueBudget, mib: number): Transaction {
  const transaction = new Transaction();
  for (let i = 0; i < mib; i++) assert.equal(budget.grow(transaction, MIB), null);
  return transaction;
}

for (
  const [title, maxmemory, machineMib, limitMib] of [
    ["a quarter of maxmemory", "1gb", 4096, 256],
    ["64 MiB in a small cache", "16mb", 4096, 64],
    ["half of the memory that a container has to spare", "1gb", 1696, 103],
    ["64 MiB in a container without memory to spare", "1gb", 1024, 64],
    ["no more than a WAL record", "16gb", 2 ** 16, WAL_RECORD_BYTES_MAX / MIB],
  ] as const
) {
  Deno.test(`one transaction may queue ${title}`, () => {
    const [budget] = createWorkers(8, maxmemory, machineMib);
    for (let round = 0; round < 2; round++) {
      const transaction = open(budget, limitMib);
      assert.equal(budget.grow(transaction, 1), transactionTooLarge(limitMib * MIB));
      assert.equal(transaction.queuedBytes, 0);
    }
  });
}

Deno.test("large transactions share one limit, and the rejected one leaves its part", () => {
  const [first, second] = createWorkers(8, "1gb");
  const kept = open(first, 156);
  const rejected = open(second, 100);
  assert.equal(second.grow(rejected, 1), TRANSACTIONS_FULL);
  second.release(rejected);
  assert.equal(first.grow(kept, 100 * MIB), null);
  assert.equal(second.grow(open(second, 64), 1), TRANSACTIONS_FULL);
  first.release(kept);
  open(second, 256);
});

Deno.test("every worker keeps its allowance beside the largest transaction", () => {
  const workers = createWorkers(8, "1gb");
  open(workers[0], 256);
  for (const budget of workers) {
    budget.release(open(budget, 64));
    open(budget, 64);
  }
});

Deno.test("a worker's allowance is its share of a quarter of maxmemory if that is more", () => {
  const [budget] = createWorkers(2, "1gb");
  open(budget, 256);
  open(budget, 64);
  open(budget, 64);
  assert.equal(budget.grow(new Transaction(), MIB), TRANSACTIONS_FULL);
});

Deno.test("small transactions have a bounded reserve when everything else is taken", () => {
  const [budget] = createWorkers(1, "16mb");
  open(budget, 64);
  open(budget, 4);
  assert.equal(budget.grow(new Transaction(), 65_537), TRANSACTIONS_FULL);
  for (let i = 0; i < 64; i++) assert.equal(budget.grow(new Transaction(), 65_536), null);
  assert.equal(budget.grow(new Transaction(), 100), TRANSACTIONS_FULL);
});

Deno.test("beside a full store in a tight container, two large transactions do not fit", () => {
  for (const workerCount of [1, 4]) {
    const workers = createWorkers(workerCount, "131mb", 512 - 32 * (4 - workerCount));
    const kept = open(workers[0], 52);
    const rejected = open(workers.at(-1)!, 12);
    assert.equal(workers.at(-1)!.grow(rejected, MIB), TRANSACTIONS_FULL);
    assert.equal(rejected.queuedBytes, 0);
    for (const budget of workers) open(budget, 4);
    assert.equal(workers[0].grow(kept, 12 * MIB), null);
    assert.equal(workers[0].grow(new Transaction(), 65_536), null);
  }
});

Deno.test("transactions borrow half of the store's free memory, but one keeps its limit", () => {
  const account = { usedBytes: 0 };
  const [budget] = createWorkers(1, "200mb", 512, account);
  assert.equal(budget.grow(open(budget, 64), 1), transactionTooLarge(64 * MIB));
  open(budget, 52);
  const second = open(budget, 52);
  assert.equal(budget.grow(second, 12 * MIB), TRANSACTIONS_FULL);
  account.usedBytes = 160 * MIB;
  assert.equal(budget.grow(open(budget, 32), MIB), TRANSACTIONS_FULL);
});

Deno.test("transactions borrow nothing from a maxmemory that the container cannot hold", () => {
  const [budget] = createWorkers(1, "4gb", 512, { usedBytes: 0 });
  open(budget, 64);
  assert.equal(budget.grow(open(budget, 4), MIB), TRANSACTIONS_FULL);
});
