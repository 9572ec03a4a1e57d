// Applying the replication log on a replica: WAL records are atomic, and unknown effects are
// rejected.
import assert from "node:assert/strict";
import { Applier } from "../../../../src/cluster/replication/applier.ts";
import { type Batch, BATCH_PART, NO_RECORD } from "../../../../src/cluster/replication/batch.ts";
import { ReplicaLoader } from "../../../../src/persistence/replica_loader.ts";
import { EffectWriter } from "../../../../src/wal/encoding/effect_writer.ts";
import { FRAME_RECORDS } from "../../../../src/wal/files/frame.ts";
import {
  RECORD_HEADER_BYTES,
  recordFirstWord,
  recordSecondWord,
} from "../../../../src/wal/record.ts";
import { type Effect, put, writeEffect } from "../../../support/engine/log_maker.ts";
import { StoreAccess } from "../../../support/store/store_access.ts";
import { createStoreMemory, Store } from "../../../../src/store/store.ts";

const NO_KIND = 111;

function groupOf(...effects: readonly Effect[]): Uint8Array {
  const writer = new EffectWriter(1024);
  for (const effect of effects) writeEffect(writer, effect);
  const { length } = writer, bytes = new Uint8Array((RECORD_HEADER_BYTES + length + 7) & ~7);
  const view = new DataView(bytes.buffer);
  view.setInt32(0, recordFirstWord(length, false), true);
  view.setInt32(4, recordSecondWord(length), true);
  bytes.set(writer.bytes.subarray(0, length), RECORD_HEADER_BYTES);
  return bytes;
}

function batchOf(bytes: Uint8Array, kind: number = FRAME_RECORDS, groups = 1): Batch {
  const { epoch, number } = NO_RECORD, times = { oldestMs: 0, clockMs: 0 };
  const place = { bytes, start: 0, end: bytes.length };
  return { kind, group: 1, epoch, number, groups, claim: null, ...times, ...place };
}

function createNode() {
  const access = new StoreAccess(
    createStoreMemory({ maxmemoryBytes: 2 ** 24, maxValueBytes: 2 ** 20 }),
  );
  const store = new Store(access.memory), loader = new ReplicaLoader(store, 1024);
  const applier = new Applier(store, loader, { run: (apply) => apply() }), warnings: string[] = [];
  loader.longNames.onWarning = (text) => warnings.push(text);
  const get = (key: string) => {
    const value = access.get(key);
    return value === null ? null : new TextDecoder().decode(value);
  };
  return { applier, get, warnings };
}

Deno.test("a replica reports an unknown effect and applies nothing from its WAL record", () => {
  const { applier, get } = createNode();
  assert.equal(applier.apply(batchOf(groupOf(put("before", "1")))), null);
  const newer = groupOf(put("new", "1"));
  // The first byte of an effect tells of its parts, the second what it is.
  newer[RECORD_HEADER_BYTES + 1] = NO_KIND;
  const bytes = new Uint8Array([...groupOf(put("beside", "1")), ...newer]);
  assert.equal(
    applier.apply(batchOf(bytes, FRAME_RECORDS, 2)),
    `effect of unknown kind ${NO_KIND}`,
  );
  assert.equal(get("before"), "1");
  assert.equal(get("new"), null);
});

Deno.test("a WAL record that arrives in parts is applied with its last part, or not at all", () => {
  const { applier, get } = createNode(), bytes = groupOf(put("a", "1"), put("b", "2"));
  assert.equal(applier.apply(batchOf(bytes.slice(0, 9), BATCH_PART, 0)), null);
  assert.equal(get("a"), null);
  assert.equal(applier.apply(batchOf(bytes.slice(9), BATCH_PART, 1)), null);
  assert.deepEqual([get("a"), get("b")], ["1", "2"]);
  assert.equal(applier.apply(batchOf(groupOf(put("c", "3")).slice(0, 9), BATCH_PART, 0)), null);
  // Another leads before the rest has come.
  const next = { ...batchOf(groupOf(put("d", "4"))), epoch: { number: 1, id: 1n } };
  assert.equal(applier.apply(next), null);
  assert.deepEqual([get("c"), get("d")], [null, "4"]);
});

Deno.test("a new primary's parts do not continue the previous primary's incomplete record", () => {
  const lost = groupOf(put("lost", "1".repeat(100))), kept = groupOf(put("kept", "2"));
  for (const epoch of [{ ...NO_RECORD.epoch, number: 1 }, { ...NO_RECORD.epoch, id: 1n }]) {
    const { applier, get } = createNode();
    assert.equal(applier.apply(batchOf(lost.slice(0, 40), BATCH_PART, 0)), null);
    assert.equal(applier.apply({ ...batchOf(kept.slice(0, 9), BATCH_PART, 0), epoch }), null);
    assert.equal(applier.apply({ ...batchOf(kept.slice(9), BATCH_PART, 1), epoch }), null);
    assert.deepEqual([get("lost"), get("kept")], [null, "2"]);
  }
});

Deno.test("parts that do not match the length in their record's header are rejected", () => {
  const bytes = groupOf(put("a", "1".repeat(100)));
  for (const last of [bytes.slice(16, 40), new Uint8Array([...bytes.slice(16), ...bytes])]) {
    const { applier, get } = createNode();
    assert.equal(applier.apply(batchOf(bytes.slice(0, 16), BATCH_PART, 0)), null);
    assert.match(applier.apply(batchOf(last, BATCH_PART, 1))!, /invalid WAL record/);
    assert.equal(get("a"), null);
  }
});

Deno.test("a replica applies keys that exceed a limit, with one warning for each", () => {
  const { applier, get, warnings } = createNode();
  const lowered = "l".repeat(2000), long = "k".repeat(40_000);
  const group = groupOf(put(lowered, "1"), put(long, "2"), put(long, "3"), put("other", "4"));
  assert.equal(applier.apply(batchOf(group)), null);
  assert.equal(warnings.length, 2);
  assert.match(warnings[0], /exceeds --max-key-bytes 1024/);
  const [, renamed] = /renamed to "([^"]+)"/.exec(warnings[1])!;
  assert.deepEqual([get(lowered), get(renamed), get("other")], ["1", "3", "4"]);
});
