// The number by which a stream's tree sorts its rows.
import assert from "node:assert/strict";
import { StreamId } from "../../../src/bytes/stream_id.ts";
import { RowKey } from "../../../src/store/stream/row_key.ts";

const WORDS = [0, 1, 2, 1023, 1024, 1025, 2 ** 31 - 1, 2 ** 31, 2 ** 32 - 1];

Deno.test("RowKey.order never decreases in row order", () => {
  const keys = WORDS.flatMap((space) =>
    WORDS.flatMap((high) =>
      WORDS.map((low) => new RowKey().at(space, new StreamId().set(high, low, 0, 0)))
    )
  );
  for (let i = 1; i < keys.length; i++) {
    assert.ok(keys[i - 1].compareRow(keys[i]) < 0, keys[i].text);
    assert.ok(keys[i - 1].order <= keys[i].order, keys[i].text);
  }
});

Deno.test("RowKey.order distinguishes consecutive milliseconds of pending entries", () => {
  const orderAt = (ms: number) => new RowKey().at(1023, new StreamId().setMs(ms)).order;
  assert.ok(orderAt(1_800_000_000_000) < orderAt(1_800_000_000_001));
});
