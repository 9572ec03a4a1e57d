// RDB files of Redis and Valkey: the reader finds the end of each value of any type, and skips the
// metadata between keys.
import assert from "node:assert/strict";
import { Crc64 } from "../../../src/rdb/crc64.ts";
import { RdbFileReader } from "../../../src/rdb/file_reader.ts";

const bytesOf = (word: string) => [...new TextEncoder().encode(word)];
const text = (word: string) => [word.length, ...bytesOf(word)];
const eight = [1, 2, 3, 4, 5, 6, 7, 8], id = [...eight, ...eight];
const long = (first: number) => [0x81, 0, 0, 0, 0, 0, 0, 0, first];
/**
 * A consumer group with one pending entry. `times` is the number of timestamps per consumer: seen,
 * and possibly active.
 */
const group = (read: readonly number[], times: number) => [
  ...[...text("group"), ...long(5), 1, ...read, 1, ...id, ...eight, 2],
  ...[1, ...text("one"), ...Array(times).fill(eight).flat(), 1, ...id],
];
const nodes = [1, ...text("0123456789abcdef"), ...text("listpack")];
const producers = [9, 9, 1, ...text("p"), 1, ...text("i"), 5, 1, 0, 0];

/** The type and bytes of one value of every kind. */
const VALUES: readonly (readonly [number, readonly number[]])[] = [
  [0, text("plain")],
  [0, [0xc0, 7]],
  [0, [0xc1, 7, 7]],
  [0, [0xc2, 7, 7, 7, 7]],
  [0, [0xc3, 3, 5, 1, 97, 98]],
  [0, [0x40, 70, ...Array(70).fill(97)]],
  [0, [0x80, 0, 0, 0, 2, 97, 98]],
  [1, [2, ...text("a"), ...text("b")]],
  [2, [1, ...text("a")]],
  [3, [3, ...text("a"), 1, 49, ...text("b"), 254, ...text("c"), 255]],
  [4, [1, ...text("name"), ...text("value")]],
  [5, [1, ...text("member"), ...eight]],
  ...[9, 10, 11, 12, 13, 16, 17, 20].map((type) => [type, text("packed")] as const),
  [14, [1, ...text("ziplist")]],
  [15, [...nodes, 1, 1, 1, 1, ...group([], 1)]],
  [18, [2, 2, ...text("listpack"), 1, ...text("element")]],
  [19, [...nodes, 1, 1, 1, 0, 0, 0, 0, 1, 1, ...group([3], 1)]],
  [21, [...nodes, 1, 1, 1, 0, 0, 0, 0, 1, 1, ...group([3], 2)]],
  [22, [1, ...text("name"), ...text("value"), ...eight]],
  [24, [...eight, 1, 0, ...text("name"), ...text("value")]],
  [25, [...eight, ...text("listpack")]],
  [26, [...nodes, 1, 1, 1, 0, 0, 0, 0, 1, 1, ...group([3], 2), ...producers]],
  [27, [...nodes, 1, 1, 1, 0, 0, 0, 0, 1, 1, ...group([3], 2), 1, ...id, ...producers]],
];
/** Metadata that may precede a key. */
const BETWEEN = [
  ...[250, ...text("redis-ver"), ...text("9")],
  ...[251, 5, 5, 244, 0x41, 0, 3, 0, 249, 200, 248, 0x41, 0],
  ...[247, 5, 2, 1, 5, ...text("module"), 0],
];

Deno.test("RdbFileReader finds the end of every value, in files of any version", () => {
  for (const head of ["REDIS0006", "REDIS0011", "VALKEY080"]) {
    const bytes = [...bytesOf(head), 254, 3];
    // Valkey uses the types above 22 differently.
    const values = VALUES.filter(([type]) => type <= 22 || head.startsWith("REDIS"));
    for (const [i, [type, value]] of values.entries()) {
      bytes.push(...BETWEEN, type, ...text(`key ${i}`), ...value);
    }
    bytes.push(255);
    const sum = new Crc64(), file = Uint8Array.from([...bytes, ...Array(8).fill(0)]);
    sum.add(file, 0, bytes.length);
    sum.write(file, bytes.length);
    for (const pieceBytes of [3, file.length]) {
      let at = 0;
      const reader = new RdbFileReader((into) => {
        const piece = file.subarray(at, at + Math.min(into.length, pieceBytes));
        into.set(piece);
        at += piece.length;
        return piece.length || null;
      });
      for (const [i, [type, value]] of values.entries()) {
        assert.ok(reader.next());
        assert.equal(new TextDecoder().decode(reader.key), `key ${i}`);
        assert.deepEqual([reader.type, reader.database], [type, 3]);
        assert.deepEqual([...reader.value], value, `type ${type}`);
      }
      assert.equal(reader.next(), false);
    }
  }
});

Deno.test("RdbFileReader decodes strings in every encoding", () => {
  const long = "abcdefgh".repeat(2500), seven = "7".repeat(300);
  // A literal run of eight bytes, and references that repeat it. Redis compresses strings above 20
  // bytes like this.
  const references = [7, ...bytesOf("abcdefgh"), ...Array(75).fill([0xe0, 255, 7]).flat()];
  const packedLong = [...references, 0xe0, 19992 - 75 * 264 - 9, 7];
  const packedSeven = [0, 55, 0xe0, 255, 0, 0xe0, 26, 0];
  const forms: readonly [string, readonly number[]][] = [
    ["", [0]],
    ["value", text("value")],
    ["x".repeat(70), [0x40, 70, ...bytesOf("x".repeat(70))]],
    ["-5", [0xc0, 251]],
    ["70000", [0xc2, 0x70, 0x11, 1, 0]],
    [seven, [0xc3, packedSeven.length, 0x41, 0x2c, ...packedSeven]],
    [long, [0xc3, 0x40, packedLong.length, 0x80, 0, 0, 0x4e, 0x20, ...packedLong]],
    [long, [0x80, 0, 0, 0x4e, 0x20, ...bytesOf(long)]],
    ["after", text("after")],
  ];
  const file = Uint8Array.from([
    ...bytesOf("REDIS0011"),
    ...forms.flatMap(([, value]) => [0, ...text("key"), ...value]),
    ...[255, 0, 0, 0, 0, 0, 0, 0, 0],
  ]);
  let isRead = false;
  const reader = new RdbFileReader((into) => {
    if (isRead) return null;
    isRead = true;
    into.set(file);
    return file.length;
  });
  for (const [expected] of forms) {
    assert.ok(reader.next());
    reader.openText();
    const { textIn, textStart, textEnd } = reader;
    assert.equal(new TextDecoder().decode(textIn.subarray(textStart, textEnd)), expected);
  }
  assert.equal(reader.next(), false);
});
