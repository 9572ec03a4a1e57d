// suite: long
// A copy of Redis or Valkey does not join a save that another client began before it.
import assert from "node:assert/strict";
import { runTool } from "../../../src/cli/tools.ts";
import { needsReference, startReference } from "../../support/servers/redis_server.ts";
import { until } from "../../support/polling.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask } from "../../support/servers/node_group.ts";
import { sharedServer } from "../../support/servers/shared_server.ts";
import { runHere } from "../../support/servers/tool_run.ts";

type Server = { readonly port: number };

const config = "repl-diskless-sync no";

/**
 * Starts a save as `redis-cli --rdb` does, and then writes the key `late`. The save takes `saveMs`,
 * or ends when the returned connection is closed.
 */
async function saveAndWrite(source: Server, saveMs: number): Promise<Deno.Conn> {
  await ask(source, "SET", "early", "1");
  await ask(source, "CONFIG", "SET", "rdb-key-save-delay", String(saveMs * 1000));
  const backup = await Deno.connect({ hostname: "127.0.0.1", port: source.port });
  await backup.write(new TextEncoder().encode("REPLCONF rdb-only 1\r\n"));
  await backup.read(new Uint8Array(64));
  await backup.write(new TextEncoder().encode("SYNC\r\n"));
  const isSaving = async (): Promise<boolean> =>
    String(await ask(source, "INFO")).includes("rdb_bgsave_in_progress:1");
  await until("the save", isSaving);
  await ask(source, "CONFIG", "SET", "rdb-key-save-delay", "0");
  await ask(source, "SET", "late", "1");
  return backup;
}

/** Runs a tool during a save, which ends once the tool says that it waits. */
async function runDuringSave(source: Server, ...args: string[]): Promise<void> {
  const backup = await saveAndWrite(source, 20_000);
  const warnings: string[] = [];
  const warn = (message: string): void => {
    warnings.push(message);
    backup.close();
  };
  const end = await runTool(args, { print() {}, warn, columns: 80, progress: null });
  assert.equal(end.exitCode, 0, end.error);
  assert.match(warnings.join(), /^\S+ is saving: waiting for that save to end$/);
}

for (const reference of ["redis", "valkey"] as const) {
  const need = needsReference(reference);

  Deno.test(`import and export wait for a running save of ${reference}`, need, async () => {
    await using source = await startReference({ reference, config });
    await using target = await sharedServer({ workers: 1 });
    using folder = new DataDirectory();
    const file = `${folder.path}/copy.rdb`;
    const toTarget = ["--port", String(target.port)];
    await runDuringSave(source, "import", `redis://127.0.0.1:${source.port}`, ...toTarget);
    assert.equal(await ask(target, "DEL", "early", "late"), 2);
    await ask(source, "DEL", "late");
    await runDuringSave(source, "export", file, "--port", String(source.port));
    await runHere("import", file, ...toTarget);
    assert.equal(await ask(target, "EXISTS", "early", "late"), 2);
  });

  Deno.test(`import takes a later save of ${reference} if INFO is denied`, need, async () => {
    await using source = await startReference({ reference, config });
    await using target = await sharedServer({ workers: 1 });
    using _ = await saveAndWrite(source, 1500);
    await ask(source, "ACL", "SETUSER", "default", "-info");
    const address = `redis://127.0.0.1:${source.port}`;
    const { code, error, warnings } = await runHere("import", address, "--port", `${target.port}`);
    assert.equal(code, 0, error);
    assert.equal(await ask(target, "EXISTS", "early", "late"), 2);
    assert.match(warnings.join(), /allow INFO/);
  });
}
