// Lists as JSON lines: elements round-trip, with any element number.
import assert from "node:assert/strict";
import {
  MERGE_ELEMENTS,
  REMOVE_ELEMENTS,
  SET_ELEMENTS,
  VALUE_LIST,
} from "../../../../src/wal/effect_kinds.ts";
import { readEffectLine, writeEffectLine } from "../../../../src/wal/text/effect_lines.ts";
import { EffectReader } from "../../../../src/wal/encoding/effect_reader.ts";
import { EffectWriter } from "../../../../src/wal/encoding/effect_writer.ts";

const LIMITS = { keyBytesMax: 300, valueBytesMax: 1000, elementNameBytesMax: 100 };
const NUMBERS = [-(2 ** 50), -1, 0, 1, 1.25, 2, 2 ** 50];
/** The key `k`, padded as in the store. */
const WORDS = new Int32Array([0x6b, 0, 0]), VIEW = new DataView(WORDS.buffer);
const KEY = { database: 0, view: VIEW, start: 0, end: 1 };

function writeAll(writer: EffectWriter): void {
  let usual = 0;
  for (const number of NUMBERS) {
    writer.number(number, usual);
    writer.bin(VIEW, 0, 1);
    usual = number + 1;
  }
}

const EFFECTS: readonly ((writer: EffectWriter) => void)[] = [
  (writer) => {
    const place = writer.putElements(1, WORDS, 0, 1, VALUE_LIST, 5000);
    writeAll(writer);
    writer.endPut(place);
  },
  (writer) => {
    writer.elements(SET_ELEMENTS, KEY, NUMBERS.length);
    writeAll(writer);
  },
  (writer) => {
    const place = writer.openList(MERGE_ELEMENTS, 0, WORDS, 0, 1, 0);
    writeAll(writer);
    writer.endList(MERGE_ELEMENTS, place, NUMBERS.length);
  },
  (writer) => {
    writer.elements(REMOVE_ELEMENTS, KEY, 2);
    for (const number of [-3, -3, 5.5, 2 ** 50]) writer.number(number, NaN);
  },
];

function lineOf(bytes: Uint8Array): string {
  const reader = new EffectReader(bytes);
  let line = "";
  assert.equal(reader.next(0, bytes.length), bytes.length, reader.error);
  writeEffectLine(reader, bytes, 7, (text) => line += text);
  return line;
}

Deno.test("readEffectLine() reverses writeEffectLine() for list elements", () => {
  for (const write of EFFECTS) {
    const writer = new EffectWriter(1024), again = new EffectWriter(1024);
    write(writer);
    const line = lineOf(writer.bytes.slice(0, writer.length));
    assert.equal(readEffectLine(line, again, LIMITS), 7, line);
    assert.equal(lineOf(again.bytes.slice(0, again.length)), line);
  }
  const writer = new EffectWriter(64);
  writer.elements(SET_ELEMENTS, KEY, 1);
  writer.number(0, 0);
  writer.bin(VIEW, 0, 1);
  assert.equal(
    lineOf(writer.bytes.slice(0, writer.length)),
    '{"sequence":7,"effect":"setElements","database":0,"key":"k","elements":[{"number":0,"value":"k"}]}\n',
  );
});

Deno.test("readEffectLine() reports what is wrong with a list element", () => {
  const cases = [
    ["setElements", '"elements":[{"number":0}]', /the "value" of an element is neither text nor/],
    ["setElements", '"elements":[{"value":"a"}]', /the "number" of an element is not a number/],
    ["setElements", '"elements":["a"]', /one of "elements" is not a JSON object/],
    ["setElements", '"elements":[{"number":0,"value":"a","x":1}]', /an element has no "x"/],
    ["setElements", '"elements":[]', /"elements" is not a list/],
    [
      "setElements",
      `"elements":[{"number":0,"value":"${"v".repeat(1001)}"}]`,
      /the "value" of an element has 1001 bytes, at most 1000/,
    ],
    ["removeElements", '"ranges":[{"first":0}]', /the "last" of a range is not a number/],
  ] as const;
  for (const [effect, elements, problem] of cases) {
    const line = `{"sequence":7,"effect":"${effect}","database":0,"key":"k",${elements}}\n`;
    assert.match(String(readEffectLine(line, new EffectWriter(64), LIMITS)), problem, line);
  }
});

Deno.test("EffectReader rejects an element range that ends before it starts", () => {
  const writer = new EffectWriter(64);
  writer.elements(REMOVE_ELEMENTS, KEY, 1);
  for (const number of [2, 1]) writer.number(number, NaN);
  const bytes = writer.bytes.slice(0, writer.length);
  assert.equal(new EffectReader(bytes).next(0, bytes.length), -1);
});
