// How much the effects of a command may take in the log: a bound that is asked for before anything is locked.
import { KEY_BYTES_BOUND } from "../config/flags.ts";
import type { RequestBatch } from "../protocol/request_batch.ts";
import { INLINE_VALUE_BYTES_MAX, LONG_VALUE_BYTES_MAX } from "../store/store.ts";

/** What an effect takes beside the arguments of its command: heads, and a value that is not among them. */
const EFFECT_BYTES_PER_ARGUMENT = 32;
const EFFECT_BYTES_PER_COMMAND = INLINE_VALUE_BYTES_MAX + 256;
/** Commands whose arguments are longer than this are looked at closer for what their effects take. */
const EFFECT_BYTES_GUESSED_MAX = 262_144;
/** Arguments of up to this length are copied into the log. */
const COPIED_BYTES_MAX = Math.max(KEY_BYTES_BOUND, LONG_VALUE_BYTES_MAX);

/** The most that the effects of a command with these arguments of the batch, one behind the other, take in the log. */
export function effectBytes(batch: RequestBatch, first: number, argCount: number): number {
  const { argStart, argEnd } = batch;
  const bytes = argEnd[first + argCount - 1] - argStart[first] +
    receivedBytes(batch, first, argCount);
  return bytes <= EFFECT_BYTES_GUESSED_MAX
    ? bytes + fixedBytes(argCount)
    : scatteredEffectBytes(batch, first, argCount);
}

/** The part of a command's bound that does not depend on the lengths of its arguments. */
export function fixedBytes(argCount: number): number {
  return argCount * EFFECT_BYTES_PER_ARGUMENT + EFFECT_BYTES_PER_COMMAND;
}

/** The same for arguments in any places, as those of a script's command, which are where Lua keeps them. */
export function scatteredEffectBytes(
  batch: RequestBatch,
  first: number,
  argCount: number,
): number {
  const { argStart, argEnd } = batch;
  let sum = receivedBytes(batch, first, argCount);
  for (let at = first; at < first + argCount; at++) {
    const length = argEnd[at] - argStart[at];
    // Values in blocks are referred to, not copied.
    if (length <= COPIED_BYTES_MAX) sum += length;
  }
  return sum + fixedBytes(argCount);
}

/** What was received into a block, and is too short to stay there. */
function receivedBytes(batch: RequestBatch, first: number, argCount: number): number {
  const { stagedArg, stagedValue } = batch;
  if (stagedArg < first || stagedArg >= first + argCount) return 0;
  const { lengthBytes } = stagedValue!;
  return lengthBytes <= LONG_VALUE_BYTES_MAX ? lengthBytes : 0;
}

/** What a command flagged `small_effects` logs in addition to its arguments. */
const SHORT_EFFECT_BYTES = 320;

/** The same for a command among others in a group, which may be many. */
export function queuedEffectBytes(
  batch: RequestBatch,
  first: number,
  argCount: number,
  hasSmallEffects: boolean,
): number {
  const bytes = effectBytes(batch, first, argCount);
  return hasSmallEffects ? bytes - EFFECT_BYTES_PER_COMMAND + SHORT_EFFECT_BYTES : bytes;
}

/** What large arguments take on the disk, though the log only refers to them in memory. */
export function referredBytes(batch: RequestBatch, first: number, argCount: number): number {
  const { argStart, argEnd, stagedArg, stagedValue } = batch, last = first + argCount - 1;
  const bytes = argEnd[last] - argStart[first];
  const staged = stagedArg >= first && stagedArg <= last ? stagedValue!.lengthBytes : 0;
  return staged + (bytes > EFFECT_BYTES_GUESSED_MAX ? bytes : 0);
}
