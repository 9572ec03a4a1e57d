// The radix tree of index prefixes, against a search through all of them.
import assert from "node:assert/strict";
import { PrefixTree } from "../../../src/search/prefix_tree.ts";
import fc from "../../support/seeded_fast_check.ts";

const encoder = new TextEncoder();

Deno.test("find() returns each value that has a prefix of the key once", () => {
  const text = fc.string({ unit: fc.constantFrom("a", "b", "é"), maxLength: 6 });
  const entries = fc.array(fc.tuple(text, fc.nat(9)), { maxLength: 30 });
  fc.assert(fc.property(entries, fc.array(text), (entries, keys) => {
    const tree = new PrefixTree(entries.map(([prefix, value]) => [encoder.encode(prefix), value]));
    for (const key of keys) {
      const matching = entries.filter(([prefix]) => key.startsWith(prefix));
      const expected = [...new Set(matching.map(([, value]) => value))];
      assert.deepEqual(tree.find(encoder.encode(key)).toSorted(), expected.toSorted());
    }
  }));
});
