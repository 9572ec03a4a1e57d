// The environment variables that every test step runs with.
import { HASH_SEED_VARIABLE } from "../../src/runtime/hash_seed.ts";
import { LOCK_CHECKS_VARIABLE } from "../../src/store/store_plan.ts";
import { needsServers, type Step } from "./gate_steps.ts";
import { SEED_VARIABLE } from "./seed_variable.ts";

/**
 * A unit test creates many stores. With glibc's default, their buffers reuse freed memory, which must
 * be cleared, and that makes creating a store several times slower.
 */
const UNIT_TEST_VARIABLES = { MALLOC_MMAP_THRESHOLD_: "131072" };

export function stepEnvironment(step: Step, seed: number): Record<string, string> {
  return {
    [SEED_VARIABLE]: String(seed),
    [HASH_SEED_VARIABLE]: String(seed),
    [LOCK_CHECKS_VARIABLE]: "yes",
    ...step.tests && !needsServers(step) ? UNIT_TEST_VARIABLES : {},
  };
}
