// Streams as JSON lines: rows round-trip to the same bytes, and entries are readable.
import assert from "node:assert/strict";
import {
  MERGE_ROWS,
  REMOVE_ROWS,
  SET_ROWS,
  VALUE_STREAM,
} from "../../../../src/wal/effect_kinds.ts";
import { readEffectLine, writeEffectLine } from "../../../../src/wal/text/effect_lines.ts";
import { EffectReader } from "../../../../src/wal/encoding/effect_reader.ts";
import { EffectWriter } from "../../../../src/wal/encoding/effect_writer.ts";

const LIMITS = { keyBytesMax: 300, valueBytesMax: 100_000, elementNameBytesMax: 100 };
/** The key `k`, padded as in the store. */
const KEY = new DataView(new Int32Array([0x6b, 0, 0]).buffer);
const encoder = new TextEncoder();

function entry(...strings: readonly Uint8Array[]): Uint8Array {
  const writer = new EffectWriter(16);
  writer.arrayHeader(strings.length);
  for (const each of strings) {
    writer.reserve(each.length + 5);
    writer.binHeader(each.length);
    writer.raw(each);
  }
  return writer.bytes.slice(0, writer.length);
}

const ROWS: readonly (readonly [string, Uint8Array])[] = [
  ["stream", encoder.encode("3-1 0-0 2 3")],
  ["1-1", entry(encoder.encode("f"), Uint8Array.of(255, 0))],
  ["3-1", entry(...Array.from({ length: 40 }, (_, i) => new Uint8Array(i * 20).fill(97)))],
  ["group 1", encoder.encode("1-1 1 name with blanks")],
];

function writeRows(writer: EffectWriter): void {
  for (const [name, bytes] of ROWS) writer.streamRow(name, bytes, bytes.length);
}

const EFFECTS: readonly ((writer: EffectWriter) => void)[] = [
  (writer) => {
    const place = writer.putElements(1, new Int32Array(KEY.buffer), 0, 1, VALUE_STREAM, 5000);
    writeRows(writer);
    writer.endPut(place);
  },
  (writer) => {
    writer.elements(SET_ROWS, { database: 0, view: KEY, start: 0, end: 1 }, ROWS.length);
    writeRows(writer);
  },
  (writer) => {
    const place = writer.openList(MERGE_ROWS, 0, new Int32Array(KEY.buffer), 0, 1, 0);
    writeRows(writer);
    writer.endList(MERGE_ROWS, place, ROWS.length);
  },
  (writer) => {
    writer.elements(REMOVE_ROWS, { database: 0, view: KEY, start: 0, end: 1 }, 1);
    writer.streamRow("0-0", encoder.encode("7-1"), 3);
  },
];

Deno.test("readEffectLine() reverses writeEffectLine() for streams", () => {
  const lines = EFFECTS.map((write) => {
    const writer = new EffectWriter(1024), again = new EffectWriter(1024);
    write(writer);
    const bytes = writer.bytes.slice(0, writer.length), reader = new EffectReader(bytes);
    assert.equal(reader.next(0, bytes.length), bytes.length, reader.error);
    let line = "";
    writeEffectLine(reader, bytes, 7, (text) => line += text);
    assert.equal(readEffectLine(line, again, LIMITS), 7);
    assert.deepEqual(again.bytes.subarray(0, again.length), bytes);
    return JSON.parse(line);
  });
  assert.deepEqual(lines[1].rows[1], { name: "1-1", fields: ["f", { base64: "/wA=" }] });
  assert.deepEqual(lines[3].ranges, [{ name: "0-0", value: "7-1" }]);
  const wrong = JSON.stringify({ ...lines[1], rows: [{ name: "1-1", fields: ["f"] }] });
  assert.match(String(readEffectLine(wrong, new EffectWriter(64), LIMITS)), /not a list of fields/);
});
