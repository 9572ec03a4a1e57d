// The set of shards that a command locks.
import assert from "node:assert/strict";
import { HeldShards } from "../../../src/engine/held_shards.ts";
import type { Store } from "../../../src/store/store.ts";
import {
  createPlacementMemory,
  PlacementTable,
} from "../../../src/store/shared_state/placement_table.ts";

Deno.test("HeldShards locks each shard once in ascending order, and releases in reverse", () => {
  const all = [...Array(128).keys()], calls: number[] = [];
  const note = (shard: number) => calls.push(shard);
  const placements = new PlacementTable(createPlacementMemory(), all.length);
  const store = { shards: all, placements, hold: note, release: note };
  const shards = new HeldShards(store as unknown as Store);
  shards.addAll();
  shards.hold();
  assert.deepEqual(calls.splice(0), all);
  shards.clear();
  for (const hash of [-1, 32, 31, 128, 63, 160]) shards.add(hash);
  assert.deepEqual(all.filter((hash) => shards.has(hash)), [0, 31, 32, 63, 127]);
  shards.hold();
  shards.release();
  assert.deepEqual(calls, [0, 31, 32, 63, 127, 127, 63, 32, 31, 0]);
});
