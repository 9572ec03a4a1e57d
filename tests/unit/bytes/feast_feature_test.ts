// The reader of Feast's values, against a general protobuf decoder that computes with BigInt.
import { Buffer } from "node:buffer";
import assert from "node:assert/strict";
import { readFeastFeature } from "../../../src/bytes/feast_feature.ts";
import fc from "../../support/seeded_fast_check.ts";

const INT64_MIN = -(2n ** 63n);

function read(bytes: readonly number[]): number | null {
  const into = new Float64Array(1);
  const { buffer } = Uint8Array.of(1, ...bytes, 1);
  return readFeastFeature(new DataView(buffer), 1, 1 + bytes.length, into, 0) ? into[0] : null;
}

function varint(value: bigint): number[] {
  const rest = BigInt.asUintN(64, value);
  return rest < 128n ? [Number(rest)] : [Number(rest % 128n) + 128, ...varint(rest / 128n)];
}

/** Removes an int64 from the front of `bytes`. Returns null if it is malformed. */
function takeVarint(bytes: number[]): bigint | null {
  const length = bytes.findIndex((byte) => byte < 128) + 1;
  const value = bytes.splice(0, length).reduceRight(
    (sum, byte) => sum * 128n + BigInt(byte % 128),
    0n,
  );
  return length === 0 || length > 10 || value >= 2n ** 64n ? null : BigInt.asIntN(64, value);
}

/** Returns a message's fields, named like `5:1` by number and wire type, or null if it is malformed. */
function decode(message: readonly number[]): [string, bigint | number][] | null {
  const bytes = [...message];
  const fields: [string, bigint | number][] = [];
  while (bytes.length > 0) {
    const before = bytes.length;
    const tag = takeVarint(bytes);
    if (tag === null || before - bytes.length !== varint(tag).length) return null;
    const size = { 0: 0, 1: 8, 5: 4 }[Number(tag & 7n)];
    if (size === undefined || bytes.length < size) return null;
    const fixed = Buffer.from(bytes.splice(0, size));
    const value = size === 0
      ? takeVarint(bytes)
      : size === 4
      ? fixed.readFloatLE()
      : fixed.readDoubleLE();
    if (value === null) return null;
    fields.push([`${tag >> 3n}:${tag & 7n}`, value]);
  }
  return fields;
}

function expected(message: readonly number[]): number | null {
  const fields = decode(message) ?? [];
  const [first, second] = fields.map(([, value]) => value);
  const withNanoseconds = (seconds: number, count: bigint | number): number | null =>
    count >= 0 && count < 1e9 ? seconds + Number(count) / 1e9 : null;
  switch (fields.map(([name]) => name).join(" ")) {
    case "1:0":
    case "4:0":
    case "5:1":
    case "6:5":
      return Number(first);
    case "3:0":
      return Number(BigInt.asIntN(32, BigInt(first)));
    case "7:0":
      return Number(first !== 0n);
    case "8:0":
      return first === INT64_MIN ? NaN : Number(first);
    case "19:0":
      return NaN;
    case "2:0":
      return withNanoseconds(0, first);
    case "1:0 2:0":
      return withNanoseconds(Number(first), second);
    default:
      return null;
  }
}

Deno.test("readFeastFeature() reads each type of number, and no other", () => {
  const cases: Readonly<Record<string, number | null>> = {
    "18fbffffffffffffffff01": -5,
    "208080808080808010": 2 ** 53,
    "29000000000000f83f": 1.5,
    "35000020c0": -2.5,
    "3801": 1,
    "3800": 0,
    "4080e2cfaa06": 1_700_000_000,
    "4080808080808080808001": NaN,
    "980100": NaN,
    "0880e2cfaa06": 1_700_000_000,
    "0880e2cfaa061080cab5ee01": 1_700_000_000.5,
    // A string, bytes, a list of floats, and a number with a further byte.
    "120131": null,
    "0a0131": null,
    "8201060a040000803f": null,
    "200100": null,
  };
  for (const [hex, value] of Object.entries(cases)) {
    assert.equal(read([...Buffer.from(hex, "hex")]), value, hex);
  }
});

Deno.test("readFeastFeature() agrees on valid, damaged and random messages", () => {
  const integer = fc.tuple(fc.bigInt({ min: INT64_MIN, max: -INT64_MIN - 1n }), fc.nat(63))
    .map(([value, shift]) => varint(value >> BigInt(shift)));
  const bytes = (minLength: number, maxLength: number): fc.Arbitrary<number[]> =>
    fc.array(fc.nat(255), { minLength, maxLength });
  const field = fc.oneof(
    {
      weight: 4,
      arbitrary: fc.tuple(fc.constantFrom(8, 16, 24, 32, 56, 64, 72, [0x98, 1]), integer),
    },
    fc.tuple(fc.constant(0x29), bytes(8, 8)),
    fc.tuple(fc.constant(0x35), bytes(4, 4)),
    fc.tuple(fc.constant(8), integer, fc.constant(16), integer),
  ).map((parts) => parts.flat());
  const damaged = fc.tuple(field, fc.nat(12), fc.nat(2), bytes(0, 2))
    .map(([message, at, count, inserted]) => message.toSpliced(at, count, ...inserted));
  const messages = fc.oneof(field, damaged, bytes(1, 12)).filter(({ length }) => length > 0);
  fc.assert(
    fc.property(messages, (message) => assert.equal(read(message), expected(message))),
    { numRuns: 40_000 },
  );
});
