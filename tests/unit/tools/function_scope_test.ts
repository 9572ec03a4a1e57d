// The rewriting of bundled modules into functions.
import assert from "node:assert/strict";
import { applyEdits } from "../../../tools/build/code_edits.ts";
import { functionScope } from "../../../tools/build/function_scope.ts";

const withFunctionScope = (code: string): string => applyEdits(code, functionScope(code));

function load(code: string): Promise<Record<string, unknown>> {
  return import(`data:text/javascript,${encodeURIComponent(withFunctionScope(code))}`);
}

Deno.test("functionScope() keeps imports, exports, hoisting and top-level await", async () => {
  const code = `var a=f(),n=0;import{sep as s}from"node:path/posix";function f(){return s}` +
    `n+=await 2;var b='export{x};'+n;export{a as one,a as two,b as default,s};// a license`;
  assert.deepEqual({ ...await load(code) }, { one: "/", two: "/", default: "export{x};2", s: "/" });
  assert.match(withFunctionScope(code), /a license$/);
  assert.deepEqual({ ...await load("") }, {});
});

Deno.test("functionScope() rejects an export that changes", () => {
  for (const change of ["a=2", "a++", "a??=2", "[a]=[2]", "({x:a}={x:2})"]) {
    assert.throws(() => withFunctionScope(`var a;function f(){${change}}export{a};`), /reassigned/);
  }
});
