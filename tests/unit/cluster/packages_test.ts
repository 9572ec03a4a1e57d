// A standalone server must not load the NATS packages.
import assert from "node:assert/strict";
import { ROOT } from "../../support/servers/serve_task.ts";

Deno.test("only the cluster thread imports NATS packages", async () => {
  for (
    const [entry, isImporting] of [
      ["main", false],
      ["threads/worker_thread", false],
      ["threads/cluster_thread", true],
    ]
  ) {
    const args = ["info", "--json", `src/${entry}.ts`];
    const { stdout } = await new Deno.Command(Deno.execPath(), { args, cwd: ROOT }).output();
    const text = new TextDecoder().decode(stdout);
    const { modules } = JSON.parse(text) as { modules: { specifier: string }[] };
    assert.ok(modules.length > 20, "Deno tells what is imported");
    assert.equal(
      modules.some(({ specifier }) => specifier.includes("@nats-io")),
      isImporting,
      `${entry}`,
    );
  }
});
