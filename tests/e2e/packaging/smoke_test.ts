// The README's first command, in this checkout: it serves, and keeps its data across a restart.
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ROOT } from "../../support/servers/serve_task.ts";
import { assertSmokeCheck } from "./smoke_run.ts";

Deno.test("deno task serve passes the smoke check with default settings", async () => {
  using data = new DataDirectory();
  await assertSmokeCheck(ROOT, { MAYFLY_DATA_DIR: data.path });
});
