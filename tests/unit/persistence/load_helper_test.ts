// A thread that helps to load a snapshot reports every failure, so that no key is silently missing.
import assert from "node:assert/strict";
import { encode } from "@msgpack/msgpack";
import { BY_RECENCY } from "../../../src/config/eviction_policies.ts";
import { helpLoading } from "../../../src/persistence/load_helper.ts";
import { MERGE_MEMBERS, PUT, VALUE_STRING } from "../../../src/wal/effect_kinds.ts";
import { DirectoryWriter } from "../../../src/wal/files/directory_writer.ts";
import { FILE_HEADER_BYTES } from "../../../src/wal/files/segment.ts";
import { PARALLEL_LOAD_WORDS, ParallelLoad } from "../../../src/wal/recovery/parallel_load.ts";
import { SERVER_ID } from "../../support/engine/log_maker.ts";
import { ByteDisk } from "../../support/faults/byte_disk.ts";
import { openStore } from "../../support/store/store_access.ts";

interface Faults {
  readonly flippedAt?: number;
  readonly limitBytes?: number;
  readonly keyBytesMax?: number;
}

const NAME: Uint8Array = new Uint8Array(100);
const STRING: unknown[] = [PUT, 0, NAME, VALUE_STRING, 0, NAME];
/** A merge is applied only after the last frame. */
const SET: unknown[] = [MERGE_MEMBERS, 0, NAME, 0, [NAME]];

/** Returns the number of loaded keys, or null if the helper reports a failure. */
async function help(
  effect: unknown[],
  { flippedAt, limitBytes = 2 ** 24, keyBytesMax = 1024 }: Faults,
): Promise<number | null> {
  const disk = new ByteDisk();
  const writer = new DirectoryWriter({ disk, serverId: SERVER_ID });
  writer.snapshotRecord(encode(effect));
  const [name] = writer.finish().files;
  if (flippedAt !== undefined) disk.bytesOf(name)[flippedAt] ^= 1;
  const { store } = openStore({ shardCount: 1 });
  store.account.limitBytes = limitBytes;
  const parallel = new ParallelLoad(new Int32Array(new SharedArrayBuffer(4 * PARALLEL_LOAD_WORDS)));
  parallel.open();
  await helpLoading({
    disk,
    parallel,
    store,
    keyBytesMax,
    snapshotSequence: () => 1,
    clockKind: BY_RECENCY,
    compressMinBytes: 0,
    mergeBytesMax: 2 ** 20,
    pause: () => Promise.resolve(),
  });
  return parallel.hasError ? null : store.entryCounts(0).entries;
}

Deno.test("helpLoading() reports a key that does not fit", async () => {
  for (const effect of [STRING, SET]) {
    assert.equal(await help(effect, {}), 1);
    assert.equal(await help(effect, { limitBytes: 4096 }), null);
  }
});

Deno.test("helpLoading() reports a corrupt header or frame, and a key that needs a warning", async () => {
  for (
    const faults of [{ flippedAt: 0 }, { flippedAt: FILE_HEADER_BYTES + 70 }, { keyBytesMax: 99 }]
  ) {
    assert.equal(await help(STRING, faults), null, JSON.stringify(faults));
  }
});
