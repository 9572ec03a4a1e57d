// The cleanup after a process crash: a later power cut must leave the data that was loaded.
import assert from "node:assert/strict";
import { segmentName } from "../../../../src/wal/files/segment.ts";
import { cleanUp } from "../../../../src/wal/recovery/clean_up.ts";
import { recover } from "../../../../src/wal/recovery/recovery.ts";
import { LogMaker, put, StateModel } from "../../../support/engine/log_maker.ts";
import { SimulatedDisk } from "../../../support/faults/simulated_disk.ts";
import { SEED } from "../../../support/seed.ts";
import { randomFrom } from "../../../support/store/store_access.ts";

const afterPowerCut = (disk: SimulatedDisk) => disk.afterPowerCut(randomFrom(SEED), 0);

function recovered(disk: SimulatedDisk) {
  const result = recover(disk, new StateModel());
  return "ok" in result ? result.ok : assert.fail(result.error);
}

Deno.test("cleanUp() makes the unsynced records that were loaded durable", () => {
  const disk = new SimulatedDisk(), log = new LogMaker(disk);
  log.group(put("a", "1"));
  log.write();
  assert.equal(recovered(afterPowerCut(disk)).records, 0);
  cleanUp(disk, recovered(disk));
  assert.equal(recovered(afterPowerCut(disk)).records, 1);
});

Deno.test("cleanUp() removes a torn write durably", () => {
  const disk = new SimulatedDisk(), log = new LogMaker(disk);
  for (const key of ["whole", "torn"]) {
    log.group(put(key, "1"));
    log.write();
  }
  const file = disk.open(segmentName(1));
  file.truncate(file.sizeBytes() - 1);
  file.sync();
  assert.notEqual(recovered(disk).cut, null);
  cleanUp(disk, recovered(disk));
  const { records, cut } = recovered(afterPowerCut(disk));
  assert.deepEqual({ records, cut }, { records: 1, cut: null });
});

Deno.test("cleanUp() makes new names durable before it deletes files, and then the deletions", () => {
  const disk = new SimulatedDisk(), durableAtRemoval: string[] = [];
  disk.create("incomplete.tmp").close();
  disk.create("complete.tmp").close();
  disk.syncDirectory();
  disk.rename("complete.tmp", "complete");
  disk.fault = (operation) => {
    if (operation === "remove") durableAtRemoval.push(...afterPowerCut(disk).list());
    return null;
  };
  cleanUp(disk, recovered(disk));
  assert.deepEqual(durableAtRemoval.sort(), ["complete", "incomplete.tmp"]);
  assert.deepEqual(afterPowerCut(disk).list(), ["complete"]);
});
