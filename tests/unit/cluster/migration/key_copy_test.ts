// A scan's file is sent in pieces, however large its values are, and no corrupt message is completed.
import assert from "node:assert/strict";
import {
  COPY_EFFECTS,
  COPY_HEADER,
  CopyDecoder,
  type CopyMessage,
} from "../../../../src/cluster/migration/copy_format.ts";
import { KeyCopy } from "../../../../src/cluster/migration/key_copy.ts";
import { writeSnapshot } from "../../../../src/persistence/snapshot_writer.ts";
import { createStoreMemory, Store } from "../../../../src/store/store.ts";
import { EntryLoader } from "../../../../src/persistence/entry_loader.ts";
import type { DiskFile } from "../../../../src/wal/disk/disk_interface.ts";
import { EffectWriter } from "../../../../src/wal/encoding/effect_writer.ts";
import { FRAME_HEADER_BYTES } from "../../../../src/wal/files/frame.ts";
import { FILE_HEADER_BYTES } from "../../../../src/wal/files/segment.ts";
import { SimulatedDisk } from "../../../support/faults/simulated_disk.ts";

/** Returns the put of one string, and the scan of a store that holds it. */
function scanOf(valueBytes: number): { put: Uint8Array; scan: Uint8Array } {
  const store = new Store(createStoreMemory({ maxmemoryBytes: 2 ** 24, maxValueBytes: 2 ** 22 }));
  const view = new DataView(new Uint8Array(valueBytes + 8).fill(120).buffer);
  const writer = new EffectWriter(valueBytes + 64);
  writer.putString(0, view, 0, 1, 0, view, 0, valueBytes);
  const loader = new EntryLoader(store, 1024);
  assert.equal(loader.take(writer.bytes, writer.view, 0, writer.length) ?? loader.endFrame(), null);
  const disk = new SimulatedDisk();
  const { temporaryName, bytes } = writeSnapshot({
    disk,
    store,
    serverId: new Uint8Array(16),
    sequence: 1,
    table: new Uint8Array(16),
    pause: () => {},
    part: { has: () => true },
  });
  const scan = new Uint8Array(bytes);
  disk.openToRead(temporaryName).read(scan, 0);
  return { put: writer.bytes.slice(0, writer.length), scan };
}

function copyOf(scan: Uint8Array, pieceBytesMax: number): KeyCopy {
  const read = (into: Uint8Array, offset: number) => {
    const bytes = scan.subarray(offset, offset + into.length);
    into.set(bytes);
    return bytes.length;
  };
  const result = { file: { read } as DiskFile, remove: () => {} };
  return new KeyCopy({ slots: null, pieceBytesMax, scan: () => Promise.resolve(result) });
}

async function receive(copy: KeyCopy, decoder: CopyDecoder, messages: CopyMessage[]) {
  while (!copy.isScanSent || copy.backlogBytes > 0) {
    messages.push(...decoder.add(await copy.next()));
  }
}

Deno.test("KeyCopy reads a large value in chunks, and sends a header only after it", async () => {
  const { put, scan } = scanOf(2_500_001);
  const copy = copyOf(scan, 100_000);
  const decoder = new CopyDecoder();
  const messages = decoder.add(await copy.next());
  assert.ok(copy.backlogBytes < put.length / 2);
  copy.addHeader("{}");
  await receive(copy, decoder, messages);
  assert.deepEqual(messages, [
    { type: COPY_EFFECTS, payload: put },
    { type: COPY_HEADER, payload: new TextEncoder().encode("{}") },
  ]);
});

Deno.test("KeyCopy fails for good on any changed or missing byte of a frame", async () => {
  const { scan } = scanOf(10);
  for (let at = FILE_HEADER_BYTES; at < scan.length; at++) {
    for (const damaged of [scan.with(at, scan[at] ^ 0x10), scan.subarray(0, at)]) {
      const copy = copyOf(damaged, 1);
      const messages: CopyMessage[] = [];
      await assert.rejects(receive(copy, new CopyDecoder(), messages), /corrupt/);
      await assert.rejects(copy.next(), /corrupt/);
      assert.equal(messages.length, at < scan.length - FRAME_HEADER_BYTES ? 0 : 1);
    }
  }
});
