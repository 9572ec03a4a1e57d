// The store's checks of its own rules: lock ownership, and the one way to skip flushed keys.
import assert from "node:assert/strict";
import { LOCK_CHECKS_VARIABLE } from "../../../src/store/store_plan.ts";
import { ROOT } from "../../../tools/build/runtime_flags.ts";
import { filesIn } from "../../../tools/build/server_bundle.ts";
import { openStore } from "../../support/store/store_access.ts";

Deno.test("the store throws on a change without its key's write lock, and on a forbidden wait", async () => {
  const { store, memory } = openStore({ shardCount: 2 });
  const before = Deno.env.get(LOCK_CHECKS_VARIABLE) ?? "";
  Deno.env.set(LOCK_CHECKS_VARIABLE, "yes");
  const worker = new Worker(new URL("./lock_checks_worker.ts", import.meta.url), {
    type: "module",
  });
  store.lockWrite(store.shards[1]);
  worker.postMessage(memory);
  const errors = await new Promise<string[][]>((resolve) => {
    worker.onmessage = ({ data }) => resolve(data);
  });
  worker.terminate();
  store.unlockWrite(store.shards[1]);
  Deno.env.set(LOCK_CHECKS_VARIABLE, before);
  assert.deepEqual(errors.flatMap((each) => [...new Set(each)]), [
    "Cannot change shard 1: this thread has not locked it",
    "Cannot change shard 0: this thread has only its read lock",
    "none",
    "Cannot change shard 0: the key with hash 0 belongs in shard 1",
    "Cannot change shard 0: this thread has not locked it",
    "Cannot lock a shard: this thread must not block",
    "none",
  ]);
});

Deno.test("only lookups, eviction and the freeing of memory read buckets without visitKeys()", () => {
  const folder = `${ROOT}src/`;
  const readers = filesIn(folder, "store").filter((path) =>
    /\b(visitChain|nextBucketWord|isFlushed)\(/.test(Deno.readTextFileSync(folder + path))
  );
  assert.deepEqual(readers.filter((path) => !path.startsWith("store/eviction/")), [
    "store/buckets/bucket_index.ts",
    "store/buckets/key_visits.ts",
    "store/entries.ts",
    "store/flushed_keys.ts",
    "store/key_prefetcher.ts",
    "store/memory/part_owner.ts",
    "store/placed_keys.ts",
    "store/record.ts",
  ]);
});
