// The phases of a batch, and the bound on its model calls.
//
//   lookUp → choose → verify → assemble      `verify` returns to `choose` if the outputs are of two
//             ↓  ↑                           models, and after waiting for an audit.
//             call                           `stale-if-error` leads from `call` to `verify`.
//
// A batch is audited at most once, and every other cycle passes through `call`. That phase is entered
// at most `OUTPUT_CALLS_MAX` times, so every batch ends.
import { NOISE_CALLS_MAX } from "../revalidation/model_noise.ts";

export type Phase = "lookUp" | "choose" | "call" | "verify" | "assemble";

/** The phases that may follow each phase. All but `verify` can also end the batch. */
export const NEXT_PHASES: Readonly<Record<Phase, readonly Phase[]>> = {
  lookUp: ["choose", "call"],
  choose: ["call", "verify"],
  call: ["call", "choose", "verify", "assemble"],
  verify: ["choose", "assemble"],
  assemble: [],
};

/** Enough for checks, a doubt, and the checks after that. Unequal replicas could go on for ever. */
export const SAMPLED_CALLS_MAX = 5;
/** The missing inputs, the samples, the vectors that fail an audit, and those left in doubt. */
const ROUNDS_MAX = 1 + SAMPLED_CALLS_MAX + 1 + 1;
/**
 * Each round is a call, and another for all inputs if the outputs are then of two models. The first
 * round also has a call for the inputs that other batches had claimed. Only entries that keep vanishing
 * or changing can need more, so the last call sends all inputs, and its answer is final.
 */
export const OUTPUT_CALLS_MAX: number = 2 * ROUNDS_MAX + 1 + 1;
/** The most calls of one request. Noise may be measured after each of those, and after the audit. */
export const REQUEST_CALLS_MAX: number = (OUTPUT_CALLS_MAX + 1) * (1 + NOISE_CALLS_MAX);
