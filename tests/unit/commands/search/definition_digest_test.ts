// The digests by which shard groups compare their index definitions.
import assert from "node:assert/strict";
import {
  changesOf,
  checksumOf,
  differenceTo,
  digestOf,
} from "../../../../src/commands/search/definition_digest.ts";
import type { IndexDefinition } from "../../../../src/search/definition.ts";

const index = (i: number, id = i) => [`index:${i}`, { id } as IndexDefinition] as const;
const own = Array.from({ length: 1000 }, (_, i) => index(i));

Deno.test("differenceTo() returns only a new index, however full its bucket is", () => {
  const added = index(1000);
  assert.deepEqual(differenceTo([added, ...own], digestOf(own)), { list: [added], buckets: [] });
});

Deno.test("changesOf() makes the definitions equal after any number of missed changes", () => {
  for (const count of [0, 1, 20, 500]) {
    // As many indexes are dropped, replaced and added.
    const wanted = own.map((_, i) => index(count + i, i < count ? 5000 + i : count + i));
    const changes = changesOf(differenceTo(wanted, digestOf(own)), own);
    const result = [...new Map([...own, ...changes])].filter(([, each]) => each !== null);
    assert.equal(changes.size, 3 * count);
    assert.deepEqual(new Map(result), new Map(wanted));
    assert.equal(checksumOf(wanted.toReversed()) === checksumOf(own), count === 0);
  }
});
