// Recognizes a put of a hash that is followed by a removal of its fields.
//
// The snapshots of format level 5 have such a pair for a packed row that has lost fields. The put has
// the absent names with empty values, which nothing may see, so the two effects must stay together.
import { PUT, REMOVE_FIELDS, VALUE_HASH } from "../effect_kinds.ts";
import { KIND_AT } from "../record.ts";
import type { EffectReader } from "./effect_reader.ts";

/**
 * Returns whether `effect`, which was read from `bytes[start..next)`, is such a put, with its removal
 * in `bytes[next..end)`.
 */
export function isRemovalNext(
  effect: EffectReader,
  bytes: Uint8Array,
  start: number,
  next: number,
  end: number,
): boolean {
  if (effect.kind !== PUT || effect.type !== VALUE_HASH) return false;
  const headerBytes = effect.keyEnd - start;
  if (next + headerBytes > end || bytes[next + KIND_AT] !== REMOVE_FIELDS) return false;
  for (let i = KIND_AT + 1; i < headerBytes; i++) {
    if (bytes[next + i] !== bytes[start + i]) return false;
  }
  return true;
}
