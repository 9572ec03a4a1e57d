// Snapshots of keys and fields whose TTL has long passed, and is extended by a later effect.
import assert from "node:assert/strict";
import { type SlotRange, SLOTS } from "../../../src/bytes/slots.ts";
import { createSettingsMemory } from "../../../src/config/settings.ts";
import { SnapshotManager } from "../../../src/persistence/snapshot_manager.ts";
import type { WalkAnswer } from "../../../src/threads/cluster_snapshot_thread.ts";
import { SERVER_ID } from "../../support/engine/log_maker.ts";
import { ReplayedPath } from "../../support/engine/replayed_path.ts";

const THEN_MS = Date.UTC(2020, 0);
const THREAD = new URL("../../../src/threads/cluster_snapshot_thread.ts", import.meta.url);

/** Checks that a snapshot and the WAL from `sequence` on yield the live state. */
async function assertExtended(
  snapshot: (server: ReplayedPath, sequence: number) => Promise<void> | void,
): Promise<void> {
  const server = new ReplayedPath(), endMs = THEN_MS + 1000;
  const run = (...lines: string[]) => lines.map((line) => server.run(`${line}\r\n`)).join("");
  run(`client replay on ${THEN_MS}`, `set text 1 pxat ${endMs}`, "hset small f0 1 f1 1");
  for (let i = 0; i < 2000; i++) run(`hset large f${i} 1`);
  run(`hpexpireat small ${endMs} fields 1 f0`, `hpexpireat large ${endMs} fields 1 f0`);
  await snapshot(server, server.recordCount + 1);
  assert.equal(
    run("persist text", "hpersist small fields 1 f0", "hpersist large fields 1 f0"),
    ":1\r\n*1\r\n:1\r\n*1\r\n:1\r\n",
  );
  assert.equal(server.replayed(1), server.state);
}

Deno.test("a snapshot keeps the expired keys and fields that an import extends later", () =>
  assertExtended(({ disk, path: { engine } }, segmentFirst) => {
    const manager = new SnapshotManager({
      disk,
      store: engine.store,
      log: { rotate: () => true, sync: () => true, failures: 0, reason: "", segmentFirst },
      serverId: SERVER_ID,
      table: () => engine.services.settings.databaseTable(),
      pause: () => {},
      onDurable: () => {},
    });
    assert.equal(manager.snapshot(0), null);
  }));

Deno.test("a cluster's snapshots and migration scans keep expired keys and fields", async () => {
  const { path } = new ReplayedPath(), directory = Deno.makeTempDirSync();
  const thread = new Worker(THREAD, { type: "module" }), endMs = THEN_MS + 1000;
  path.replies(`client replay on ${THEN_MS}\r\nset old-key 1 pxat ${endMs}\r\n`);
  path.replies(`hsetex hash pxat ${endMs} fields 1 old-field 1\r\n`);
  const start = {
    storeMemory: path.memory,
    settingsMemory: createSettingsMemory(path.engine.services.config),
  };
  const parts: (SlotRange[] | null)[] = [null, [[0, SLOTS - 1]]];
  try {
    for (const [i, slots] of parts.entries()) {
      thread.postMessage({ type: "walk", start, directory, sequence: i + 1, slots });
      const answer = await new Promise<WalkAnswer>((resolve) => {
        thread.onmessage = ({ data }) => resolve(data);
      });
      assert.ok("file" in answer, JSON.stringify(answer));
      const contents = Deno.readTextFileSync(`${directory}/${answer.file}`);
      assert.deepEqual(contents.match(/old-(?:key|field)/g)?.sort(), ["old-field", "old-key"]);
    }
  } finally {
    thread.terminate();
    Deno.removeSync(directory, { recursive: true });
  }
});
