// Files whose checksums match but whose contents are invalid. Startup must refuse them, and
// `wal verify` must name the same problem.
import assert from "node:assert/strict";
import { encode } from "@msgpack/msgpack";
import { reportEnd } from "../../../../src/persistence/loading.ts";
import { RENAME } from "../../../../src/wal/effect_kinds.ts";
import { DirectoryWriter } from "../../../../src/wal/files/directory_writer.ts";
import { type FileScan, scanFile } from "../../../../src/wal/files/file_scan.ts";
import {
  FRAME_HEADER_BYTES,
  type FrameHeader,
  readFrameHeader,
  writeFrameHeader,
} from "../../../../src/wal/files/frame.ts";
import {
  decodeFileHeader,
  encodeFileHeader,
  FILE_HEADER_BYTES,
  type FileHeader,
  segmentName,
  snapshotName,
} from "../../../../src/wal/files/segment.ts";
import { EffectWriter } from "../../../../src/wal/encoding/effect_writer.ts";
import { recover } from "../../../../src/wal/recovery/recovery.ts";
import { PARALLEL_LOAD_WORDS, ParallelLoad } from "../../../../src/wal/recovery/parallel_load.ts";
import { SnapshotShare } from "../../../../src/wal/recovery/snapshot_share.ts";
import {
  LogMaker,
  put,
  SERVER_ID,
  StateModel,
  writeEffect,
} from "../../../support/engine/log_maker.ts";
import { ByteDisk } from "../../../support/faults/byte_disk.ts";

const SNAPSHOT: string = snapshotName(5);
const SEGMENT: string = segmentName(5);

type Change = (bytes: Uint8Array) => Uint8Array;

function recordOf(key: string, value = "value"): Uint8Array {
  const writer = new EffectWriter(1024);
  writeEffect(writer, put(key, value));
  return writer.bytes.slice(0, writer.length);
}

/** Returns a directory in which both files have a frame of two records, and an end marker. */
function directoryWith(name: string, change: Change): ByteDisk {
  const disk = new ByteDisk();
  const writer = new DirectoryWriter({ disk, serverId: SERVER_ID });
  for (const key of ["a", "b"]) writer.snapshotRecord(recordOf(key));
  writer.beginLog(5);
  for (const key of ["c", "d"]) writer.record(recordOf(key));
  writer.finish();
  return disk.with(name, change(disk.bytesOf(name)));
}

function fileHeader(fields: Partial<FileHeader>, version = 1): Change {
  return (bytes) => {
    const { ok } = decodeFileHeader(bytes) as { ok: FileHeader };
    bytes.set(encodeFileHeader({ ...ok, ...fields }, version));
    return bytes;
  };
}

/** `payloadBytes` are new bytes by their offset. */
function frame(
  which: "first" | "last",
  fields: Partial<FrameHeader>,
  payloadBytes: Record<number, number> = {},
): Change {
  return (bytes) => {
    const rest = bytes.subarray(which === "first" ? FILE_HEADER_BYTES : -FRAME_HEADER_BYTES);
    const header = readFrameHeader(new DataView(rest.buffer), rest.byteOffset)!;
    const payload = rest.subarray(FRAME_HEADER_BYTES, FRAME_HEADER_BYTES + header.payloadBytes);
    writeFrameHeader(rest, { ...header, ...fields }, [Object.assign(payload, payloadBytes)]);
    return bytes;
  };
}

function scan(disk: ByteDisk, name: string): FileScan {
  return scanFile(disk.openToRead(name), () => {});
}

function refusalOf(disk: ByteDisk): { readonly error: string; readonly isNewer?: true } {
  const result = recover(disk, new StateModel());
  return "error" in result ? result : assert.fail("the directory was loaded");
}

const BOTH: string[] = [SNAPSHOT, SEGMENT];
const CASES: [problem: string, names: string[], change: Change, isNewer?: true][] = [
  ["format version 9, this mayfly reads up to 3", BOTH, fileHeader({}, 9), true],
  ["a frame of unknown kind 9", BOTH, frame("first", { kind: 9 }), true],
  ["effect of unknown kind 99", BOTH, frame("first", {}, { 9: 99 }), true],
  ["a frame of unknown kind 2", [SEGMENT], frame("last", { kind: 2 })],
  ["2 records, but the frame header says 1", BOTH, frame("first", { records: 1 })],
  ["invalid record header", BOTH, frame("first", {}, { 7: 0x55 })],
  ["found sequence 6, expected 5", [SEGMENT], frame("first", { firstSequence: 6 })],
  ["2 records, but its end marker says 3", [SNAPSHOT], frame("last", { firstSequence: 3 })],
  ["a frame is incomplete or corrupt", [SNAPSHOT], frame("first", { segmentId: 1n })],
  ["only 10 bytes long", BOTH, (bytes) => bytes.subarray(0, 10)],
  ["not a mayfly file header", BOTH, (bytes) => bytes.fill(0, 0, 8)],
  ["header checksum mismatch", BOTH, (bytes) => bytes.fill(1, 50, 51)],
];

for (const [problem, names, change, isNewer] of CASES) {
  Deno.test(`recover() and scanFile() report "${problem}"`, () => {
    for (const name of names) {
      const disk = directoryWith(name, change);
      const refusal = refusalOf(disk);
      assert.match(
        refusal.error,
        new RegExp(`${name} ${isNewer ? "was written by" : "is corrupt"}.*: ${problem};`),
      );
      assert.equal(refusal.isNewer, isNewer);
      const found = scan(disk, name);
      assert.deepEqual(
        [found.end, found.problem, found.isNewer],
        ["broken", problem, isNewer ?? false],
      );
    }
  });
}

Deno.test("recover() refuses a file that has another file's name", () => {
  assert.match(
    refusalOf(directoryWith(SNAPSHOT, fileHeader({ isSnapshot: false }))).error,
    /not a snapshot/,
  );
  assert.match(
    refusalOf(directoryWith(SNAPSHOT, fileHeader({ firstSequence: 6 }))).error,
    /does not match its name/,
  );
});

Deno.test("only a segment may lack its end marker", () => {
  const changes: Change[] = [
    (bytes) => bytes,
    (bytes) => bytes.subarray(0, -FRAME_HEADER_BYTES),
    (bytes) => bytes.fill(0, -FRAME_HEADER_BYTES),
  ];
  const endsOf = (name: string): string[] =>
    changes.map((change) => scan(directoryWith(name, change), name).end);
  assert.deepEqual(endsOf(SEGMENT), ["marked", "open", "filled"]);
  assert.deepEqual(endsOf(SNAPSHOT), ["marked", "broken", "broken"]);
});

Deno.test("DirectoryWriter writes any number of records so that all are recovered", () => {
  for (const [count, fileCount] of [[0, 1], [3, 2]]) {
    const disk = new ByteDisk();
    const writer = new DirectoryWriter({ disk, serverId: SERVER_ID, segmentBytesMax: 3e6 });
    writer.beginLog(1);
    assert.throws(() => writer.beginLog(1), /started twice/);
    assert.throws(() => writer.beginSnapshot(), /after its WAL/);
    for (let i = 0; i < count; i++) writer.record(recordOf(`key ${i}`, "v".repeat(1.2e6)));
    assert.equal(writer.finish().files.length, fileCount);
    const model = new StateModel();
    const result = recover(disk, model);
    assert.ok("ok" in result && result.ok.isClosed);
    assert.equal(model.entries.size, count);
  }
});

Deno.test("DirectoryWriter writes segments of version 2, with or without a rename", () => {
  const rename = encode([RENAME, 0, Uint8Array.of(1), 0, Uint8Array.of(2)]);
  const versions = [recordOf("k"), rename].map((record) => {
    const disk = new ByteDisk();
    const writer = new DirectoryWriter({ disk, serverId: SERVER_ID });
    writer.beginLog(1);
    writer.record(record);
    return disk.bytesOf(writer.finish().files[0])[8];
  });
  assert.deepEqual(versions, [2, 2]);
});

Deno.test("a parallel load refuses a corrupt or truncated snapshot", () => {
  const disk = new ByteDisk();
  const writer = new DirectoryWriter({ disk, serverId: SERVER_ID });
  for (const key of "abcd") writer.snapshotRecord(recordOf(key, "v".repeat(1.1e6)));
  writer.beginLog(5);
  writer.finish();
  const changes: Change[] = [
    (bytes) => bytes.fill(0, 1000, 1001),
    (bytes) => bytes.fill(0, -FRAME_HEADER_BYTES),
    (bytes) => bytes.subarray(0, -8),
    frame("last", { segmentId: 1n }),
    frame("last", { firstSequence: 9 }),
  ];
  for (const change of changes) {
    const changed = disk.with(SNAPSHOT, change(disk.bytesOf(SNAPSHOT).slice()));
    const words = new Int32Array(new SharedArrayBuffer(4 * PARALLEL_LOAD_WORDS));
    const helpers = { parallel: new ParallelLoad(words), begin(): void {} };
    const result = recover(changed, { take: () => null }, undefined, helpers);
    assert.match("error" in result ? result.error : "loaded", /is corrupt/);
  }
});

Deno.test("new records are numbered after a snapshot that is ahead of the only segment", () => {
  const disk = new ByteDisk();
  const writer = new DirectoryWriter({ disk, serverId: SERVER_ID });
  writer.beginLog(1);
  writer.record(recordOf("a"));
  writer.finish();
  const snapshot = directoryWith(SNAPSHOT, (bytes) => bytes).bytesOf(SNAPSHOT);
  const result = recover(disk.with(SNAPSHOT, snapshot), new StateModel());
  assert.equal("ok" in result && result.ok.nextSequence, 5);
});

Deno.test("readFrameHeader() refuses impossible lengths and sequence numbers", () => {
  const changes: [at: number, byte: number][] = [[0, 0], [4, 7], [13, 1], [23, 1], [31, 1]];
  for (const [at, byte] of changes) {
    const bytes = directoryWith(SEGMENT, (bytes) => bytes).bytesOf(SEGMENT);
    bytes[FILE_HEADER_BYTES + at] = byte;
    assert.equal(readFrameHeader(new DataView(bytes.buffer), FILE_HEADER_BYTES), null, `${at}`);
  }
});

/** Returns a WAL whose first frame is corrupt, and is followed by what `proceed` writes. */
function withCorruptFrame(proceed: (log: LogMaker) => void): ByteDisk {
  const disk = new ByteDisk();
  const log = new LogMaker(disk);
  log.group(put("a", "1"));
  log.sync();
  proceed(log);
  disk.bytesOf(segmentName(1))[FILE_HEADER_BYTES + FRAME_HEADER_BYTES] ^= 1;
  return disk;
}

Deno.test("a corrupt frame is not truncated if it is known to have been synced", () => {
  assert.match(
    refusalOf(withCorruptFrame(({ writer }) => writer.rotate())).error,
    /later segments follow/,
  );
  assert.match(
    refusalOf(withCorruptFrame(({ writer }) => writer.close())).error,
    /show that 1 was synced/,
  );
});

Deno.test("the log reports a torn write and a missing end marker", () => {
  const reportOf = (disk: ByteDisk): string => {
    const result = recover(disk, new StateModel());
    const lines: string[] = [];
    assert.ok("ok" in result);
    reportEnd(result.ok, (level, text) => lines.push(`${level}: ${text}`));
    return lines.join();
  };
  assert.match(reportOf(withCorruptFrame(() => {})), /^warning: .* was torn at offset/);
  assert.match(
    reportOf(directoryWith(SEGMENT, (bytes) => bytes.subarray(0, -FRAME_HEADER_BYTES))),
    /^info: .* not graceful/,
  );
  assert.equal(reportOf(directoryWith(SEGMENT, (bytes) => bytes)), "");
});

Deno.test("a thread that skips another's frames notices a truncated or foreign one", () => {
  const cases: [Change, records: number][] = [
    [(bytes) => bytes, 2],
    [(bytes) => bytes.subarray(0, -8), -1],
    [frame("first", { segmentId: 1n }), -1],
  ];
  for (const [change, records] of cases) {
    const disk = directoryWith(SNAPSHOT, change);
    const { segmentId } = scan(disk, SNAPSHOT).header!;
    const parallel = new ParallelLoad(
      new Int32Array(new SharedArrayBuffer(4 * PARALLEL_LOAD_WORDS)),
    );
    const share = new SnapshotShare(
      disk.openToRead(SNAPSHOT),
      segmentId,
      new StateModel(),
      parallel,
    );
    parallel.claimTurn();
    assert.deepEqual(
      [share.step(), parallel.hasError, share.declaredRecords()],
      [false, records < 0, records],
    );
  }
});

Deno.test("a WAL that DirectoryWriter starts at a later sequence can be loaded", () => {
  const disk = new ByteDisk();
  const writer = new DirectoryWriter({ disk, serverId: SERVER_ID });
  writer.beginLog(5);
  writer.record(recordOf("a"));
  writer.finish();
  const result = recover(disk, new StateModel());
  assert.equal("ok" in result && result.ok.nextSequence, 6);
});
