// List payloads: every encoding that servers write is read, and malformed ones are rejected.
import assert from "node:assert/strict";
import { collectionOf } from "../../../src/rdb/collection.ts";
import { RestoredElements } from "../../../src/rdb/list.ts";
import { RDB_VERSION, readPayload, WRONG_FORMAT } from "../../../src/rdb/payload.ts";
import { crc64 } from "../../support/data/checksum.ts";

const bytesOf = (text: string) => Uint8Array.from(text, (char) => char.charCodeAt(0));
const decoder = new TextDecoder();

function read(payload: Uint8Array): unknown {
  const value = readPayload(payload, 100_000);
  return value instanceof RestoredElements
    ? Array.from([...collectionOf(value)!.pages()][0], ({ strings }) => decoder.decode(strings[0]))
    : value;
}

/** Returns a payload with this body and a valid checksum. */
function payload(...body: readonly number[]): Uint8Array {
  const bytes = Uint8Array.from([...body, RDB_VERSION, 0, ...new Array(8).fill(0)]);
  const end = bytes.length - 8;
  new DataView(bytes.buffer).setBigUint64(end, crc64(bytes, 0, end), true);
  return bytes;
}

function listpack(...entries: readonly (readonly number[])[]): number[] {
  const body = entries.flatMap((entry) => [...entry, entry.length]), size = body.length + 7;
  return [size, size, 0, 0, 0, entries.length, 0, ...body, 0xff];
}
function ziplist(...texts: readonly string[]): number[] {
  const body = texts.flatMap((text, i) => [
    i === 0 ? 0 : texts[i - 1].length + 2,
    text.length,
    ...bytesOf(text),
  ]);
  const size = body.length + 11;
  return [size, size, 0, 0, 0, 10, 0, 0, 0, texts.length, 0, ...body, 0xff];
}
const A = [0x81, 97], B = [0x81, 98];

Deno.test("readPayload() reads lists in every encoding", () => {
  assert.deepEqual(read(payload(1, 3, 1, 97, 0, 0xc0, 7)), ["a", "", "7"]);
  assert.deepEqual(read(payload(10, ...ziplist("a", "bc"))), ["a", "bc"]);
  assert.deepEqual(read(payload(14, 2, ...ziplist("a"), ...ziplist("b", "c"))), ["a", "b", "c"]);
  const nodes = payload(18, 3, 2, ...listpack(A, [7]), 1, 2, 120, 121, 2, ...listpack(B));
  assert.deepEqual(read(nodes), ["a", "7", "xy", "b"]);
});

Deno.test("readPayload() reads what redis-server 7.0 has written", () => {
  const written =
    "EgICExMAAAAEAIFhAoJiYgMMAd/5Av8CwxdAVw9XAAAAAwCAAfLgkwQE4EZ44DwAAUj/CgDvBGon4pEs6w==";
  const expected = ["a", "bb", "12", "-7", "", "300000", "x".repeat(70)];
  assert.deepEqual(read(Uint8Array.fromBase64(written)), expected);
});

Deno.test("readPayload() rejects malformed lists", () => {
  const wrong = [
    [1],
    [1, 0],
    [1, 2, 1, 97],
    [1, 1, 1, 97, 0],
    [10, 3, 1, 2, 3],
    [14, 2, ...ziplist("a")],
    [18, 1, 3, 1, 97],
    [18, 1, 2, 1, 97],
    [18, 1, 2, ...listpack()],
    [18, 2, 2, ...listpack(A)],
  ];
  for (const body of wrong) assert.equal(read(payload(...body)), WRONG_FORMAT, String(body));
});
