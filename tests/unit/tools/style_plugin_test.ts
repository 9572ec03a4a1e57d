// The rules of the lint plugin, and the files that it skips.
import assert from "node:assert/strict";
import config from "../../../deno.json" with { type: "json" };
import { ROOT } from "../../../tools/build/runtime_flags.ts";
import plugin from "../../../tools/lint/style_plugin.ts";

const brokenRules = (source: string, path = "src/added.ts") =>
  Deno.lint.runPlugin(plugin, ROOT + path, source).map(({ id }) => id);

Deno.test("the style plugin reports each broken rule", () => {
  const cases = {
    "one-variable": ["let a, b;", "export const a = 1, b = 2;", "for (let i = 0, n = 1;;);"],
    "no-comma-operator": ["f(), g();", "const a = (f(), 1);", "for (;; i++, j++);"],
    "no-nested-assignment": [
      "a = b = 1;",
      "f(a += 1);",
      "(a ??= []).push(1);",
      "while ((a = f()));",
      "for (; a = f(););",
      "f(() => a = 1);",
      "function f() { return a ||= 1; }",
    ],
  };
  for (const [rule, sources] of Object.entries(cases)) {
    for (const source of sources) assert.deepEqual(brokenRules(source), [`mayfly/${rule}`], source);
  }
});

Deno.test("the style plugin accepts destructuring, defaults and plain loops", () => {
  const source = `const { a, b = 1 } = c; [d, e = 1] = [e, d]; ({ d } = c); d ??= 1;
    for (i = 0; i < 9; i += 2) list[n++] = i;
    class C { x = 1; f(y = 2) {} }`;
  assert.deepEqual(brokenRules(source), []);
});

Deno.test("the style plugin is configured, and skips an older file by its whole path", () => {
  assert.deepEqual(config.lint.plugins, ["./tools/lint/style_plugin.ts"]);
  assert.deepEqual(brokenRules("let a, b;", "src/main.ts"), []);
  assert.equal(brokenRules("let a, b;", "tools/src/main.ts").length, 1);
});
