// What a snapshot contains, and the pieces in which it is written and synced.
import assert from "node:assert/strict";
import { SNAPSHOT_FRAME_BYTES } from "../../../src/limits.ts";
import {
  SNAPSHOT_SYNC_BYTES,
  type SnapshotPart,
  writeSnapshot,
} from "../../../src/persistence/snapshot_writer.ts";
import { scanFile } from "../../../src/wal/files/file_scan.ts";
import { recover } from "../../../src/wal/recovery/recovery.ts";
import { elements } from "../../support/engine/bulk_writes.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { snapshotOf } from "../../support/engine/engine_snapshots.ts";
import { SERVER_ID, StateModel } from "../../support/engine/log_maker.ts";
import { command } from "../../support/engine/replayed_path.ts";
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

const TEXT: string = "v".repeat(20_000);
/** Each of these is repeated until it has added 2 MB. */
const WRITES: Record<string, (path: EnginePath, i: number) => unknown> = {
  "short strings": (path, i) => path.replies(command("MSET", ...elements("HSET", i * 40, 40, 500))),
  "long strings": (path, i) => path.replies(command("SET", i, TEXT)),
  "compressed strings": (path, i) => path.replies(command("SET", i, TEXT)),
  "one list": (path) => path.replies(command("RPUSH", "list", TEXT)),
  "libraries": ({ engine }, i) => engine.store.functions.put(`${i}`, new Uint8Array(TEXT.length)),
  "index definitions": ({ engine }, i) =>
    engine.store.searches.put(0, `${i}`, new Uint8Array(TEXT.length)),
};

for (const [name, write] of Object.entries(WRITES)) {
  Deno.test(`a snapshot of ${name} is written and read without a buffer of its size`, () => {
    const flags = name.startsWith("compressed") ? ["--compress-min-bytes", "1024"] : [];
    const path = new EnginePath(null, ["--maxmemory", "16mb", ...flags]);
    for (let i = 0; i < 100; i++) write(path, i);
    const disk = snapshotOf(path);
    const frameBytes: number[] = [];
    scanFile(disk.openToRead(disk.list()[0]), () => {}, (bytes) => frameBytes.push(bytes));
    assert.ok(
      frameBytes.length > 3 && Math.max(...frameBytes) < 2 * SNAPSHOT_FRAME_BYTES,
      `${frameBytes}`,
    );
  });
}

Deno.test("the snapshot of a migration has only its keys, and no libraries or database map", () => {
  const path = new EnginePath();
  const { store } = path.engine;
  path.replies("SET stays v\r\nSELECT 1\r\nSET moves v\r\n");
  store.functions.put("library", Uint8Array.of(1));
  const part: SnapshotPart = { has: (shard, ref) => store.copyKey(shard, ref).database === 1 };
  const found = new StateModel();
  assert.ok("ok" in recover(snapshotOf(path, { part }), found));
  assert.deepEqual(
    [[...found.entries.keys()], found.libraries.size, found.table],
    [["1:moves"], 0, null],
  );
});

Deno.test("a snapshot succeeds if a library is deleted after it was listed", () => {
  const path = new EnginePath();
  const { functions } = path.engine.store;
  functions.put("kept", Uint8Array.of(1));
  Object.defineProperty(functions, "names", { value: ["deleted", "kept"] });
  const found = new StateModel();
  assert.ok("ok" in recover(snapshotOf(path), found));
  assert.deepEqual([...found.libraries.keys()], ["kept"]);
});
