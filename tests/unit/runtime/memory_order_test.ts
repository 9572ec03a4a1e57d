// Checks every lock-free protocol against all orders that arm64 and x86-64 allow. The accesses are traced from the real
// code, so a barrier that is removed from the source is missing here too.
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { canHappen, type Observed, type Processor } from "../../support/simulation/memory_model.ts";
import type { TracedAccess } from "../../support/simulation/memory_tracer.ts";
import type { Scenario } from "./memory_order_scenarios.ts";

const WRITER = 0, READER = 1;
const ARM: readonly Processor[] = ["arm64", "arm64-lse"];

/** The number of completed writes that an optimistic read validated against; null if it has to retry. */
function validated(loads: readonly number[]): number | null {
  const [begun, confirmed] = loads.slice(-2);
  return begun === confirmed && begun % 2 === 0 ? begun / 2 : null;
}

/** What each kind of protocol must never observe. A load observes the number of stores that came before it. */
const VIOLATIONS: Readonly<Record<Scenario["kind"], (saw: Observed) => boolean>> = {
  // The read is accepted, but its data belongs to another version.
  "seqlock": (saw) => {
    const version = validated(saw(READER, "sequence"));
    return version !== null && saw(READER, "data").some((data) => data !== version);
  },
  // The reader sees the later store and misses the earlier one.
  "publication": (saw) => saw(READER, "flag")[0] > 0 && saw(READER, "data").at(-1) === 0,
  // The holder sees no waiter, and the waiter sleeps because it still sees the lock held.
  "wake-up": (saw) => saw(WRITER, "waiters")[0] === 0 && saw(READER, "sequence")[0] === 0,
  // The client caches the old value, and the writer finds nobody to notify.
  "invalidation": (saw) =>
    validated(saw(READER, "sequence")) !== null && saw(READER, "data")[0] === 0 &&
    validated(saw(WRITER, "table sequence")) !== null && saw(WRITER, "registration")[0] === 0,
};

function isViolated({ kind, threads }: Scenario, processors: readonly Processor[]): boolean {
  return processors.some((processor) => canHappen(threads, processor, VIOLATIONS[kind]));
}

async function traceScenarios(platform: string): Promise<Scenario[]> {
  const script = fileURLToPath(new URL("memory_order_scenarios.ts", import.meta.url));
  const { success, stdout, stderr } = await new Deno.Command(Deno.execPath(), {
    args: ["run", "--allow-env", script],
    env: { MAYFLY_TEST_PLATFORM: platform },
  }).output();
  assert.ok(success, new TextDecoder().decode(stderr));
  return JSON.parse(new TextDecoder().decode(stdout));
}

const isScratch = ({ location }: TracedAccess) => location.startsWith("scratch");

/** The scenario with these barriers gone: accesses to the scratch word vanish, and the others become plain. */
function without(scenario: Scenario, isRemoved: (access: TracedAccess) => boolean): Scenario {
  const strip = (access: TracedAccess) =>
    !isRemoved(access) ? [access] : isScratch(access) ? [] : [{ ...access, isAtomic: false }];
  return { ...scenario, threads: scenario.threads.map((thread) => thread.flatMap(strip)) };
}

const accessesOf = (scenarios: readonly Scenario[]) =>
  scenarios.flatMap(({ threads }) => threads.flat());

const withBarriers = await traceScenarios("linux-aarch64");
// On other processors the barriers cannot be switched off.
const ignore = Deno.build.arch !== "x86_64";
const withoutBarriers = ignore ? [] : await traceScenarios("linux-x86_64");

Deno.test("no order that arm64 allows breaks a lock-free protocol", () => {
  const broken = withBarriers.filter((scenario) => isViolated(scenario, ARM));
  assert.deepEqual(broken.map(({ name }) => name), []);
});

Deno.test("x86-64 needs no barriers and executes none", { ignore }, () => {
  const broken = withoutBarriers.filter((scenario) => isViolated(scenario, ["x86-64"]));
  assert.deepEqual(broken.map(({ name }) => name), []);
  assert.deepEqual(accessesOf(withoutBarriers).filter(isScratch), []);
});

Deno.test("removing any one barrier breaks a protocol on arm64", { ignore }, () => {
  const atomicOnX86 = new Set(
    accessesOf(withoutBarriers).filter(({ isAtomic }) => isAtomic).map((each) => each.helperLines),
  );
  const isBarrier = ({ isAtomic, helperLines }: TracedAccess) =>
    isAtomic && helperLines !== "" && !atomicOnX86.has(helperLines);
  const barriers = accessesOf(withBarriers).filter(isBarrier);

  // Once for each instruction in the helper, and once for each place that calls the helper.
  for (const by of ["helperLines", "caller"] as const) {
    const places = new Set(barriers.map((barrier) => barrier[by]));
    assert.ok(places.size >= 10, `only ${places.size} barriers were traced`);
    for (const place of places) {
      const isRemoved = (access: TracedAccess) => isBarrier(access) && access[by] === place;
      const isNeeded = withBarriers.some((scenario) =>
        scenario.threads.flat().some(isRemoved) && isViolated(without(scenario, isRemoved), ARM)
      );
      assert.ok(isNeeded, `no scenario needs the barrier at ${place}`);
    }
  }
});

Deno.test(
  "every scenario can fail: the code for x86-64 breaks each one on arm64",
  { ignore },
  () => {
    const intact = withoutBarriers.filter((scenario) => !isViolated(scenario, ARM));
    assert.deepEqual(intact.map(({ name }) => name), []);
  },
);
