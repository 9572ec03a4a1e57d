// The environment variables that every test step runs with.
import { HASH_SEED_VARIABLE } from "../../src/runtime/hash_seed.ts";
import { LOCK_CHECKS_VARIABLE } from "../../src/store/store_plan.ts";
import { SEED_VARIABLE } from "./seed_variable.ts";

export function stepEnvironment(seed: number): Record<string, string> {
  return {
    [SEED_VARIABLE]: String(seed),
    [HASH_SEED_VARIABLE]: String(seed),
    [LOCK_CHECKS_VARIABLE]: "yes",
  };
}
