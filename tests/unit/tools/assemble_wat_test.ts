// The WebAssembly that the server loads must be built from the current texts.
import assert from "node:assert/strict";
import { assemble, codeFile, TEXTS } from "../../../tools/build/assemble_wat.ts";

Deno.test("WebAssembly in source files is what its texts are assembled to", async () => {
  for (const name of Object.keys(TEXTS)) {
    const hint = "run deno run -A -c tests/deno.json tools/build/assemble_wat.ts";
    assert.equal(Deno.readTextFileSync(codeFile(name)), await assemble(name), hint);
  }
});
