// Threads that load a snapshot together take different collections.
import assert from "node:assert/strict";
import { EntryLoader } from "../../../../src/persistence/entry_loader.ts";
import type { KeyRange, Shard } from "../../../../src/store/store.ts";
import {
  decodeFileHeader,
  FILE_HEADER_BYTES,
  snapshotName,
} from "../../../../src/wal/files/segment.ts";
import { PARALLEL_LOAD_WORDS, ParallelLoad } from "../../../../src/wal/recovery/parallel_load.ts";
import { SnapshotShare } from "../../../../src/wal/recovery/snapshot_share.ts";
import { command, ReplayedPath } from "../../../support/engine/replayed_path.ts";
import { openStore } from "../../../support/store/store_access.ts";
import { stateOf } from "../../../support/store/store_state.ts";

class CountingLoader extends EntryLoader {
  /** The number of effects applied, by the hash of their key. */
  readonly effects = new Map<number, number>();

  protected override changed(_shard: Shard, { hash }: KeyRange): void {
    this.effects.set(hash, (this.effects.get(hash) ?? 0) + 1);
  }
}

Deno.test("SnapshotShare leaves a large collection to one thread, and loads each frame once", () => {
  const server = new ReplayedPath();
  const value = "v".repeat(2000);
  for (let i = 0; i < 4000; i++) {
    server.run(command("HSET", "hash", i, value) + command("RPUSH", "list", value));
  }
  server.snapshot(() => {});
  const file = server.disk.openToRead(snapshotName(1));
  const bytes = new Uint8Array(FILE_HEADER_BYTES);
  file.read(bytes, 0);
  const header = decodeFileHeader(bytes);
  assert.ok("ok" in header);

  const target = openStore({ shardCount: 2, maxmemoryBytes: 2 ** 26 });
  const parallel = new ParallelLoad(new Int32Array(new SharedArrayBuffer(PARALLEL_LOAD_WORDS * 4)));
  const loaders = [1, 2].map(() => new CountingLoader(target.store, 1024));
  const shares = loaders.map((each) =>
    new SnapshotShare(file, header.ok.segmentId, each, parallel)
  );
  let running = shares;
  while (running.length > 0) {
    running = running.filter((share) => share.step());
    for (const share of running) share.countFrame();
  }

  assert.equal(parallel.records, shares[0].declaredRecords());
  assert.ok(parallel.bytes > 0.99 * file.sizeBytes() && parallel.bytes <= file.sizeBytes());
  assert.ok(stateOf(target, null) === server.state);
  const keys = new Set(loaders.flatMap(({ effects }) => [...effects.keys()]));
  const owners = [...keys].map((key) => {
    const counts = loaders.map(({ effects }) => effects.get(key) ?? 0);
    return counts.findIndex((count) => count === counts[0] + counts[1]);
  });
  assert.deepEqual(owners.sort(), [0, 1]);
});
