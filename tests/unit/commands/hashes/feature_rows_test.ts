// The memory of a feature store's rows, however they are written.
import assert from "node:assert/strict";
import { FieldName } from "../../../../src/store/hash/field_name.ts";
import { EnginePath } from "../../../support/engine/engine_path.ts";
import { checkInvariants } from "../../../support/store/store_invariants.ts";

const KEY = "k".repeat(44), EXPIRE = `EXPIRE ${KEY} 100`;
const hset = (...pairs: string[]): string => `HSET ${KEY} ${pairs.join(" ")}`;

/** `shift` changes which of the values are the longer ones. */
function pairsOf(features: number, shift = 0): string[] {
  const pair = (i: number): string => `${1000 + i} ${"v".repeat((i + shift) % 5 < 3 ? 5 : 9)}`;
  return [...Array.from({ length: features }, (_, i) => pair(i)), "_ts:driver_stats abcdef"];
}

Deno.test("a row of features takes the smallest slot that holds it", () => {
  const path = new EnginePath(), run = (line: string): string => path.replies(`${line}\r\n`);
  for (const [features, bytesMax] of [[10, 350], [50, 1100], [200, 3750], [500, 9500]]) {
    const pairs = pairsOf(features), singles = pairs.map((pair) => hset(pair));
    const ways = {
      whole: [hset(...pairs), EXPIRE],
      "field by field": [...singles, EXPIRE],
      "TTL first": [singles[0], EXPIRE, hset(...pairs)],
      rewritten: [hset(...pairsOf(features, 2)), EXPIRE, hset(...pairs)],
    };
    for (const [way, lines] of Object.entries(ways)) {
      [`DEL ${KEY}`, ...lines].forEach(run);
      const bytes = parseInt(run(`MEMORY USAGE ${KEY}`).slice(1));
      assert.ok(bytes <= bytesMax, `${features} features, ${way}: ${bytes} bytes`);
      assert.equal(run(`HGETALL ${KEY}`).match(/^\w.*/gm)!.join(" "), pairs.join(" "));
      assert.equal(run(`TTL ${KEY}`), ":100\r\n");
    }
    checkInvariants(path.engine.store);
  }
});

Deno.test("names that differ only in the middle get different tags", () => {
  const name = new FieldName(), patterns = new Set<number>();
  for (let i = 100; i < 300; i++) {
    const { buffer, length } = new TextEncoder().encode(`feature_${i}_mean`);
    name.set(new DataView(buffer), 0, length);
    patterns.add(name.pattern);
  }
  assert.ok(patterns.size > 100, `${patterns.size} tags`);
});

Deno.test("HSCAN reads a hash of 200 long values in steps", () => {
  const path = new EnginePath(), value = "v".repeat(1100);
  for (let i = 0; i < 200; i++) {
    path.replies(`HSET singly ${i} ${value}\r\nHSET paired ${i} ${value} last ${i}\r\n`);
  }
  for (const key of ["singly", "paired"]) {
    assert.notEqual(path.replies(`HSCAN ${key} 0 COUNT 1 NOVALUES\r\n`).split("\r\n")[2], "0");
  }
  checkInvariants(path.engine.store);
});
