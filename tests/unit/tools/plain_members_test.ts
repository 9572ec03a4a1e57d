// The rewriting of class members in bundled modules.
import assert from "node:assert/strict";
import { applyEdits } from "../../../tools/build/code_edits.ts";
import { plainMembers } from "../../../tools/build/plain_members.ts";

const withPlainMembers = (code: string): string => applyEdits(code, plainMembers(code));

const urlOf = (code: string) => `data:text/javascript,${encodeURIComponent(code)}`;

/** Checks the default export of a module before and after the rewriting. */
async function assertExports(code: string, expected: unknown): Promise<void> {
  for (const each of [code, withPlainMembers(code)]) {
    assert.deepEqual((await import(urlOf(each))).default, expected, each);
  }
}

Deno.test("plainMembers() removes only declarations that the constructor makes needless", () => {
  const code = withPlainMembers(
    "class A{a;#a;b;#c;d=1;static e;f;g;" +
      "constructor(x){let y=this.a=this.#c=x;if(this.g=this.d=this.e=y,x)this.b=1;x.f=this[f]=2}}",
  );
  assert.match(code, /class A\{#a;b;d=1;static e;f;constructor/);
});

Deno.test("plainMembers() keeps every use of a private name working", async () => {
  await assertExports(
    `class A{#a;#b=2;constructor(){this.#a=1}get#c(){return this.#a}set#c(v){[this.#a]=[v]}
      static#d(){return 4}*#e(){yield this.#b}async#f(){}static has(o){return#a in o&&#f in o}
      run(o){return this.#c++,[this?.#a,o?.#a,o?.#e(),A.#d(),...this.#e(),"this.#a"]}}
    export default[...new A().run(null),A.has(new A),A.has({})]`,
    [2, undefined, undefined, 4, 2, "this.#a", true, false],
  );
});

Deno.test("plainMembers() keeps equal private names of different classes apart", async () => {
  const base = withPlainMembers(
    "export class A{#a;constructor(){this.#a=1}#b(){return this.#a}one(){return this.#b()}}",
  );
  await assertExports(
    `import{A}from"${urlOf(base)}";
    class B extends A{#a;constructor(){super(),this.#a=2}#b(){return this.#a}
      all(){return new class{#a=3;of(o){return[o.one(),o.#b(),this.#a]}}().of(this)}}
    export default new B().all()`,
    [1, 2, 3],
  );
});

Deno.test("plainMembers() keeps private fields out of JSON and messages", async () => {
  await assertExports(
    `var a=new class{#a;b;constructor(){this.#a=()=>{},this.b=1}#c(){}};
    export default[JSON.stringify(a),Object.keys(a),structuredClone(a)]`,
    ['{"b":1}', ["b"], { b: 1 }],
  );
});
