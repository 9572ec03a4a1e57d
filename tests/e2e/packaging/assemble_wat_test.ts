// The WebAssembly that the server loads must be built from the current `.wat` files.
import assert from "node:assert/strict";
import { assemble, codeFile, TEXTS } from "../../../tools/build/assemble_wat.ts";

Deno.test("the generated WebAssembly modules match their .wat sources", async () => {
  for (const name of Object.keys(TEXTS)) {
    const hint = "run deno run -A -c tests/deno.json tools/build/assemble_wat.ts";
    assert.equal(Deno.readTextFileSync(codeFile(name)), await assemble(name), hint);
  }
});
