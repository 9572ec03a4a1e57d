// suite: long
// WAL records whose lengths do not fit a signed 32-bit integer.
import assert from "node:assert/strict";
import { visitRecords } from "../../../src/cluster/migration/copy_format.ts";
import { runNow } from "../../../src/runtime/pacing.ts";
import { PUT, REMOVE, VALUE_LIST } from "../../../src/wal/effect_kinds.ts";
import { EffectReader } from "../../../src/wal/encoding/effect_reader.ts";
import { DirectoryWriter } from "../../../src/wal/files/directory_writer.ts";
import { scanFile } from "../../../src/wal/files/file_scan.ts";
import { FRAME_HEADER_BYTES, readFrameHeader } from "../../../src/wal/files/frame.ts";
import type { RecordTarget } from "../../../src/wal/files/frame_records.ts";
import { FILE_HEADER_BYTES } from "../../../src/wal/files/segment.ts";
import { ARRAY_0, BIN_32, BIN_8, NIL, RECORD_HEADER_BYTES } from "../../../src/wal/record.ts";
import { recover } from "../../../src/wal/recovery/recovery.ts";
import { SERVER_ID } from "../../support/engine/log_maker.ts";
import { ByteDisk } from "../../support/faults/byte_disk.ts";
import { forbidLongLengths } from "../../support/faults/long_lengths.ts";
import {
  joinSparse,
  lengthOf,
  type SparsePiece,
  sparseRecord,
  SparseSegment,
} from "../../support/faults/sparse_segment.ts";

const ELEMENT_BYTES = 2 ** 29 - 1;
const REMOVAL = Uint8Array.of(ARRAY_0 | 3, REMOVE, 0, BIN_8, 0);

forbidLongLengths();

function binHeader(count: number): Uint8Array {
  return Uint8Array.of(BIN_32, count >>> 24, count >>> 16, count >>> 8, count);
}

/** Returns a put of a list whose elements are zeros. */
function listPut(count: number, elementBytes: number = ELEMENT_BYTES): SparsePiece[] {
  const element = [Uint8Array.of(NIL), binHeader(elementBytes), elementBytes];
  const elements = Array.from({ length: count }, () => element).flat();
  const header = Uint8Array.of(ARRAY_0 | 6, PUT, 0, BIN_8, 0, VALUE_LIST, 0);
  return [header, binHeader(lengthOf(elements)), ...elements];
}

function describe(reader: EffectReader): string {
  return reader.kind === PUT ? `put ${reader.elementCount}` : "remove";
}

/** Returns the effects that startup replays, each after its sequence number. */
function replayed(disk: ByteDisk): string[] {
  const effects: string[] = [];
  const target: RecordTarget = {
    take(bytes, _view, start, end, sequence): string | null {
      const reader = new EffectReader(bytes);
      for (let at = start; at < end;) {
        at = reader.next(at, end);
        if (at < 0) return reader.error;
        effects.push(`${sequence} ${describe(reader)}`);
      }
      return null;
    },
  };
  const result = recover(disk, target);
  assert.ok("ok" in result, JSON.stringify(result));
  return effects;
}

function assertIntact(disk: SparseSegment, records: number, effects: number): void {
  const scan = scanFile(disk.openToRead(disk.name), () => {});
  assert.deepEqual([scan.end, scan.records, scan.effects], ["open", records, effects]);
}

Deno.test("recover() and scanFile() read a record above 2 GiB", () => {
  const disk = new SparseSegment([[REMOVAL], [...listPut(4), REMOVAL], [REMOVAL]]);
  assert.deepEqual(replayed(disk), ["1 remove", "2 put 4", "2 remove", "3 remove"]);
  assertIntact(disk, 3, 4);
});

Deno.test("recover() and scanFile() read a record above 4 GiB, whose lengths have wrapped", () => {
  // With its 6 bytes of headers, the first element ends at the wrapped length of the list.
  const long = [...listPut(1, 5), ...listPut(9, 2 ** 29 - 6), REMOVAL];
  const disk = new SparseSegment([[REMOVAL], long]);
  assert.deepEqual(replayed(disk), ["1 remove", "2 put 1", "2 put 9", "2 remove"]);
  assertIntact(disk, 2, 4);
  disk.bytesOf(disk.name)[2 ** 32]++;
  assert.equal(scanFile(disk.openToRead(disk.name), () => {}).end, "broken");
});

Deno.test("visitRecords() continues after a record above 2 GiB", () => {
  const bytes = joinSparse([...sparseRecord(listPut(4)), ...sparseRecord([REMOVAL])]);
  const effects: number[][] = [];
  runNow(
    visitRecords(bytes, 0, bytes.byteLength, ({ kind }, start, end) => {
      effects.push([kind, end - start]);
    }),
  );
  assert.deepEqual(effects, [[PUT, lengthOf(listPut(4))], [REMOVE, REMOVAL.length]]);
});

Deno.test("DirectoryWriter writes a record above 2 GiB", () => {
  const disk = new ByteDisk();
  const create = disk.create.bind(disk);
  // Keep only the headers.
  disk.create = (name) => {
    const file = create(name);
    const write = file.write.bind(file);
    file.write = (bytes, at) => at > FILE_HEADER_BYTES || write(bytes, at);
    return file;
  };
  const writer = new DirectoryWriter({ disk, serverId: SERVER_ID });
  writer.beginLog(1);
  writer.record(new Uint8Array(2 ** 31 + 1));
  const headers = disk.bytesOf(writer.finish().files[0]);
  assert.equal(headers.length, FILE_HEADER_BYTES + FRAME_HEADER_BYTES);
  const frame = readFrameHeader(new DataView(headers.buffer), FILE_HEADER_BYTES);
  assert.equal(frame?.payloadBytes, RECORD_HEADER_BYTES + 2 ** 31 + 8);
});
