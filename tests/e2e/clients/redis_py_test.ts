// redis-py against a real server. A Python script runs the checks and reports failures.
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { needsPythonModule, pythonWith } from "../../support/needs.ts";
import { startServer } from "../../support/servers/server.ts";
import { ServerClock } from "../../support/servers/server_clock.ts";

const SCRIPTS = {
  "redis-py's calls, pipelines and transactions get what they should": "redis_py_calls.py",
  "redis-py's locks keep others out, are extended, and released by their holder alone":
    "redis_py_locks.py",
  "the recipes for model servers do what the manual says": "inference_recipes.py",
};

for (const [name, file] of Object.entries(SCRIPTS)) {
  Deno.test({
    name,
    ...needsPythonModule("redis"),
    fn: async () => {
      using clock = new ServerClock();
      await using server = await startServer({ workers: 2, clock });
      const script = fileURLToPath(new URL(file, import.meta.url));
      const { code, stdout, stderr } = await new Deno.Command(pythonWith("redis")!, {
        args: [script, String(server.port)],
      }).output();
      const text = (bytes: Uint8Array) => new TextDecoder().decode(bytes);
      assert.equal(code, 0, text(stderr));
      assert.equal(text(stdout), "ok\n");
    },
  });
}
