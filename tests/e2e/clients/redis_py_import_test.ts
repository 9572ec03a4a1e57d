// suite: long
// HIMPORT through the wrappers of redis-py 8.2.
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { needsPythonModule, pythonWith } from "../../support/needs.ts";
import { sharedServer } from "../../support/servers/shared_server.ts";

Deno.test("redis-py stores hashes with HIMPORT", needsPythonModule("redis.himport"), async () => {
  await using server = await sharedServer({ workers: 2 });
  const script = fileURLToPath(new URL("./redis_py_import.py", import.meta.url));
  const { stdout, stderr } = await new Deno.Command(pythonWith("redis.himport")!, {
    args: [script, String(server.port)],
  }).output();
  assert.equal(new TextDecoder().decode(stdout).trim(), "ok", new TextDecoder().decode(stderr));
});
