// The seed of every randomized test. It is fixed, so that a run depends on the code alone.
// MAYFLY_TEST_SEED=random draws a fresh one, and MAYFLY_TEST_SEED=123 replays one.

import { parseSeed, SEED_VARIABLE } from "../../tools/gate/seed_variable.ts";

export const SEED: number = parseSeed(Deno.env.get(SEED_VARIABLE));

if (Deno.env.get(SEED_VARIABLE) === "random") console.log(`${SEED_VARIABLE}=${SEED}`);
