// The effects that remain when the WAL record of a long script or transaction is compacted.
import assert from "node:assert/strict";
import { RecordBuffer } from "../../../src/persistence/record_buffer.ts";
import { RecordCompaction } from "../../../src/persistence/record_compaction.ts";
import { PUT, REMOVE, RENAME } from "../../../src/wal/effect_kinds.ts";
import { EffectReader } from "../../../src/wal/encoding/effect_reader.ts";
import { type Effect, field, put, writeEffect } from "../../support/engine/log_maker.ts";
import { openStore } from "../../support/store/store_access.ts";

const access = openStore({ shardCount: 1 });

/** Compacts a record whose keys have all been deleted, and returns the kinds of its effects. */
function compacted(write: (buffer: RecordBuffer) => void): number[] {
  const buffer = new RecordBuffer();
  write(buffer);
  const compaction = new RecordCompaction(
    access.store,
    buffer,
    (_shard, _ref, key) => buffer.remove(key),
  );
  access.store.changeAtomically(() => compaction.run());
  const reader = new EffectReader(buffer.bytes);
  const kinds: number[] = [];
  for (let at = 0; at < buffer.length; kinds.push(reader.kind)) {
    at = reader.next(at, buffer.length);
    assert.ok(at > 0, reader.error);
  }
  return kinds;
}

Deno.test("compaction keeps the effects on the source of a rename", () => {
  const kinds = compacted((buffer) => {
    for (const key of ["from", "other", "from", "other"]) writeEffect(buffer, put(key, "value"));
    buffer.rename(access.key("from"), access.key("to"));
  });
  assert.deepEqual(kinds, [PUT, PUT, RENAME, REMOVE]);
});

Deno.test("compaction finds the effects after one with any number of fields", () => {
  for (const count of [1, 100, 22_000]) {
    const fields = Array(count).fill(field("f", ""));
    const effects: Effect[] = [
      put("k", "1"),
      { kind: "setFields", database: 0, key: "h", fields },
      put("k", "2"),
      put("h", "3"),
      put("kept", "4"),
    ];
    const kinds = compacted((buffer) => effects.forEach((effect) => writeEffect(buffer, effect)));
    assert.deepEqual(kinds, [PUT, REMOVE, REMOVE], `${count}`);
  }
});
