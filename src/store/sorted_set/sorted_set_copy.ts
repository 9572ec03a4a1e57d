// Copying a sorted set to another key, possibly in another shard. Requires both write locks.
import { copyPieces } from "../../bytes/piecewise_bytes.ts";
import { discardPrepared, type KeyRange, prepareRecord } from "../entries.ts";
import * as L from "../layout.ts";
import * as T from "../ordered/tree_parts.ts";
import { outsideName, setReference } from "../memory/outside_name.ts";
import { allocateValue, valueOf } from "../memory/outside_value.ts";
import { ownerHashOf, partWords, payloadBank, payloadBase } from "../memory/part.ts";
import { hasParts, valueBytesOf } from "../record.ts";
import type { Shard, ShardBank } from "../shard.ts";
import * as S from "./segment.ts";
import * as P from "./sorted_set_parts.ts";

/** Creates an unlinked copy. Returns its record, or 0 if out of memory. */
export function prepareCopy(
  shard: Shard,
  ref: number,
  target: Shard,
  key: KeyRange,
  expiresAtMs: number,
): number {
  const from = P.headerOf(shard, ref);
  if (!hasParts(shard, ref)) {
    const bytes = S.usedWords(shard.i32, from) * 4;
    const created = prepareRecord(target, key, L.TYPE_SORTED_SET, bytes, expiresAtMs);
    if (created === 0) return 0;
    const capacity = valueBytesOf(shard, ref) >>> 2,
      toCapacity = valueBytesOf(target, created) >>> 2;
    copySegment(shard.home, from, capacity, target.home, P.headerOf(target, created), toCapacity);
    return created;
  }
  const kind = L.TYPE_SORTED_SET | L.FLAG_PARTS;
  const created = prepareRecord(target, key, kind, P.LARGE_WORDS * 4, expiresAtMs);
  if (created === 0) return 0;
  P.clearLarge(target, created);
  const to = P.headerOf(target, created);
  target.i32[to + P.OUTSIDE_UNITS] = shard.i32[from + P.OUTSIDE_UNITS];
  const isComplete =
    T.copyTree(shard, from + P.MEMBERS, target, to + P.MEMBERS, key.hash, copyMembers) &&
    T.copyTree(shard, from + P.SCORES, target, to + P.SCORES, key.hash, copyScores);
  if (isComplete) return created;
  discardPrepared(target, created);
  return 0;
}

function copyMembers(shard: Shard, leaf: number, target: Shard, created: number): boolean {
  const bank = payloadBank(shard, leaf), toBank = payloadBank(target, created);
  const base = payloadBase(shard, leaf), to = payloadBase(target, created);
  copySegment(bank, base, partWords(shard, leaf), toBank, to, partWords(target, created));
  const stub = S.stubOf(toBank.i32, to);
  if (stub === 0) return true;
  const name = outsideName(bank, S.stubOf(bank.i32, base)), { lengthBytes } = name;
  const reference = allocateValue(target, ownerHashOf(target, created), created, lengthBytes);
  if (reference === 0) {
    S.clearSegment(toBank.i32, to);
    return false;
  }
  copyPieces(name, valueOf(target, lengthBytes, reference), lengthBytes);
  setReference(toBank.i32, stub, reference);
  return true;
}

function copySegment(
  bank: ShardBank,
  base: number,
  capacity: number,
  target: ShardBank,
  to: number,
  toCapacity: number,
): void {
  if (S.copyWords(bank, base, capacity, target, to, toCapacity)) return;
  S.copyMembers(bank, base, capacity, 0, S.countOf(bank.i32, base), target, to, toCapacity, 0);
}

function copyScores(shard: Shard, leaf: number, target: Shard, created: number): boolean {
  const base = payloadBase(shard, leaf),
    words = payloadBank(shard, leaf).i32.subarray(base, base + partWords(shard, leaf));
  payloadBank(target, created).i32.set(words, payloadBase(target, created));
  return true;
}
