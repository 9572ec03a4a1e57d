// Commands that look up keys outside their batch count them by namespace, as GET does.
import assert from "node:assert/strict";
import { numbered } from "../../support/data/row_commands.ts";
import { startTable } from "../../support/engine/row_table.ts";

const ids = (...numbers: number[]): string =>
  numbers.map((id) => String.fromCharCode(id).padEnd(8, "\0")).join("");

const CALLS: readonly [call: string[], hits: number, misses: number][] = [
  [["VECGET", "FP32", "1", "PREFIX", "item:", "IDS", ids(1, 2, 3)], 2, 1],
  [["SORT", "ids", "BY", "item:*", "GET", "item:*"], 4, 2],
  [["SORT", "ids", "GET", "item:*", "STORE", "sorted"], 2, 1],
  [["SORT_RO", "ids", "GET", "item:*"], 2, 1],
  // This reply fills the output buffer, which pauses the command.
  [["MGET", ...Array(2000).fill("item:large"), ...numbered("item:none", 5)], 2000, 5],
];

for (const [call, hits, misses] of CALLS) {
  Deno.test(`${call.slice(0, 3).join(" ")} counts in its keys' namespace, except with NO-TOUCH`, async () => {
    const { ask } = startTable();
    await ask("MSET", "item:1", "1234", "item:2", "5678", "item:large", "x".repeat(4000));
    await ask("RPUSH", "ids", "1", "2", "3");
    await ask(...call);
    await ask("CLIENT", "NO-TOUCH", "ON");
    await ask(...call);
    const expected = new RegExp(`name="item",.*hits=${hits},misses=${misses},`);
    assert.match(String(await ask("INFO", "namespaces")), expected);
  });
}
