// suite: long
// A short run of the command fuzzer. `deno task fuzz` runs it for longer.
import { SEED } from "../support/seed.ts";
import { fuzzRound } from "./fuzz_round.ts";

Deno.test({
  name: "random commands get one reply each, spare other keys, and survive a restart",
  // Leases that were never released still have timers.
  sanitizeOps: false,
  sanitizeResources: false,
  fn: () => fuzzRound(SEED, 20_000),
});

Deno.test({
  name:
    "random commands under changing cache rules recover with the same deadlines, and without transient keys",
  sanitizeOps: false,
  sanitizeResources: false,
  fn: () => fuzzRound(SEED, 15_000, true),
});
