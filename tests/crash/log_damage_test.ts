// A small WAL that is corrupted at every byte and truncated at every length: recovery never
// produces a wrong state, and never throws.
import assert from "node:assert/strict";
import { readFrameHeader } from "../../src/wal/files/frame.ts";
import { recover } from "../../src/wal/recovery/recovery.ts";
import { FILE_HEADER_BYTES } from "../../src/wal/files/segment.ts";
import { DirectoryWriter } from "../../src/wal/files/directory_writer.ts";
import { EffectWriter } from "../../src/wal/encoding/effect_writer.ts";
import { ByteDisk } from "../support/faults/byte_disk.ts";
import { LogMaker, put, SERVER_ID, StateModel, writeEffect } from "../support/engine/log_maker.ts";
import { randomFrom } from "../support/store/store_access.ts";
import { SEED } from "../support/seed.ts";

interface FrameAt {
  readonly offset: number;
  readonly end: number;
  /** The number of records in the whole WAL before this frame. */
  readonly before: number;
  readonly syncedSequence: number;
}

/**
 * Writes two segments with various effects. Only some frames are confirmed as synced by a later
 * one.
 */
function makeLog(disk: ByteDisk): LogMaker {
  const log = new LogMaker(disk);
  log.group(put("a", "1"), put("b", "2", 1_790_000_000_000));
  log.group(put("c", new Uint8Array(40).fill(255), 0, 3));
  log.sync();
  log.group({ kind: "expire", database: 0, key: "a", expiresAtMs: 1_790_000_000_001 });
  log.sync();
  log.writer.rotate();
  log.group({ kind: "remove", database: 0, key: "b" });
  log.group(put("d", "x".repeat(100)));
  log.sync();
  log.group({ kind: "databases", table: Uint8Array.from({ length: 16 }, (_, i) => 15 - i) });
  log.sync();
  log.group({ kind: "flush", database: 3 });
  log.write();
  log.group(put("e", "last"));
  log.write();
  return log;
}

function framesOf(bytes: Uint8Array, groupsBefore: number): FrameAt[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength),
    found: FrameAt[] = [];
  let before = groupsBefore;
  for (let offset = FILE_HEADER_BYTES; offset + 48 <= bytes.length;) {
    const header = readFrameHeader(view, offset);
    if (header === null) break;
    const end = offset + 48 + header.payloadBytes;
    found.push({ offset, end, before, syncedSequence: header.syncedSequence });
    before += header.records;
    offset = end;
  }
  return found;
}

interface Outcome {
  readonly state: string | null;
  readonly cutOffset: number | null;
  readonly error: string;
}

function recovered(disk: ByteDisk): Outcome {
  const model = new StateModel(), result = recover(disk, model);
  if ("error" in result) return { state: null, cutOffset: null, error: result.error };
  return { state: model.toString(), cutOffset: result.ok.cut?.offset ?? null, error: "" };
}

/**
 * Checks the result of a flipped byte in the last segment: a truncation before that frame, or a
 * refusal.
 */
function checkLastFile(
  outcome: Outcome,
  at: number,
  frames: FrameAt[],
  states: string[],
): "refused" | "cut" {
  const label = `byte ${at}`;
  if (at < FILE_HEADER_BYTES) {
    assert.match(outcome.error, /is corrupt at offset/, label);
    return "refused";
  }
  const i = frames.findIndex((frame) => at < frame.end);
  const hit = frames[i]!;
  const confirmed = Math.max(0, ...frames.slice(i + 1).map((frame) => frame.syncedSequence));
  if (confirmed >= hit.before + 1) {
    assert.match(outcome.error, new RegExp(`offset ${hit.offset}: .*synced`), label);
    return "refused";
  }
  assert.equal(outcome.error, "", label);
  assert.equal(outcome.cutOffset, hit.offset, label);
  assert.equal(outcome.state, states[hit.before], label);
  return "cut";
}

const FLIPS = [1, 2, 4, 8, 16, 32, 64, 128, 0xff];

for (const isClosed of [false, true]) {
  const how = isClosed ? "closed cleanly" : "left by a crash";

  Deno.test(`recover() rejects or truncates a WAL ${how}, whichever byte is flipped`, () => {
    const disk = new ByteDisk(), log = makeLog(disk);
    if (isClosed) log.writer.close();
    const [first, last] = disk.list().sort();
    assert.deepEqual(disk.list().length, 2);
    assert.equal(recovered(disk).state, log.states.at(-1));
    const frames = framesOf(disk.bytesOf(last), 3);
    assert.equal(frames.at(-1)!.end, disk.bytesOf(last).length);
    const happened = { refused: 0, cut: 0 };
    for (const name of [first, last]) {
      const whole = disk.bytesOf(name);
      for (let at = 0; at < whole.length; at++) {
        for (const flip of FLIPS) {
          const bytes = whole.slice();
          bytes[at] ^= flip;
          const outcome = recovered(disk.with(name, bytes));
          if (name === last) happened[checkLastFile(outcome, at, frames, log.states)]++;
          else assert.match(outcome.error, /is corrupt at offset \d+: .*wal repair/, `byte ${at}`);
        }
      }
    }
    // Both cases occur: frames that later ones confirm as synced, and frames that none does.
    assert.ok(happened.refused > 1000 && happened.cut > 200, JSON.stringify(happened));
  });

  Deno.test(`recover() loads a prefix of a WAL ${how}, wherever it is truncated`, () => {
    const disk = new ByteDisk(), log = makeLog(disk);
    if (isClosed) log.writer.close();
    const [first, last] = disk.list().sort(), whole = disk.bytesOf(last);
    const frames = framesOf(whole, 3);
    for (let length = 0; length <= whole.length; length++) {
      const outcome = recovered(disk.with(last, whole.slice(0, length)));
      if (length < FILE_HEADER_BYTES) {
        assert.match(outcome.error, /corrupt at offset 0: only \d+ bytes long/, `length ${length}`);
        continue;
      }
      const cut = frames.find((frame) => length < frame.end);
      assert.equal(outcome.error, "", `length ${length}`);
      assert.equal(outcome.state, cut ? log.states[cut.before] : log.states.at(-1));
      const isTorn = cut !== undefined && length > cut.offset &&
        whole.subarray(cut.offset, length).some((byte) => byte !== 0);
      assert.equal(outcome.cutOffset, isTorn ? cut.offset : null, `length ${length}`);
    }
    const before = disk.bytesOf(first);
    for (let length = 0; length < before.length; length++) {
      const outcome = recovered(disk.with(first, before.slice(0, length)));
      assert.notEqual(outcome.error, "", `first file, length ${length}`);
    }
    assert.match(recovered(disk.without(first)).error, /a WAL segment is missing/);
  });
}

Deno.test("recover() finds the end of a prefilled segment, and truncates non-zero bytes after it", () => {
  const disk = new ByteDisk(), log = makeLog(disk), last = disk.list().sort().at(-1)!;
  const whole = disk.bytesOf(last), filled = new Uint8Array(whole.length + 4096);
  filled.set(whole);
  const outcome = recovered(disk.with(last, filled));
  assert.deepEqual([outcome.state, outcome.cutOffset], [log.states.at(-1), null]);
  for (let at = whole.length; at < filled.length; at += 509) {
    const bytes = filled.slice();
    bytes[at] = 1;
    const torn = recovered(disk.with(last, bytes));
    assert.deepEqual([torn.state, torn.cutOffset], [log.states.at(-1), whole.length]);
  }
  // A valid frame from the file's earlier use must not count as part of this segment.
  const other = new ByteDisk();
  makeLog(other);
  const old = framesOf(other.bytesOf(last), 3).at(-1)!;
  filled.set(other.bytesOf(last).subarray(old.offset, old.end), whole.length);
  const stale = recovered(disk.with(last, filled));
  assert.deepEqual([stale.state, stale.cutOffset], [log.states.at(-1), whole.length]);
});

Deno.test("recover() rejects a snapshot with any flipped byte, or truncated at any length", () => {
  const disk = new ByteDisk(), writer = new DirectoryWriter({ disk, serverId: SERVER_ID });
  const effects = [put("a", "1"), put("b", new Uint8Array(30).fill(254), 1_790_000_000_000, 2)];
  const model = new StateModel();
  for (const effect of effects) {
    const gathered = new EffectWriter(256);
    writeEffect(gathered, effect);
    writer.snapshotRecord(gathered.bytes.subarray(0, gathered.length));
    model.apply(effect);
  }
  writer.beginLog(9);
  writer.finish();
  const [name] = disk.list(), whole = disk.bytesOf(name);
  assert.equal(recovered(disk).state, model.toString());
  for (let at = 0; at < whole.length; at++) {
    for (const flip of FLIPS) {
      const bytes = whole.slice();
      bytes[at] ^= flip;
      const outcome = recovered(disk.with(name, bytes));
      assert.match(outcome.error, /is corrupt at offset \d+: .*wal repair/, `byte ${at}`);
    }
    const cut = recovered(disk.with(name, whole.slice(0, at)));
    assert.match(cut.error, /is corrupt at offset \d+/, `length ${at}`);
  }
});

Deno.test("recover() loads a prefix or refuses if parts of a WAL are zeroed, moved or random", () => {
  const disk = new ByteDisk(), log = makeLog(disk), random = randomFrom(SEED);
  const last = disk.list().sort().at(-1)!, whole = disk.bytesOf(last);
  const frames = framesOf(whole, 3);
  let refused = 0, cut = 0;
  for (let round = 0; round < 3000; round++) {
    const bytes = whole.slice(), label = `MAYFLY_TEST_SEED=${SEED}, round ${round}`;
    // Simulates pages that reach the disk in any order, at the frames' 8-byte alignment.
    const at = random.below(whole.length / 8) * 8, count = 8 + random.below(12) * 16;
    const from = random.below(whole.length / 8) * 8;
    if (round % 3 === 0) bytes.fill(0, at, at + count);
    else if (round % 3 === 1) bytes.copyWithin(at, from, from + count);
    else bytes.set(random.bytes(Math.min(count, whole.length - at)), at);
    const outcome = recovered(disk.with(last, bytes));
    if (outcome.state === null) {
      refused++;
      assert.match(outcome.error, /is corrupt at offset \d+/, label);
      continue;
    }
    const groups = log.states.indexOf(outcome.state);
    // The second segment's existence confirms the records of the first.
    assert.ok(groups >= 3, `${label}: no state of this log, or too early: ${outcome.state}`);
    if (groups < log.states.length - 1) {
      cut++;
      // In a prefilled file, pages that never reached the disk are zeros. That is a clean end, not
      // a torn write.
      const { offset } = frames.find((frame) => frame.before === groups)!;
      const isEmpty = bytes.subarray(offset).every((byte) => byte === 0);
      assert.equal(outcome.cutOffset, isEmpty ? null : offset, label);
    }
  }
  assert.ok(refused > 50 && cut > 50, `${refused} refused, ${cut} cut`);
});
