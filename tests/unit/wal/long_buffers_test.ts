// suite: long
// Buffers above 2 GiB in the recorder, replay, replication and DUMP. Few of their pages are touched.
import assert from "node:assert/strict";
import { drainBuffer } from "../../../src/bytes/mapped_bytes.ts";
import { copyIn, createSharedBytes, openSharedMemory } from "../../../src/bytes/shared_copy.ts";
import { Applier } from "../../../src/cluster/replication/applier.ts";
import { BATCH_PART, NO_RECORD } from "../../../src/cluster/replication/batch.ts";
import { Batcher } from "../../../src/cluster/replication/batcher.ts";
import { replyPayload } from "../../../src/commands/context/long_dump.ts";
import { EntryLoader } from "../../../src/persistence/entry_loader.ts";
import { ReplicaLoader } from "../../../src/persistence/replica_loader.ts";
import { RecordBuffer } from "../../../src/persistence/record_buffer.ts";
import { ReplyBuffer } from "../../../src/protocol/reply_buffer.ts";
import { RespWriter } from "../../../src/protocol/resp_writer.ts";
import { LongFooter } from "../../../src/rdb/footer.ts";
import { RDB_VERSION } from "../../../src/rdb/payload.ts";
import { RdbWriter } from "../../../src/rdb/writer.ts";
import { ReplyChunkPool } from "../../../src/server/chunk_pool.ts";
import { DirectoryDisk } from "../../../src/wal/disk/disk.ts";
import { recordFirstWord, recordSecondWord } from "../../../src/wal/record.ts";
import { recover } from "../../../src/wal/recovery/recovery.ts";
import { createRingMemory, Ring, unitsOf } from "../../../src/wal/ring.ts";
import { payload } from "../../support/data/payload.ts";
import { command, ReplayedPath } from "../../support/engine/replayed_path.ts";
import { forbidLongLengths } from "../../support/faults/long_lengths.ts";
import { openStore } from "../../support/store/store_access.ts";
import { stateOf } from "../../support/store/store_state.ts";
import { Store } from "../../../src/store/store.ts";

const FAR = 2 ** 31 + 4096;
const LONG_BYTES = FAR + 2 ** 23;

forbidLongLengths();

Deno.test("replay gives the same keys for effects beyond 2 GiB of a record", () => {
  const log = new ReplayedPath();
  for (const size of [3, 100, 600, 5000, 70_000, 500_000]) {
    const text = payload(size, size).toBase64().slice(0, size);
    for (const value of [text, text.toUpperCase()]) {
      const lines = [
        ["SET", `string${size}`, value],
        ["APPEND", `string${size}`, text],
        ["HSET", `hash${size}`, "field", value, value.slice(0, 9000), 1],
        ["RPUSH", `list${size}`, value],
        ["SADD", `set${size}`, value.slice(0, 9000)],
        ["ZADD", `zset${size}`, 1, value.slice(0, 9000)],
        ["XADD", `stream${size}`, "*", "field", value],
      ];
      for (const words of lines) assert.doesNotMatch(log.run(command(...words)), /^-/);
    }
  }
  log.sync();
  const access = openStore({ maxmemoryBytes: 2 ** 26 });
  const loader = new EntryLoader(access.store, 1024);
  const far = new Uint8Array(LONG_BYTES);
  const view = new DataView(far.buffer);
  const result = recover(log.disk, {
    take(bytes, _view, start, end): string | null {
      far.set(bytes.subarray(start, end), FAR);
      return loader.take(far, view, FAR, FAR + end - start) ?? loader.endFrame();
    },
  });
  assert.ok("ok" in result, JSON.stringify(result));
  assert.ok(stateOf(access, null) === log.state);
});

Deno.test("RecordBuffer writes beyond 2 GiB, and is cleared afterwards", () => {
  const buffer = new RecordBuffer();
  const value = payload(1000, 1);
  buffer.reserve(LONG_BYTES);
  for (const count of [100, 900]) {
    buffer.length = FAR;
    buffer.reserve(value.length);
    buffer.bin(new DataView(value.buffer, value.byteOffset), 0, count);
    assert.deepEqual(
      buffer.bytes.slice(buffer.length - count, buffer.length),
      value.slice(0, count),
    );
  }
  buffer.clear();
  assert.ok(buffer.bytes.byteLength < 2 ** 20);
});

Deno.test("copyIn() and drainBuffer() reach the end of a buffer above 2 GiB", () => {
  const far = new Uint8Array(LONG_BYTES).fill(7, FAR, FAR + 1000);
  const shared = new Uint8Array(openSharedMemory(createSharedBytes(1, 1000, true)[0].memory));
  copyIn(far, FAR, 1000, shared, 0);
  assert.deepEqual([...shared.subarray(998, 1001)], [7, 7, 0]);
  let drainedBytes = 0;
  drainBuffer(far, (piece) => drainedBytes += piece.length);
  assert.equal(drainedBytes, LONG_BYTES);
});

Deno.test("a file is read into a buffer above 2 GiB", () => {
  const disk = new DirectoryDisk(Deno.makeTempDirSync());
  const file = disk.create("file");
  try {
    file.write(Uint8Array.of(1, 2, 3), 2 ** 32);
    const into = new Uint8Array(LONG_BYTES);
    assert.equal(file.read(into, 2 ** 32 + 1), 2);
    assert.deepEqual([...into.subarray(0, 3)], [2, 3, 0]);
  } finally {
    file.close();
    Deno.removeSync(disk.path, { recursive: true });
  }
});

Deno.test("Batcher cuts a record above 2 GiB into parts", () => {
  const ring = new Ring(createRingMemory(4096));
  const pieces = Array<Uint8Array>(2049).fill(new Uint8Array(2 ** 20));
  const batcher = new Batcher(ring, { pieces: () => pieces, release: () => {} }, 65_536);
  const reference = new Uint8Array(8);
  assert.ok(ring.takeCredit(unitsOf(reference.length)));
  ring.append(reference, new DataView(reference.buffer), reference.length, true);
  assert.equal(batcher.next(ring.tail), null, "the record was copied in one call");
  while (!batcher.drain());
  assert.equal(batcher.queuedBytes, 2049 * 2 ** 20 + 8);
  const first = batcher.next(ring.tail);
  assert.deepEqual([first?.kind, first?.groups], [BATCH_PART, 0]);
});

Deno.test("Applier accepts the first part of a record above 2 GiB", () => {
  const store = new Store(openStore().memory);
  const applier = new Applier(store, new ReplicaLoader(store, 1024), { run: (apply) => apply() });
  const bytes = new Uint8Array(
    Int32Array.of(recordFirstWord(FAR, false), recordSecondWord(FAR)).buffer,
  );
  const { epoch, number } = NO_RECORD;
  const header = { kind: BATCH_PART, group: 1, epoch, number, groups: 0, claim: null };
  const part = { ...header, oldestMs: 0, clockMs: 0, bytes, start: 0, end: bytes.length };
  assert.equal(applier.apply(part), null);
});

Deno.test("a DUMP payload above 2 GiB is written, checksummed and sent", () => {
  const writer = new RdbWriter(LONG_BYTES);
  writer.byte(1);
  const footer = new LongFooter(writer.finish(FAR), RDB_VERSION);
  assert.equal(footer.step(), false);
  const reply = new RespWriter(new ReplyBuffer(new ReplyChunkPool()));
  replyPayload(reply, footer.payload);
  assert.equal(reply.out.valueBytes, FAR + 1);
});
