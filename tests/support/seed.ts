// The seed of every randomized test. It is fixed, so that a run depends on the code alone.
// MAYFLY_TEST_SEED=random draws a fresh one, and MAYFLY_TEST_SEED=123 replays one.

import { HASH_SEED_VARIABLE } from "../../src/runtime/hash_seed.ts";
import { parseSeed, SEED_VARIABLE } from "../../tools/gate/seed_variable.ts";

export const SEED: number = parseSeed(Deno.env.get(SEED_VARIABLE));

if (Deno.env.get(SEED_VARIABLE) === "random") console.log(`${SEED_VARIABLE}=${SEED}`);

// For the stores of this process, and for servers that inherit its environment.
Deno.env.set(HASH_SEED_VARIABLE, String(SEED));

/** Counted per test, so that a test gets the same seeds when it is selected by a filter. */
let serverCount = 0;
Deno.test.beforeEach(() => void (serverCount = 0));

/**
 * Returns the environment that seeds the hash function of the next server. As in production, a
 * restarted server and the nodes of a cluster each get a different seed.
 */
export function hashSeedEnvironment(serverNumber: number = ++serverCount): Record<string, string> {
  return { [HASH_SEED_VARIABLE]: String(SEED + serverNumber) };
}
