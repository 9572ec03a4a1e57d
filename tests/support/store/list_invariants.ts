// The invariants of a list in shared memory: its segments, its tree and its outside elements.
import { fail } from "node:assert/strict";
import * as L from "../../../src/store/layout.ts";
import * as N from "../../../src/store/ordered/node.ts";
import * as T from "../../../src/store/ordered/tree_parts.ts";
import { partWords, payloadBank, payloadBase } from "../../../src/store/memory/part.ts";
import type { Shard, ShardBank, Store } from "../../../src/store/store.ts";
import type { HashCensus } from "./hash_invariants.ts";
import { checkLongValue } from "./long_invariants.ts";
import { checkTree } from "./tree_invariants.ts";

const HEAD_BYTES = 16;

/** Receives an element that is stored outside: its length and its reference. */
type Outside = (lengthBytes: number, value: number) => void;

/** Returns the element numbers of the segment at byte `base`, in order. Throws if it is corrupt. */
function readNumbers(
  { view }: ShardBank,
  base: number,
  capacity: number,
  where: string,
  outside: Outside,
): number[] {
  const count = view.getUint16(base, true), first = view.getUint16(base + 2, true);
  const flags = view.getInt32(base + 4, true), ofSlot0 = view.getFloat64(base + 8, true);
  const isBackwards = (flags & 1) !== 0, isNumbered = (flags & 2) !== 0, step = isNumbered ? 10 : 2;
  if (flags >>> 3 !== 0) fail(`${where}: flags ${flags}`);
  const entry = (slot: number) => base + capacity - (slot + 1) * step;
  const place = (slot: number) => view.getUint16(entry(slot), true) & 0x3fff, last = first + count;
  if (base + HEAD_BYTES + place(last) > entry(last)) fail(`${where}: bytes run into the table`);
  const numbers: number[] = [];
  for (let slot = first; slot < last; slot++) {
    const bytes = place(slot + 1) - place(slot);
    if (bytes < 0 || bytes > 1024) fail(`${where}: slot ${slot} has ${bytes} bytes`);
    const counted = ofSlot0 + (isBackwards ? -slot : slot);
    numbers.push(isNumbered ? view.getFloat64(entry(slot) + 2, true) : counted);
    if ((view.getUint16(entry(slot), true) & 0x8000) === 0) continue;
    if (bytes !== 8 || (flags & 4) === 0) fail(`${where}: slot ${slot} is none that is outside`);
    const at = base + HEAD_BYTES + place(slot);
    outside(view.getInt32(at, true), view.getInt32(at + 4, true));
  }
  if (isBackwards) numbers.reverse();
  return numbers;
}

/** The number that the tree has for a leaf. */
function keyOf(shard: Shard, head: number, leaf: number): number {
  const node = T.parentOf(shard, leaf);
  if (node === 0) return N.keyAt(shard, head + T.FIRST_KEY);
  return N.keyAt(shard, N.childWord(shard, node, N.indexOfChild(shard, node, leaf)));
}

export function checkList(
  _store: Store,
  shard: Shard,
  ref: number,
  keyHash: number,
  valueStart: number,
  claim: (part: number) => void,
  claimBlock: (page: number, lengthBytes: number) => void,
): HashCensus {
  const { i32 } = shard, where = `shard ${shard.number}: list ${ref}`, numbers: number[] = [];
  if ((i32[ref * 2] & L.FLAG_PARTS) === 0) {
    const none = () => fail(`${where}: a small one has elements outside`);
    numbers.push(...readNumbers(shard.home, valueStart, i32[ref * 2 + 1], where, none));
  } else {
    let units = 0;
    checkTree(shard, valueStart / 4, keyHash, claim, (leaf) => {
      const bank = payloadBank(shard, leaf);
      const base = payloadBase(shard, leaf) * 4, capacity = partWords(shard, leaf) * 4;
      const found = readNumbers(bank, base, capacity, `${where}: leaf ${leaf}`, (bytes, value) => {
        if (bytes <= 1024) fail(`${where}: ${bytes} bytes outside`);
        if (bytes > L.LONG_VALUE_BYTES_MAX) {
          claimBlock(value - 1, bytes);
          units += Math.ceil(bytes / L.PAGE_BYTES) * L.PAGE_UNITS;
        } else units += checkLongValue(shard, value, bytes, keyHash, leaf, where, claim);
      });
      // Seeks use this key, except for the first leaf.
      const firstKey = keyOf(shard, valueStart / 4, leaf), isFirst = numbers.length === 0;
      if (!isFirst && !(firstKey <= found[0] && firstKey > numbers[numbers.length - 1])) {
        fail(`${where}: leaf ${leaf} begins with ${found[0]}, the tree says ${firstKey}`);
      }
      numbers.push(...found);
      return { elements: found.length, firstKey };
    });
    const stored = i32[valueStart / 4 + 6];
    if (stored !== units) fail(`${where}: ${units} units outside, ${stored} stored`);
  }
  const wrong = numbers.findIndex((number, i) => i > 0 && !(number > numbers[i - 1]));
  if (wrong >= 0) fail(`${where}: element ${wrong} has number ${numbers[wrong]}`);
  return { fields: numbers.length, words: 0, earliestMs: 0 };
}
