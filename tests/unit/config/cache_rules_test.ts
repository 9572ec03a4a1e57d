// The syntax of cache rules, and their place in flags, files and CONFIG REWRITE.
import assert from "node:assert/strict";
import fc from "../../support/seeded_fast_check.ts";
import { CacheRules, parseCacheRules } from "../../../src/config/cache_rules.ts";
import { parseConfigFile } from "../../../src/config/config_file.ts";
import { rewriteConfigFile } from "../../../src/config/config_rewrite.ts";

function parsed(text: string): CacheRules {
  const rules = parseCacheRules(text);
  if (typeof rules === "string") assert.fail(rules);
  return rules;
}

function prefixFor(rules: CacheRules, key: string): string | undefined {
  const bytes = new TextEncoder().encode(`..${key}..`);
  return rules.find(bytes, 2, bytes.length - 2)?.prefix;
}

Deno.test("a rule has times with units, and switches", () => {
  const text = "llm:* coalesce=1.5s soft-ttl=8m max-age=1h field-ttl=2d persist=no evict=NO";
  assert.deepEqual(parsed(`  ${text.replaceAll(" ", " \t")}\n`).all, [{
    prefix: "llm:",
    text,
    coalesceMs: 1500,
    softTtlMs: 480_000,
    maxAgeMs: 3_600_000,
    fieldTtlMs: 172_800_000,
    persists: false,
    evicts: false,
    isPooled: false,
    cachesSampled: null,
  }]);
});

Deno.test("the longest prefix wins", () => {
  const rules = parsed("a:* evict=no * persist=no a:b:* persist=yes é=* evict=no");
  const keys = ["a:1", "a:b:1", "a:b", "a", "", "é=1"];
  assert.deepEqual(keys.map((key) => prefixFor(rules, key)), ["a:", "a:b:", "a:", "", "", "é="]);
  assert.equal(prefixFor(parsed("a:* evict=no"), "b"), undefined);
  assert.deepEqual(rules.ofNamespace("a").map(({ prefix }) => prefix), ["a:", "a:b:"]);
  assert.deepEqual(rules.ofNamespace("z").map(({ prefix }) => prefix), [""]);
});

Deno.test("a bad rule is rejected with its cause", () => {
  const causes: Record<string, RegExp> = {
    "llm: coalesce=3s": /"llm:" is neither a prefix followed by \*/,
    "coalesce=3s": /"coalesce=3s" is neither a prefix/,
    "a?b* evict=no": /"a\?b\*" is neither a prefix/,
    "llm:*": /"llm:\*" has no option/,
    "llm:* coalesce 3s": /"coalesce" is neither a prefix/,
    "llm:* coalesce=3": /coalesce must be a time from 1ms to 1h, with the unit .* "3"/,
    "llm:* coalesce=2h": /coalesce must be a time from 1ms to 1h/,
    "llm:* max-age=0s": /max-age must be a time/,
    "llm:* max-age=-1s": /max-age must be a time/,
    "llm:* ttl=3s": /unknown option "ttl": the options are coalesce, /,
    "llm:* persist=maybe": /persist must be yes or no/,
    "llm:* evict=no evict=yes": /evict is given twice/,
    "llm:* soft-ttl=1h max-age=1h": /soft-ttl must be shorter than max-age/,
    "a* pooled=yes": /pooled=yes needs coalesce/,
    "a* evict=no a* persist=no": /"a\*" has two rules/,
    [`${"x".repeat(257)}* evict=no`]: /longer than 256 characters/,
    [Array.from({ length: 257 }, (_, i) => `${i}* evict=no`).join(" ")]: /more than 256 rules/,
  };
  for (const [text, cause] of Object.entries(causes)) {
    assert.match(parseCacheRules(text) as string, cause);
  }
});

Deno.test("any text is rejected, or parses to rules that print and parse to the same", () => {
  const word = fc.oneof(
    fc.constantFrom("a:*", "*", "b*", "evict=no", "coalesce=1s", "max-age=1.5d", "=", "=*"),
    fc.string(),
  );
  fc.assert(fc.property(fc.array(word, { maxLength: 5 }), (words) => {
    const rules = parseCacheRules(words.join(" "));
    if (rules instanceof CacheRules) assert.deepEqual(parsed(rules.text).all, rules.all);
  }));
});

Deno.test("CONFIG REWRITE keeps unchanged rules in place and writes one line for each new rule", () => {
  const file = '# rules\ncache-rule "a:* evict=no" # queue\ncache-rule b:* persist=no\nport 1\n';
  const rewrite = (text: string, rules: string) =>
    rewriteConfigFile(text, new Map([["cache-rule", rules]]), "0");
  const rewritten = rewrite(file, "a:* evict=no\nb:* max-age=1h\n#c* evict=no");
  assert.equal(
    rewritten,
    '# rules\ncache-rule "a:* evict=no" # queue\nport 1\n' +
      'cache-rule b:* max-age=1h\ncache-rule "#c* evict=no"\n',
  );
  const read = parseConfigFile(rewritten);
  assert.ok("ok" in read);
  assert.equal(read.ok.get("cache-rule")!.text, "a:* evict=no b:* max-age=1h #c* evict=no");
  assert.equal(rewrite(file, ""), "# rules\nport 1\n");
});
