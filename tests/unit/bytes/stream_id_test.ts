// Stream IDs: their text, their order, and carries between their words.
import assert from "node:assert/strict";
import {
  ANY_SEQ,
  ID_BYTES_MAX,
  readStreamId,
  StreamId,
  WITHOUT_SEQ,
  writeStreamId,
} from "../../../src/bytes/stream_id.ts";

const MAX = "18446744073709551615";

function read(text: string): [number, string] {
  const id = new StreamId(), bytes = new TextEncoder().encode(`x${text}y`);
  return [readStreamId(id, bytes, 1, bytes.length - 1), id.text];
}

Deno.test("readStreamId() accepts exactly the IDs that Redis accepts", () => {
  assert.deepEqual(read("1526919030474-55"), [-1, "1526919030474-55"]);
  assert.deepEqual(read(`${MAX}-${MAX}`), [-1, `${MAX}-${MAX}`]);
  assert.deepEqual(read("9007199254740993-0"), [-1, "9007199254740993-0"]);
  assert.deepEqual(read("007-+5"), [-1, "7-5"]);
  assert.deepEqual(read(" 7-\t5"), [-1, "7-5"]);
  assert.deepEqual(read("12"), [WITHOUT_SEQ, "12-0"]);
  assert.deepEqual(read("12-*"), [ANY_SEQ, "12-0"]);
  for (
    const text of [
      "",
      " ",
      "-",
      "1-",
      "1 ",
      "-1",
      "a-1",
      "1-a",
      "1-1-1",
      "1.5",
      "18446744073709551616",
    ]
  ) {
    assert.equal(read(text)[0], 0, text);
  }
});

Deno.test("writeStreamId() writes the same as the text property", () => {
  const into = new Uint8Array(60), id = new StreamId();
  const parts = [0, 1, 9, 10, 99_999_999, 100_000_000, 2 ** 32 - 1, 1_700_000_000_001, 2 ** 53 - 1];
  for (const ms of parts) {
    for (const seq of [0, 5, 12_345_678_901, 2 ** 32]) {
      id.setMs(seq);
      id.set(Math.floor(ms / 2 ** 32), ms % 2 ** 32, id.msHigh, id.msLow);
      const end = writeStreamId(id, into, 3);
      assert.equal(new TextDecoder().decode(into.subarray(3, end)), id.text);
    }
  }
  assert.equal(writeStreamId(id.setMax(), into, 0), ID_BYTES_MAX);
});

Deno.test("increment() and decrement() carry across every word, and stop at the limits", () => {
  for (
    const [text, next] of [
      ["1-4294967295", "1-4294967296"],
      [`4294967295-${MAX}`, "4294967296-0"],
      [`9007199254740992-${MAX}`, "9007199254740993-0"],
    ]
  ) {
    const bytes = new TextEncoder().encode(text), id = new StreamId();
    readStreamId(id, bytes, 0, bytes.length);
    assert.ok(id.increment());
    assert.equal(id.text, next);
    assert.ok(id.decrement());
    assert.equal(id.text, text);
  }
  assert.equal(new StreamId().setMax().increment(), false);
  assert.equal(new StreamId().decrement(), false);
  assert.equal(new StreamId().setMax().text, `${MAX}-${MAX}`);
});
