// A minifier that inlines a `using` variable never disposes its value.
import assert from "node:assert/strict";
import { pathToFileURL } from "node:url";
import { parse } from "acorn";
import { simple } from "acorn-walk";
import { stop, transform } from "esbuild";
import { bundleModules } from "../../../tools/build/bundler.ts";
import { ROOT } from "../../../tools/build/runtime_flags.ts";
import { currentBundle, denoFilesIn, filesIn } from "../../../tools/build/server_bundle.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";

/** Functions that use a variable `a` so that it could be inlined. */
const BODIES: readonly string[] = [
  "using a = open(); return a.name;",
  "await using a = await open(); await a.name;",
  "using a = open(); const b = a.name; return b;",
  "using a = open(); const b = 1; return a.name + b;",
  "using b = null, a = open(); return a.name;",
  "{ using a = open(); if (a.name) return 1; }",
  "try { using a = open(); return a.name; } finally {}",
];

function textsWithUsing(paths: readonly string[], kind: RegExp): string[] {
  return paths.filter((path) => kind.test(path)).map((path) => Deno.readTextFileSync(ROOT + path))
    .filter((text) => /\busing\s/.test(text));
}

function countDeclarations(modules: readonly string[]): number {
  let count = 0;
  for (const code of modules) {
    simple(parse(code, { ecmaVersion: "latest", sourceType: "module" }), {
      VariableDeclaration({ kind, declarations }) {
        if (kind.endsWith("using")) count += declarations.length;
      },
    });
  }
  return count;
}

Deno.test("the bundle has every using declaration of the source", async () => {
  // The adapter for Node.js is not minified.
  const sources = textsWithUsing(filesIn(ROOT, "src"), /^(?!src\/runtime\/node\/).*\.ts$/);
  const untyped = await Promise.all(sources.map((text) => transform(text, { loader: "ts" })))
    .finally(stop);
  const expected = countDeclarations(untyped.map(({ code }) => code));
  const bundled = textsWithUsing(denoFilesIn(ROOT, await currentBundle(ROOT)), /\.js$/);
  assert.ok(expected > 0);
  assert.equal(countDeclarations(bundled), expected);
});

Deno.test("minified code disposes a variable that it uses once", async () => {
  using folder = new DataDirectory();
  const functions = BODIES.map((body) => `async (open) => { ${body} }`);
  Deno.writeTextFileSync(`${folder.path}/uses.ts`, `export default [${functions}];`);
  await bundleModules([`${folder.path}/uses.ts`], folder.path, { minify: true })
    .finally(stop);
  const { default: minified } = await import(pathToFileURL(`${folder.path}/uses.js`).href);
  const disposed: string[] = [];
  for (const [i, name] of BODIES.entries()) {
    await minified[i](() => ({ name, [Symbol.dispose]: () => disposed.push(name) }));
  }
  assert.deepEqual(disposed, BODIES);
});
