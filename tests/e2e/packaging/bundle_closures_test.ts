// suite: long
// Closures stay out of V8's old generation, where they would keep the objects of ended requests.
import assert from "node:assert/strict";
import { currentBundle, filesIn } from "../../../tools/build/server_bundle.ts";
import { youngClosures } from "../../../tools/build/young_closures.ts";
import { ROOT } from "../../support/servers/serve_task.ts";

Deno.test("no module of the bundle assigns a function literal to a property", async () => {
  const paths = filesIn(ROOT, await currentBundle(ROOT))
    .filter((path) => path.endsWith(".js") && !path.endsWith("/aws_exports.js"));
  assert.ok(paths.length > 0);
  for (const path of paths) {
    assert.equal(youngClosures(Deno.readTextFileSync(ROOT + path)).length, 0, path);
  }
});
