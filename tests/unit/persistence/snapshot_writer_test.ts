// A large snapshot is synced piece by piece, so that no single sync holds up the WAL.
import assert from "node:assert/strict";
import { SNAPSHOT_SYNC_BYTES, writeSnapshot } from "../../../src/persistence/snapshot_writer.ts";
import { SERVER_ID } from "../../support/engine/log_maker.ts";
import { SimulatedDisk } from "../../support/faults/simulated_disk.ts";
import { openStore } from "../../support/store/store_access.ts";

const VALUE_BYTES = 4096;

Deno.test("writeSnapshot() syncs after each SNAPSHOT_SYNC_BYTES, unless the file is scratch", () => {
  const access = openStore({ shardCount: 2, maxmemoryBytes: 4 * SNAPSHOT_SYNC_BYTES });
  for (let i = 0; i < 1.5 * SNAPSHOT_SYNC_BYTES / VALUE_BYTES; i++) {
    assert.ok(access.put(`key:${i}`, new Uint8Array(VALUE_BYTES)));
  }
  const countSyncs = (isScratch: boolean) => {
    const disk = new SimulatedDisk(), { store } = access, table = new Uint8Array(16);
    let syncs = 0;
    disk.fault = (operation) => (operation === "sync" && syncs++, null);
    const pause = () => {};
    writeSnapshot({
      disk,
      store,
      serverId: SERVER_ID,
      sequence: 1,
      table,
      pause,
      isScratch,
    });
    return syncs;
  };
  assert.deepEqual([countSyncs(false), countSyncs(true)], [2, 0]);
});
