// suite: long
// Celery, a Python job queue, against a real server. Skipped if Celery is not installed.
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { needsPythonModule, pythonWith } from "../../support/needs.ts";
import { startServer } from "../../support/servers/server.ts";

Deno.test({
  name: "a Celery worker runs its jobs and returns their results",
  ...needsPythonModule("celery"),
  fn: async () => {
    await using server = await startServer({ workers: 2 });
    const script = fileURLToPath(new URL("celery_jobs.py", import.meta.url));
    const { code, stdout, stderr } = await new Deno.Command(pythonWith("celery")!, {
      args: [script],
      env: { MAYFLY_PORT: String(server.port), PYTHONDONTWRITEBYTECODE: "1" },
    }).output();
    const text = (bytes: Uint8Array) => new TextDecoder().decode(bytes);
    assert.equal(code, 0, text(stderr));
    assert.equal(text(stdout), "ok\n");
  },
});
