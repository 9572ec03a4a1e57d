// The minifier may inline a `using` variable, whose value is then never disposed.
import assert from "node:assert/strict";
import { parse } from "acorn";
import { simple } from "acorn-walk";
import { ROOT } from "../../../tools/build/runtime_flags.ts";
import { currentBundle, denoFilesIn, filesIn } from "../../../tools/build/server_bundle.ts";

const DECLARATION = /^\s*(?:for \()?(?:await )?using \w+(?::.*)? (?:=|of)\s/gm;

Deno.test("the bundle has every using declaration of the source", async () => {
  const textsOf = (paths: readonly string[], kind: RegExp): string[] =>
    paths.filter((path) => kind.test(path)).map((path) => Deno.readTextFileSync(ROOT + path));
  let bundledCount = 0;
  for (const text of textsOf(denoFilesIn(ROOT, await currentBundle(ROOT)), /\.js$/)) {
    if (!text.includes("using ")) continue;
    simple(parse(text, { ecmaVersion: "latest", sourceType: "module" }), {
      VariableDeclaration({ kind, declarations }) {
        if (kind.endsWith("using")) bundledCount += declarations.length;
      },
    });
  }
  // The adapter for Node.js is not minified.
  const sources = textsOf(filesIn(ROOT, "src"), /^(?!src\/runtime\/node\/).*\.ts$/);
  assert.equal(bundledCount, sources.join("\n").match(DECLARATION)!.length);
});
