// Rules that name a model as the proxy's clients do.
import assert from "node:assert/strict";
import { type CacheRules, parseCacheRules } from "../../../src/config/cache_rules.ts";
import { modelPrefix } from "../../../src/config/model_prefix.ts";
import { PrefixTable } from "../../../src/config/prefix_table.ts";
import { parseTtlRules } from "../../../src/config/ttl_rules.ts";

const MODELS = ["llama3", "llama3:70b", "a/b", "a/b:8b", "a%2Fb", "é@1", "x".repeat(200)];

function ruleFor<Rule extends { prefix: string }>(
  table: PrefixTable<Rule>,
  model: string,
): Rule | null {
  const key = new TextEncoder().encode(modelPrefix(model) + "0".repeat(64));
  return table.find(key, 0, key.length);
}

Deno.test("cache rules and TTL rules accept both spellings of a model, and match no other", () => {
  const cases: [string, string[]][] = [
    ...MODELS.map((model): [string, string[]] => [modelPrefix(model), [model]]),
    ...MODELS.map((model): [string, string[]] => [`proxy:${model}:`, [decodeURIComponent(model)]]),
    ["proxy:a/", ["a/b", "a/b:8b"]],
    ["proxy:llama3:70b", ["llama3:70b"]],
    ["proxy:llama3:7", []],
    ["other:a/b:", []],
  ];
  for (const [prefix, expected] of cases) {
    const cache = parseCacheRules(`${prefix}* persist=no`) as CacheRules;
    const ttl = new PrefixTable(parseTtlRules(`${prefix}*=5`)!);
    assert.deepEqual(MODELS.filter((model) => ruleFor(cache, model)), expected, prefix);
    assert.deepEqual(MODELS.filter((model) => ruleFor(ttl, model)), expected, prefix);
  }
});

Deno.test("the stored spelling wins if a model has a rule in each", () => {
  const table = new PrefixTable(parseTtlRules("proxy:a/b:*=1 proxy:a%2Fb:*=2")!);
  assert.equal(ruleFor(table, "a/b")?.seconds, 2);
});
