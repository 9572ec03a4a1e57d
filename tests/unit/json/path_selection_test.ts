// Paths and edits on JSON texts, compared with json-p3 on parsed values.
import assert from "node:assert/strict";
import fc from "../../support/seeded_fast_check.ts";
import { query } from "json-p3";
import { joinBytes } from "../../../src/bytes/piecewise_bytes.ts";
import { compactJson } from "../../../src/json/compact_json.ts";
import { JsonNode } from "../../../src/json/json_node.ts";
import { parsePath } from "../../../src/json/path_parser.ts";
import { TextEdits } from "../../../src/json/text_edits.ts";

type Json = Parameters<typeof query>[1];

const encoder = new TextEncoder(), decoder = new TextDecoder();
const name = fc.constantFrom("a", "b", "é", 'q"', "]");
const { value } = fc.letrec<{ value: Json }>((tie) => ({
  value: fc.oneof(
    { maxDepth: 4 },
    fc.constantFrom<Json>(null, true, 0, 1, -2.5, "", "a", "}\\"),
    fc.array(tie("value"), { maxLength: 4 }),
    fc.dictionary(name, tie("value"), { noNullPrototype: true }),
  ),
}));
const segment = fc.constantFrom(
  ...`.a ..b .* ..* [0] [-1] [1:] [::-2] [0,0] ["é",'q"'] ["]"] [?@.a] [?!@.b] [?@>0] [?@<="a"]`
    .split(" "),
  ...`[?@.a==@.b] [?@==$.a||@==null] [?length(@)>1] [?count(@.*)==1]`.split(" "),
);
const path = fc.array(segment, { minLength: 1, maxLength: 3 }).map((parts) => `$${parts.join("")}`);
/** Documents that were stored by the first release have blanks and escapes. */
const textOf = (json: Json, isLoose: boolean) =>
  encoder.encode(
    isLoose
      ? ` ${JSON.stringify(json, null, 1).replaceAll("é", "\\u00e9")}\n`
      : JSON.stringify(json),
  );

/** json-p3 takes `{}` and `[]` for equal, although values of different types never are. */
function isComparable(json: Json, source: string): boolean {
  const text = JSON.stringify(json);
  return !(/==[@$]/.test(source) && text.includes("{}") && text.includes("[]"));
}

Deno.test("a filter tells an empty object from an empty array", () => {
  const pairs = [{ a: {}, b: [] }, { a: [], b: {} }, { a: {}, b: {} }, { a: [], b: [] }];
  const found = parsePath("$[?@.a==@.b]").select(JsonNode.root(textOf(pairs, false)));
  assert.deepEqual(found.map((node) => JSON.parse(node.source)), pairs.slice(2));
});

Deno.test("a path selects what json-p3 selects", () => {
  const property = fc.property(value, path, fc.boolean(), (json, source, isLoose) => {
    fc.pre(isComparable(json, source));
    const found = parsePath(source).select(JsonNode.root(textOf(json, isLoose)));
    assert.deepEqual(found.map((node) => JSON.parse(node.source)), query(source, json).values());
  });
  fc.assert(property, { numRuns: 1500 });
});

Deno.test("removing the matches of a path leaves valid JSON with all other values", () => {
  const property = fc.property(value, path, fc.boolean(), (json, source, isLoose) => {
    fc.pre(isComparable(json, source));
    const text = textOf(json, isLoose), edits = new TextEdits(text);
    for (const node of parsePath(source).select(JsonNode.root(text))) edits.remove(node);
    const removed = new Set(query(source, json).locations().map(String));
    const without = (part: Json, at: string[]): Json => {
      if (part === null || typeof part !== "object") return part;
      const kept = Object.entries(part).filter(([key]) => !removed.has(String([...at, key])))
        .map(([key, child]) => [key, without(child, [...at, key])] as const);
      return Array.isArray(part) ? kept.map(([, child]) => child) : Object.fromEntries(kept);
    };
    assert.deepEqual(JSON.parse(decoder.decode(joinBytes(edits.result()))), without(json, []));
  });
  fc.assert(property, { numRuns: 1500 });
});

Deno.test("compactJson() removes blanks and needless escapes", () => {
  fc.assert(fc.property(value, (json) => {
    assert.equal(decoder.decode(compactJson(textOf(json, true)).bytes), JSON.stringify(json));
  }));
});
