// The server's start and memory do not depend on the Parquet decoder.
import assert from "node:assert/strict";
import { basename } from "node:path";
import { ROOT } from "../../../tools/build/runtime_flags.ts";
import { currentBundle, filesIn } from "../../../tools/build/server_bundle.ts";

Deno.test("the bundle has hyparquet only in the modules that read a Parquet file", async () => {
  const modules = filesIn(ROOT, await currentBundle(ROOT)).filter((path) => path.endsWith(".js"));
  const containing = (text: string): string[] =>
    modules.filter((path) => Deno.readTextFileSync(ROOT + path).includes(text))
      .map((path) => basename(path));
  const decoders = containing("parquet unsupported");
  assert.equal(decoders.length, 1);
  const importersOf = (name: string): string[] => containing(name).filter((it) => it !== name);
  const loaders = importersOf(decoders[0]);
  const withoutHash = (name: string): string => name.replace(/-\w+\.js$/, "");
  const named = loaders.filter((name) => !name.startsWith("chunk-"));
  assert.deepEqual(named.map(withoutHash).sort(), [
    "hash_import",
    "table_load",
    "table_update",
    "table_verify",
  ]);
  assert.deepEqual(named.flatMap(importersOf).map(withoutHash), Array(4).fill("tools"));
});
