// The rewriting of closures in bundled modules.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { applyEdits } from "../../../tools/build/code_edits.ts";
import { findNode } from "../../../tools/build/node_runtime.ts";
import { youngClosures } from "../../../tools/build/young_closures.ts";
import { needsNodeRuntime } from "../../support/needs.ts";

const rewritten = (code: string): string => applyEdits(code, youngClosures(code));

/** Returns whether Node's V8 has allocated each property of `o` in the young generation. */
function areYoung(code: string): boolean[] {
  const program = `const o = {};
    ${code};
    console.log(JSON.stringify(Object.values(o).map((value) => %InYoungGeneration(value))));`;
  const args = ["--allow-natives-syntax", "--eval", program];
  return JSON.parse(execFileSync(findNode().path, args, { encoding: "utf8" }));
}

Deno.test(
  "youngClosures() keeps assigned functions out of the old generation",
  needsNodeRuntime(),
  () => {
    const code = 'o.a=()=>o,o["b"]=function(){},o.c??=async()=>{},o.d=(()=>o.e=()=>o),o.d()';
    if (
      parseInt(execFileSync(findNode().path, ["--print", "process.versions.v8"]).toString()) < 15
    ) {
      assert.deepEqual(areYoung(code), Array(5).fill(false), "V8 no longer needs the rewrite");
    }
    assert.deepEqual(areYoung(rewritten(code)), Array(5).fill(true));
  },
);

Deno.test("youngClosures() keeps the names and results of functions", () => {
  const code = "var o={n:1},v;v=()=>2,o.a=o.b=function f(){return this.n},o.c=x=>o.d=()=>x";
  const run = new Function(`${rewritten(code)};return[v.name,o.a.name,o.c.name,o.b(),o.c(3)()]`);
  assert.deepEqual(run(), ["v", "f", "", 1, 3]);
});
