// Sorted set payloads: every encoding that servers write is read, they round-trip, and malformed
// ones are rejected.
import assert from "node:assert/strict";
import fc from "../../support/seeded_fast_check.ts";
import { RDB_VERSION, readPayload, withFooter, WRONG_FORMAT } from "../../../src/rdb/payload.ts";
import { beginSortedSet, RestoredScores, writeScored } from "../../../src/rdb/sorted_set.ts";
import { RdbWriter } from "../../../src/rdb/writer.ts";
import { crc64 } from "../../support/data/checksum.ts";

const UNPACKED_BYTES_MAX = 100_000;
type Scored = [member: string, score: number];

const bytesOf = (text: string) => Uint8Array.from(text, (char) => char.charCodeAt(0));
const textOf = (bytes: Uint8Array) => String.fromCharCode(...bytes);

function read(payload: Uint8Array): Scored[] | unknown {
  const value = readPayload(payload, UNPACKED_BYTES_MAX), found: Scored[] = [];
  if (!(value instanceof RestoredScores)) return value;
  for (value.rewind(); value.next();) {
    const { bytes, start, end } = value.member;
    found.push([textOf(bytes.subarray(start, end)), value.score]);
  }
  assert.equal(found.length, value.count);
  return found;
}

/** Returns a payload with this body and a valid checksum. */
function payload(...body: readonly number[]): Uint8Array {
  const bytes = Uint8Array.from([...body, RDB_VERSION, 0, ...new Array(8).fill(0)]);
  new DataView(bytes.buffer).setBigUint64(
    bytes.length - 8,
    crc64(bytes, 0, bytes.length - 8),
    true,
  );
  return bytes;
}

const float = (value: number) => [...new Uint8Array(new Float64Array([value]).buffer)];
function listpack(...entries: readonly (readonly number[])[]): number[] {
  const body = entries.flatMap((entry) => [...entry, entry.length]), size = body.length + 7;
  return [size, size, 0, 0, 0, entries.length, 0, ...body, 0xff];
}
const A = [0x81, 97], B = [0x81, 98], HALF = [0x83, 48, 46, 53];

Deno.test("readPayload() returns the members and scores that were written", () => {
  const members = fc.array(
    fc.tuple(fc.uint8Array({ maxLength: 80 }).map(textOf), fc.double({ noNaN: true })),
    { minLength: 1, maxLength: 50 },
  );
  fc.assert(fc.property(members, (all) => {
    const writer = new RdbWriter();
    beginSortedSet(writer, all.length);
    for (const [member, score] of all) {
      writeScored(writer, bytesOf(member), 0, member.length, score);
    }
    assert.deepEqual(read(withFooter(writer, RDB_VERSION)), all);
  }));
});

Deno.test("readPayload() reads scores as text, and listpacks with numbers and text", () => {
  const texts = payload(3, 3, 1, 97, 4, ...bytesOf("1.25"), 1, 98, 254, 1, 99, 255);
  assert.deepEqual(read(texts), [["a", 1.25], ["b", Infinity], ["c", -Infinity]]);
  assert.deepEqual(read(payload(17, ...listpack(A, [7], B, HALF))), [["a", 7], ["b", 0.5]]);
});

Deno.test("readPayload() rejects malformed sorted sets", () => {
  const wrong = [
    [5],
    [5, 0],
    [5, 2, 1, 97, ...float(1)],
    [5, 1, 1, 97, 0, 0],
    [5, 1, 1, 97, ...float(NaN)],
    [5, 1, 1, 97, ...float(1), 0],
    [3, 1, 1, 97, 253],
    [3, 1, 1, 97, 1, 120],
    [17, ...listpack(A, [1], B)],
    [17, ...listpack(A, B)],
    [17, ...listpack()],
  ];
  for (const body of wrong) assert.equal(read(payload(...body)), WRONG_FORMAT, String(body));
});
