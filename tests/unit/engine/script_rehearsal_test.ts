// The rehearsal of scripts runs to its end, and leaves the worker's own engine untouched.
import assert from "node:assert/strict";
import { rehearseScripts } from "../../../src/engine/script_rehearsal.ts";
import { createLoaderClient } from "../../../src/server/loader_client.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";

Deno.test("rehearseScripts() takes its lock in a store of its own", async () => {
  const path = new EnginePath(null, ["--notify-keyspace-events", "KEA"]);
  path.replies("SET lock other\r\n");
  const counters = path.engine.metrics.counters.slice();
  const reply = await rehearseScripts(
    path.engine,
    (other) => createLoaderClient(other, assert.ifError),
  );
  assert.equal(new TextDecoder().decode(reply), "+OK\r\n");
  assert.deepEqual(path.engine.metrics.counters.slice(), counters);
});
