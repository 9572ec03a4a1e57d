// DUMP and RESTORE payloads: round trips, Redis's other hash encodings, and invalid input.
import assert from "node:assert/strict";
import fc from "../../support/seeded_fast_check.ts";
import type { ByteRange } from "../../../src/rdb/byte_range.ts";
import type { FieldCursor } from "../../../src/rdb/hash.ts";
import { JsonText, UnknownType } from "../../../src/rdb/module.ts";
import { SetMembers } from "../../../src/rdb/set.ts";
import { RestoredStream } from "../../../src/rdb/stream.ts";
import { RestoredElements } from "../../../src/rdb/list.ts";
import { RestoredScores } from "../../../src/rdb/sorted_set.ts";
import {
  hashPayload,
  readPayload as readBounded,
  setPayload,
  stringPayload,
  TOO_LONG,
  WRONG_FORMAT,
  WRONG_PAYLOAD,
} from "../../../src/rdb/payload.ts";
import { crc64 } from "../../support/data/checksum.ts";

const FOOTER_BYTES = 10;
const UNPACKED_BYTES_MAX = 100_000;

/** Reads a payload, and converts a hash, set or sorted set to an array. */
function readPayload(payload: Uint8Array) {
  const read = readBounded(payload, UNPACKED_BYTES_MAX);
  const isValue = typeof read === "string" || read instanceof Uint8Array;
  if (isValue || read instanceof UnknownType || read instanceof RestoredElements) return read;
  if (read instanceof RestoredStream || read instanceof JsonText) return read;
  if (read instanceof SetMembers) {
    const members: Uint8Array[] = [];
    for (read.rewind(); read.next();) members.push(copyOf(read));
    assert.equal(members.length, read.count);
    return members;
  }
  if (read instanceof RestoredScores) {
    const scores: [Uint8Array, number][] = [];
    for (read.rewind(); read.next();) scores.push([copyOf(read.member), read.score]);
    assert.equal(scores.length, read.count);
    return scores;
  }
  if (read instanceof Error) throw read;
  const fields: HashField[] = [];
  for (read.rewind(); read.next();) {
    const { name, value, expiresAtMs } = read;
    fields.push({ name: copyOf(name), value: copyOf(value), expiresAtMs });
  }
  assert.equal(fields.length, read.length);
  return fields;
}

const copyOf = ({ bytes, start, end }: Pick<ByteRange, "bytes" | "start" | "end">) =>
  bytes.slice(start, end);

const bytes = (text: string) => Uint8Array.from(text, (char) => char.charCodeAt(0));
interface HashField {
  readonly name: Uint8Array;
  readonly value: Uint8Array;
  readonly expiresAtMs: number;
}

const field = (name: string, value: string, expiresAtMs = 0): HashField => ({
  name: bytes(name),
  value: bytes(value),
  expiresAtMs,
});

const LONG_BYTES = 2000;

/** Returns a cursor over the fields, like that of a stored hash. */
function cursor(fields: readonly HashField[]): FieldCursor {
  let at = -1;
  const isLasting = fields.every(({ expiresAtMs }) => expiresAtMs === 0);
  return {
    persistentCount: isLasting ? fields.length : -1,
    rewind: () => void (at = -1),
    next: () => ++at < fields.length,
    get bytes() {
      return Uint8Array.of(...fields[at].name, ...fields[at].value);
    },
    get nameMemory() {
      return fields[at].name;
    },
    nameStart: 0,
    outsideName: null,
    get nameBytes() {
      return fields[at].name.length;
    },
    get valueStart() {
      return fields[at].name.length;
    },
    get valueBytes() {
      return fields[at].value.length;
    },
    get outsideValue() {
      const { value } = fields[at], isLong = value.length > LONG_BYTES;
      // Long values are stored in pieces.
      const piece = (from: number, bytesMax: number) =>
        value.subarray(from, from + Math.min(bytesMax, 1000));
      return isLong ? { lengthBytes: value.length, piece } : null;
    },
    get fieldExpiresAtMs() {
      return fields[at].expiresAtMs;
    },
  };
}

const payloadOf = (fields: readonly HashField[]) => hashPayload(cursor(fields))!;

/** Encodes a time as 8 bytes. */
const moment = (ms: number) => [...new Uint8Array(BigInt64Array.of(BigInt(ms)).buffer)];

/** Appends a version and a valid checksum to the body. */
function sealed(body: readonly number[], version = 10): Uint8Array {
  const payload = new Uint8Array(body.length + FOOTER_BYTES);
  payload.set(body);
  const view = new DataView(payload.buffer);
  view.setUint16(body.length, version, true);
  view.setBigUint64(body.length + 2, crc64(payload, 0, body.length + 2), true);
  return payload;
}

/** Encodes a string of fewer than 64 bytes. */
const text = (word: string) => [word.length, ...bytes(word)];

Deno.test("readPayload() reverses stringPayload()", () => {
  fc.assert(fc.property(
    fc.oneof(
      fc.uint8Array({ maxLength: 100 }),
      fc.integer().map((number) => bytes(String(number))),
      fc.nat(20_000).map((length) => new Uint8Array(length)),
    ),
    (value) => assert.deepEqual(readPayload(stringPayload(value)), value),
  ));
});

Deno.test("readPayload() reverses hashPayload(), with and without field TTLs", () => {
  const fields = fc.uniqueArray(
    fc.record(
      {
        name: fc.uint8Array({ maxLength: 20 }),
        value: fc.oneof(
          fc.uint8Array({ maxLength: 100 }),
          fc.integer().map((n) => bytes(String(n))),
        ),
        expiresAtMs: fc.oneof(fc.constant(0), fc.integer({ min: 1, max: 2 ** 46 - 1 })),
      },
      { noNullPrototype: true },
    ),
    { minLength: 1, maxLength: 100, selector: ({ name }) => name.join() },
  );
  fc.assert(fc.property(fields, (all) => assert.deepEqual(readPayload(payloadOf(all)), all)));
});

Deno.test("readPayload() reverses setPayload()", () => {
  const members = fc.uniqueArray(
    fc.oneof(fc.uint8Array({ maxLength: 100 }), fc.integer().map((n) => bytes(String(n)))),
    { minLength: 1, maxLength: 100, selector: (member) => member.join() },
  );
  fc.assert(fc.property(members, (all) => {
    let at = -1;
    const cursor = {
      rewind: () => void (at = -1),
      next: () => ++at < all.length,
      get bytes() {
        return all[at];
      },
      get view() {
        return new DataView(all[at].buffer);
      },
      start: 0,
      get end() {
        return all[at].length;
      },
    };
    assert.deepEqual(readPayload(setPayload(cursor, all.length)), all);
  }));
});

Deno.test("readPayload() reads intsets, and listpacks of members", () => {
  const numbers = [12, 4, 0, 0, 0, 1, 0, 0, 0, 0xfe, 0xff, 0xff, 0xff];
  assert.deepEqual(readPayload(sealed([11, ...numbers])), [bytes("-2")]);
  const list = [12, 0, 0, 0, 2, 0, 0x81, 97, 2, 5, 1, 0xff];
  assert.deepEqual(readPayload(sealed([20, list.length, ...list])), [bytes("a"), bytes("5")]);
  // Unsorted, and with a duplicate. Redis accepts these by default, and then fails to find members.
  for (const second of [1, 5]) {
    const wrong = [11, 12, 2, 0, 0, 0, 2, 0, 0, 0, 5, 0, second, 0];
    assert.equal(readPayload(sealed(wrong)), WRONG_FORMAT);
  }
});

Deno.test("hashPayload() uses the version of Redis 7.0 unless a field has a TTL", () => {
  const version = (payload: Uint8Array) => payload[payload.length - FOOTER_BYTES];
  assert.equal(version(payloadOf([field("a", "1")])), 10);
  assert.equal(version(payloadOf([field("a", "1"), field("b", "2", 5)])), 12);
});

Deno.test("readPayload() reads listpacks of fields with TTLs", () => {
  const endsAtMs = 1_893_456_000_000, raw = moment(endsAtMs);
  // a, 1, a 64-bit expiry time; b, 2, no expiry
  const body = [0x81, 97, 2, 1, 1, 0xf4, ...raw, 9, 0x81, 98, 2, 2, 1, 0, 1];
  const total = body.length + 7;
  const payload = sealed([25, ...raw, total, total, 0, 0, 0, 6, 0, ...body, 0xff], 12);
  assert.deepEqual(readPayload(payload), [field("a", "1", endsAtMs), field("b", "2")]);
});

Deno.test("readPayload() reads hashes of Valkey 9 with fields that expire", () => {
  const body = [22, 2, ...text("a"), ...text("1"), ...moment(-1), ...text("b"), ...text("2")];
  const payload = sealed([...body, ...moment(1_893_456_000_000)], 80);
  assert.deepEqual(readPayload(payload), [field("a", "1"), field("b", "2", 1_893_456_000_000)]);
  assert.equal(readPayload(sealed([...body, ...moment(-2)], 80)), WRONG_FORMAT);
});

Deno.test("readPayload() reads the ziplists of servers before Redis 7.0", () => {
  // a, 12; bc, −2 in one byte; d, 1000 in two bytes; e, a 300-byte value; f, 0
  const long = new Array(300).fill(120);
  const elements = [0, 1, 97, 3, 0xfd, 2, 2, 98, 99, 4, 0xfe, 0xfe, 3, 1, 100, 3, 0xc0, 0xe8, 3];
  elements.push(4, 1, 101, 3, 0x41, 0x2c, ...long, 0xfe, 0x2f, 1, 0, 0, 1, 102, 7, 0xf1);
  const total = elements.length + 11;
  const list = [total & 0xff, total >> 8, 0, 0, 0, 0, 0, 0, 10, 0, ...elements, 0xff];
  const expected = [field("a", "12"), field("bc", "-2"), field("d", "1000")];
  expected.push(field("e", "x".repeat(300)), field("f", "0"));
  const payload = [13, 0x40 | total >> 8, total & 0xff, ...list];
  assert.deepEqual(readPayload(sealed(payload, 9)), expected);
});

Deno.test("readPayload() decodes by type, whatever the version", () => {
  for (const version of [1, 6, 11, 13, 14, 80, 81, 65_535]) {
    assert.deepEqual(readPayload(sealed([0, ...text("abc")], version)), bytes("abc"));
  }
  const read = readPayload(sealed([99, 1, 1, 97]));
  assert.ok(read instanceof UnknownType && read.type === 99 && read.name === "a value");
});

Deno.test("readPayload() allocates nothing for false lengths", () => {
  // 0xc3, compressed length, plain length, a one-byte run, then 264-byte references to the previous
  // byte
  const packed = (count: number) => [0, 120, ...new Array(count).fill([0xe0, 0xff, 0]).flat()];
  const string = (count: number, unpacked: number) => {
    const body = packed(count), size = [body.length, unpacked].flatMap((n) => [0x80, ...int32(n)]);
    return readPayload(sealed([0, 0xc3, ...size, ...body]));
  };
  const int32 = (n: number) => [n >>> 24, (n >> 16) & 0xff, (n >> 8) & 0xff, n & 0xff];
  assert.deepEqual(string(100, 26_401), new Uint8Array(26_401).fill(120));
  assert.equal(string(100, 26_402), WRONG_FORMAT);
  assert.equal(string(100, 2 ** 31 - 1), WRONG_FORMAT);
  assert.equal(string(400, 105_601), TOO_LONG);
  assert.equal(readPayload(sealed([4, 0x80, ...int32(2 ** 31 - 1), 1, 97])), WRONG_FORMAT);
});

Deno.test("readPayload() rejects altered bytes and malformed values", () => {
  const payload = stringPayload(bytes("abc"));
  for (let i = 0; i < payload.length; i++) {
    const changed = payload.slice();
    changed[i] ^= 1;
    assert.equal(readPayload(changed), WRONG_PAYLOAD, `byte ${i}`);
  }
  assert.equal(readPayload(new Uint8Array(5)), WRONG_PAYLOAD);
  for (
    const body of [[], [0], [0, 1, 97, 98], [4, 0], [4, 2, ...text("a"), ...text("1")]]
  ) {
    assert.equal(readPayload(sealed(body)), WRONG_FORMAT, body.join());
  }
});

Deno.test("readPayload() returns a value or an error for any bytes with a valid checksum", () => {
  const type = fc.constantFrom(0, 2, 3, 4, 5, 11, 12, 17, 13, 16, 20, 22, 24, 25, 1, 255);
  fc.assert(
    fc.property(type, fc.uint8Array({ maxLength: 60 }), (first, rest) => {
      isRead(readPayload(sealed([first, ...rest], 12)));
    }),
    { numRuns: 3000 },
  );
});

Deno.test("readPayload() returns a value or an error for corrupt listpacks, ziplists and LZF strings", () => {
  const list = [0x81, 97, 2, 0x82, 98, 99, 3, 5, 1, 0xf1, 1, 2, 4], ends = [0, 0, 0, 0];
  const samples = [
    [16, 20, 20, 0, 0, 0, 4, 0, ...list, 0xff],
    [13, 18, 18, 0, 0, 0, ...ends, 2, 0, 0, 1, 97, 3, 0xc0, 1, 0, 0xff],
    [0, 0xc3, 6, 16, 1, 97, 98, 0xe0, 5, 1],
  ];
  for (const sample of samples) assert.ok(typeof readPayload(sealed(sample)) !== "string");
  const damage = fc.array(fc.tuple(fc.nat(19), fc.nat(255)), { maxLength: 4 });
  fc.assert(
    fc.property(fc.constantFrom(...samples), damage, (sample, changes) => {
      const body = [...sample];
      for (const [at, byte] of changes) body[1 + at % (body.length - 1)] = byte;
      isRead(readPayload(sealed(body)));
    }),
    { numRuns: 5000 },
  );
});

function isRead(read: ReturnType<typeof readPayload>): void {
  assert.ok(
    read === WRONG_FORMAT || read === TOO_LONG || read instanceof UnknownType ||
      read instanceof Uint8Array || Array.isArray(read),
  );
}
