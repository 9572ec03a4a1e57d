// The server's start and memory do not depend on the Parquet decoder.
import assert from "node:assert/strict";
import { basename } from "node:path";
import { ROOT } from "../../../tools/build/runtime_flags.ts";
import { currentBundle, filesIn } from "../../../tools/build/server_bundle.ts";

Deno.test("the bundle has hyparquet only in the module that an import of a table loads", async () => {
  const modules = filesIn(ROOT, await currentBundle(ROOT)).filter((path) => path.endsWith(".js"));
  const containing = (text: string): string[] =>
    modules.filter((path) => Deno.readTextFileSync(ROOT + path).includes(text))
      .map((path) => basename(path));
  const decoders = containing("parquet unsupported");
  assert.match(decoders.join(), /^table_import-\w+\.js$/);
  assert.match(
    containing(decoders[0]).filter((name) => name !== decoders[0]).join(),
    /^tools-\w+\.js$/,
  );
});
