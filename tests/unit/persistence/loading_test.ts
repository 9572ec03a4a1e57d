// Loading at startup: what clients see after a restart from the WAL.
import assert from "node:assert/strict";
import { load } from "../../../src/persistence/loading.ts";
import { createRingMemory, Ring } from "../../../src/wal/ring.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { LoggedPath } from "../../support/engine/logged_path.ts";
import { command } from "../../support/engine/replayed_path.ts";

const FLAGS = ["--maxmemory", "16mb"];
const RING_BYTES = 2 ** 20;

/** Runs the commands, and returns a new server that has loaded their WAL. */
async function restartAfter(...commands: string[]): Promise<EnginePath> {
  const before = new LoggedPath(FLAGS, RING_BYTES), after = new EnginePath(null, FLAGS);
  for (const each of commands) {
    assert.equal(await before.path.lateReplies(command(...each.split(" "))), "+OK\r\n");
  }
  before.sync();
  const { store, clock, services: { settings } } = after.engine;
  const result = load({
    disk: before.disk,
    walState: new Ring(createRingMemory(RING_BYTES)),
    store,
    settings,
    keyBytesMax: 1024,
    clock,
    onProgress: () => {},
    log: () => {},
  });
  return "ok" in result ? after : assert.fail(result.error);
}

Deno.test("load() keeps databases as SWAPDB has left them", async () => {
  const path = await restartAfter("SET k a", "SWAPDB 0 1", "SET k b", "SWAPDB 0 2", "SET k c");
  for (const [database, value] of ["c", "a", "b"].entries()) {
    assert.equal(
      path.replies(command("SELECT", `${database}`) + command("GET", "k")),
      `+OK\r\n$1\r\n${value}\r\n`,
    );
  }
});

Deno.test("load() leaves maxmemory in force", async () => {
  const { store, services } = (await restartAfter("SET k a")).engine;
  assert.equal(store.account.limitBytes, services.settings.maxmemoryBytes);
});
