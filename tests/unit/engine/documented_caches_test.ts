// The caches of the manual, the examples and the templates take every write on a full server.
import assert from "node:assert/strict";
import { named, SmallCache, TTL } from "../../support/engine/small_cache.ts";

/** Each file, with the prefix of a cache that it runs. */
const CACHES: readonly (readonly [file: string, prefix: string])[] = [
  ["README.md", "result"],
  ["docs/ai-libraries.md", "litellm_semantic_cache_index"],
  ["docs/ai-libraries.md", "llm"],
  ["docs/inference.md", "llm"],
  ["docs/inference.md", "answer"],
  ["docs/inference.md", "v7:answer"],
  ["docs/inference.md", "kv"],
  ["docs/memory.md", "answer"],
  ["docs/semantic-cache.md", "faq"],
  ["examples/README.md", "v1:score"],
  ["examples/README.md", "questions"],
  ["examples/predictions.py", "v1:score"],
  ["examples/semantic_cache.ts", "questions"],
  ["deploy/compose.yaml", "answer"],
  ["deploy/mayfly.service", "answer"],
  ["deploy/kubernetes/stateful.yaml", "answer"],
  ["deploy/kubernetes/cluster.yaml", "answer"],
];
const RULE = /(?:--cache-rule|MAYFLY_CACHE_RULE)[^'"\n]{1,4}['"]([^'"]+)/g;

for (const [file, prefix] of CACHES) {
  Deno.test(`${file} declares the cache ${prefix}`, async () => {
    const text = Deno.readTextFileSync(new URL(`../../../${file}`, import.meta.url));
    const rules = [...text.matchAll(RULE)].map((match) => match[1])
      .filter((rule) =>
        rule.split(" ").some((word) => `${prefix}:*`.startsWith(word.slice(0, -1)))
      );
    assert.notDeepEqual(rules, []);
    for (const rule of rules) {
      const cache = new SmallCache("--cache-rule", rule);
      assert.deepEqual(await cache.fill(named(prefix), 1000, 6000, TTL), [], rule);
      assert.ok(cache.evicted > 0);
    }
  });
}
