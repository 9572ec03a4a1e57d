// The rewriting of closures in bundled modules.
import assert from "node:assert/strict";
import { applyEdits } from "../../../tools/build/code_edits.ts";
import { youngClosures } from "../../../tools/build/young_closures.ts";

const rewritten = (code: string): string => applyEdits(code, youngClosures(code));

/** Returns whether V8 has allocated each property that the code gives `o` in the young generation. */
async function areYoung(code: string): Promise<boolean[]> {
  const program = `const isYoung = new Function("value", "return %InYoungGeneration(value)");
    const o = {};
    ${code};
    console.log(JSON.stringify(Object.values(o).map(isYoung)));`;
  const { stdout } = await new Deno.Command(Deno.execPath(), {
    args: ["eval", "--no-config", "--v8-flags=--allow-natives-syntax", program],
    stderr: "inherit",
  }).output();
  return JSON.parse(new TextDecoder().decode(stdout));
}

Deno.test("youngClosures() keeps assigned functions out of the old generation", async () => {
  const code = 'o.a=()=>o,o["b"]=function(){},o.c??=async()=>{},o.d=(()=>o.e=()=>o),o.d()';
  assert.deepEqual(await areYoung(rewritten(code)), Array(5).fill(true));
});

Deno.test("youngClosures() keeps the names and results of functions", () => {
  const code = "var o={n:1},v;v=()=>2,o.a=o.b=function f(){return this.n},o.c=x=>o.d=()=>x";
  const run = new Function(`${rewritten(code)};return[v.name,o.a.name,o.c.name,o.b(),o.c(3)()]`);
  assert.deepEqual(run(), ["v", "f", "", 1, 3]);
});
