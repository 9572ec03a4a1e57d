// The invariants of an ordered tree in shared memory, for any kind of leaf.
import { fail } from "node:assert/strict";
import { leadsToOwner, slotUnits } from "./long_invariants.ts";
import * as N from "../../../src/store/ordered/node.ts";
import * as T from "../../../src/store/ordered/tree_parts.ts";
import type { Shard } from "../../../src/store/store.ts";

/** Returns a tree's elements, or throws if it is corrupt. `leaf` decodes and checks each leaf. */
export function checkTree(
  shard: Shard,
  head: number,
  ownerHash: number,
  claim: (part: number) => void,
  leaf: (part: number) => { elements: number; firstKey: number },
): number {
  const i32 = shard.i32;
  let units = 0;
  const visit = (part: number, parent: number, height: number) => {
    claim(part);
    units += slotUnits(shard, part);
    const where = `part ${part}, ${height} above the leaves`;
    if (T.parentOf(shard, part) !== parent) fail(`${where}: its parent is not ${parent}`);
    if (!leadsToOwner(shard, part, ownerHash)) fail(`${where}: is another key's`);
    if (T.isNode(shard, part) !== height > 0) fail(`${where}: a node or none`);
    if (height === 0) return leaf(part);
    const count = N.childCount(shard, part);
    if (count < 1 || count > N.nodeCapacity(shard, part)) fail(`${where}: ${count} children`);
    let elements = 0, firstKey = 0, before = -Infinity;
    for (let index = 0; index < count; index++) {
      const word = N.childWord(shard, part, index), key = N.keyAt(shard, word);
      const child = visit(N.partAt(shard, word), part, height - 1);
      if (child.elements !== N.elementsAt(shard, word)) {
        fail(`${where}: child ${index} has ${child.elements}, not ${N.elementsAt(shard, word)}`);
      }
      if (child.firstKey !== key) fail(`${where}: child ${index} begins with ${child.firstKey}`);
      if (key < before) fail(`${where}: child ${index} is out of order`);
      if (index === 0) firstKey = key;
      elements += child.elements;
      before = key;
    }
    return { elements, firstKey };
  };
  const root = i32[head], height = i32[head + 1];
  if (root === 0) {
    if (i32[head + 2] !== 0 || height !== 0) fail(`an empty tree with ${i32[head + 2]} elements`);
    return 0;
  }
  const found = visit(root, 0, height);
  if (found.elements !== i32[head + 2]) fail(`${found.elements} elements, not ${i32[head + 2]}`);
  if (found.firstKey !== N.keyAt(shard, head + 4)) fail(`begins with ${found.firstKey}`);
  if (units !== i32[head + 3]) fail(`${units} units, not ${i32[head + 3]}`);
  return found.elements;
}
