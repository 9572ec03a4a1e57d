// Writes a WAL through an engine, and loads it into a new one.
import assert from "node:assert/strict";
import { load } from "../../../src/persistence/loading.ts";
import { createRingMemory, Ring } from "../../../src/wal/ring.ts";
import { Store } from "../../../src/store/store.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import type { LoggedPath } from "../../support/engine/logged_path.ts";
import { command } from "../../support/engine/replayed_path.ts";
import { EVICT_ANY_KEY } from "../../support/eviction_flags.ts";

export const FLAGS = [...EVICT_ANY_KEY, "--maxmemory", "16mb"];
export const RING_BYTES = 2 ** 20;

/** Returns a new server that has loaded the WAL. Calls `onWrite` whenever its store may have grown. */
export function restart(
  before: LoggedPath,
  onWrite: (store: Store) => void = () => {},
): EnginePath {
  before.sync();
  const after = new EnginePath(null, FLAGS, { clock: before.path.clock });
  const { store, clock, services: { settings } } = after.engine;
  store.unlockWrite = (shard) => {
    Store.prototype.unlockWrite.call(store, shard);
    onWrite(store);
  };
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

export const VALUE = "v".repeat(900);

/** Runs commands in which `$` stands for a value, as one frame of the WAL. */
export function run(server: LoggedPath, lines: readonly string[]): void {
  for (const line of lines) {
    assert.doesNotMatch(
      server.path.replies(command(...line.replaceAll("$", VALUE).split(" "))),
      /^-/,
      line,
    );
  }
  server.sync();
}

export function advance({ path: { clock, engine: { store } } }: LoggedPath, ms: number): void {
  clock.advance(ms);
  for (const shard of store.shards) store.sweepAll(shard, clock.nowMs);
}
