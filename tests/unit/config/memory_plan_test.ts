// The limits of the memory outside the store, and their sum, in containers of every size.
import assert from "node:assert/strict";
import type { Config } from "../../../src/config/config.ts";
import { type MemoryPlan, memoryPlan } from "../../../src/config/memory_plan.ts";
import { createSettingsMemory, Settings } from "../../../src/config/settings.ts";
import { parseConfig } from "../../support/engine/parsed_config.ts";
import fc from "../../support/seeded_fast_check.ts";

const MIB = 2 ** 20;
const PROXY = ["--proxy", "http://127.0.0.1:8000"];

function configFor(mib: number, coreCount: number, flags: string[] = PROXY): Config {
  const parsed = parseConfig(flags, {}, { coreCount, memoryBytes: Math.round(mib * MIB) });
  assert.ok("ok" in parsed);
  return parsed.ok;
}

/** Checks the default settings in containers from 256 MiB to 64 GiB, with 1 to 64 cores. */
function forAllContainers(check: (plan: MemoryPlan, config: Config) => void): void {
  const sizes = fc.integer({ min: 800, max: 1600 }).map((exponent) => 2 ** (exponent / 100));
  const property = fc.property(sizes, fc.integer({ min: 1, max: 64 }), (mib, coreCount) => {
    const config = configFor(mib, coreCount);
    check(memoryPlan(config), config);
  });
  fc.assert(property, { numRuns: 300 });
}

Deno.test("memoryPlan() names the excess of all pools over the container", () => {
  forAllContainers(({ bytesByUser, excessBytes }, { grantedBytes, workerCount }) => {
    const sizes = Object.values(bytesByUser);
    assert.ok(sizes.every((bytes) => bytes > 0));
    const totalBytes = sizes.reduce((sum, bytes) => sum + bytes);
    assert.equal(excessBytes, Math.max(0, totalBytes - grantedBytes));
    // These bounds and the figures below may only fall.
    assert.ok(excessBytes <= grantedBytes + workerCount * 200 * MIB, `${excessBytes / MIB} MiB`);
  });
});

Deno.test("memoryPlan() keeps its excess from growing", () => {
  const containers = [[256, 2], [256, 8], [512, 2], [512, 8], [2048, 4], [16_384, 8], [65_536, 64]];
  assert.deepEqual(
    containers.map(([mib, cores]) =>
      Math.ceil(memoryPlan(configFor(mib, cores)).excessBytes / MIB)
    ),
    [355, 355, 533, 533, 2350, 11_928, 36_495],
  );
});

Deno.test("all transactions and their overdraft fit beside a full store, from 512 MiB per worker", () => {
  forAllContainers(({ bytesByUser }, { grantedBytes, workerCount }) => {
    const { store, runtime, transactions, overdraft } = bytesByUser;
    // The kernel's part is an allowance for socket buffers, which the queues have drained.
    const totalBytes = store + runtime - grantedBytes / 16 + transactions + overdraft;
    assert.ok(totalBytes <= grantedBytes || grantedBytes < workerCount * 512 * MIB);
  });
});

Deno.test("memoryPlan() lets the largest request and transaction run in every container", () => {
  forAllContainers((plan, { workerCount }) => {
    assert.ok(plan.gatheredValueBytesMax >= 64 * MIB);
    assert.ok(plan.requestsBytesMax > plan.gatheredValueBytesMax + plan.shortRequestsBytesMax);
    assert.ok(plan.requestsBytesMax > plan.requestBudgetBytes + plan.shortRequestsBytesMax);
    assert.ok(plan.shortRequestsBytesMax >= 4 * MIB);
    assert.ok(plan.transactionBytesMax >= 64 * MIB);
    assert.ok(
      plan.sharedQueueBytesMax >= plan.transactionBytesMax ||
        Math.min(plan.workerQueueBytesMax, 64 * MIB) >= plan.transactionBytesMax,
    );
    assert.ok(plan.workerQueueBytesMax >= 4 * MIB);
    const queueBytes = workerCount * plan.workerQueueBytesMax + plan.sharedQueueBytesMax;
    assert.ok(queueBytes + plan.borrowedQueueBytesMax >= workerCount * 64 * MIB);
  });
});

Deno.test("memoryPlan() gives each pool its size in a container of 512 MiB", () => {
  const { bytesByUser: _, ...limits } = memoryPlan(configFor(512, 2));
  const inMib = Object.entries(limits).map(([name, bytes]) => [name, Math.round(bytes / MIB)]);
  assert.deepEqual(Object.fromEntries(inMib), {
    requestBudgetBytes: 17,
    shortRequestsBytesMax: 4,
    gatheredValueBytesMax: 106,
    requestsBytesMax: 111,
    bodiesBytesMax: 64,
    transactionBytesMax: 64,
    workerQueueBytesMax: 4,
    sharedQueueBytesMax: 64,
    borrowedQueueBytesMax: 49,
    fullStoreBytes: 212,
    repliesBytesMax: 53,
    repliesPauseBytes: 106,
    freeBuffersBytesMax: 17,
    garbageBytesMax: 33,
    proxyBuffersBytesMax: 41,
    proxyOutputBytesMax: 33,
    excessBytes: 532,
  });
});

Deno.test("memoryPlan() counts only the features in use", () => {
  const all = memoryPlan(configFor(512, 2));
  const { bytesByUser } = memoryPlan(configFor(512, 2, ["--http-port", "off"]));
  const requests = all.bytesByUser.requests - all.bodiesBytesMax;
  assert.deepEqual(bytesByUser, { ...all.bytesByUser, proxy: 0, requests });
});

Deno.test("the plan follows CONFIG SET, except for the buffer share", () => {
  const config = configFor(4096, 2, ["--maxmemory", "1gb"]);
  const settings = new Settings(createSettingsMemory(config));
  const before = settings.memoryPlan(config);
  assert.equal(settings.memoryPlan(config), before);
  settings.maxmemoryBytes *= 2;
  const after = settings.memoryPlan(config);
  const names = ["transactionBytesMax", "repliesBytesMax", "requestBudgetBytes"] as const;
  for (const name of names) assert.equal(after[name], 2 * before[name], name);
  assert.equal(after.proxyOutputBytesMax, before.proxyOutputBytesMax);
  settings.valueBytesMax = MIB;
  assert.equal(settings.memoryPlan(config).gatheredValueBytesMax, MIB);
});
