// Skipping long arrays and objects.
import assert from "node:assert/strict";
import { JsonNode } from "../../../src/json/json_node.ts";
import { SEED } from "../../support/seed.ts";
import { seededRandom } from "../../support/data/synthetic_vectors.ts";

const encoder = new TextEncoder();

function assertSkips(value: unknown): void {
  const text = JSON.stringify(value);
  const root = JsonNode.root(encoder.encode(`{"first":${text},"last":[7]}`));
  assert.equal(root.member("first")?.source, text);
  assert.equal(root.member("last")?.source, "[7]");
}

Deno.test("a long container is skipped whatever brackets, quotes and backslashes its strings have", () => {
  const random = seededRandom(SEED), below = (end: number) => Math.floor(random() * end);
  const text = () => Array.from({ length: below(90) }, () => '\\\\""[]{}a;é'[below(11)]).join("");
  const valueOf = (depth: number): unknown => {
    const kind = below(depth === 0 ? 2 : 4);
    if (kind < 2) return kind === 0 ? text() : below(1000);
    const values = Array.from({ length: below(9) }, () => valueOf(depth - 1));
    return kind === 2 ? values : Object.fromEntries(values.map((each) => [text(), each]));
  };
  for (let i = 0; i < 60; i++) assertSkips(Array.from({ length: i }, () => valueOf(3)));
});

Deno.test("an escape or the end of a container may lie on any boundary of blocks and windows", () => {
  const start = Array(300).fill(1);
  for (let length = 850; length < 1000; length++) {
    for (const end of ['"]', "\\", '\\"]']) assertSkips([...start, "a".repeat(length) + end, [[]]]);
  }
});
