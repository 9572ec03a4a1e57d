// Sorted sets as JSON lines: members round-trip to the same bytes, with any score.
import assert from "node:assert/strict";
import { MERGE_SCORES, SET_SCORES, VALUE_SORTED_SET } from "../../../../src/wal/effect_kinds.ts";
import { readEffectLine, writeEffectLine } from "../../../../src/wal/text/effect_lines.ts";
import { EffectReader } from "../../../../src/wal/encoding/effect_reader.ts";
import { EffectWriter } from "../../../../src/wal/encoding/effect_writer.ts";

const LIMITS = { keyBytesMax: 300, valueBytesMax: 1000, elementNameBytesMax: 100 };
const SCORES = [0, -1, 2.5, 1e300, 5e-324, Infinity, -Infinity, 2 ** 53 + 2];
/** The key `k`, padded as in the store. */
const KEY = new DataView(new Int32Array([0x6b, 0, 0]).buffer);

function writeScores(writer: EffectWriter): void {
  for (const score of SCORES) {
    writer.bin(KEY, 0, 1);
    writer.score(score);
  }
}

const EFFECTS: readonly ((writer: EffectWriter) => void)[] = [
  (writer) => {
    const words = new Int32Array(KEY.buffer);
    const place = writer.putElements(1, words, 0, 1, VALUE_SORTED_SET, 5000);
    writeScores(writer);
    writer.endPut(place);
  },
  (writer) => {
    writer.elements(SET_SCORES, { database: 0, view: KEY, start: 0, end: 1 }, SCORES.length);
    writeScores(writer);
  },
  (writer) => {
    const place = writer.openList(MERGE_SCORES, 0, new Int32Array(KEY.buffer), 0, 1, 0);
    writeScores(writer);
    writer.endList(MERGE_SCORES, place, SCORES.length);
  },
];

Deno.test("readEffectLine() reverses writeEffectLine() for sorted sets", () => {
  for (const write of EFFECTS) {
    const writer = new EffectWriter(1024), again = new EffectWriter(1024);
    write(writer);
    const bytes = writer.bytes.slice(0, writer.length), reader = new EffectReader(bytes);
    assert.equal(reader.next(0, bytes.length), bytes.length, reader.error);
    let line = "";
    writeEffectLine(reader, bytes, 7, (text) => line += text);
    assert.equal(JSON.parse(line).members.length, SCORES.length);
    assert.equal(readEffectLine(line, again, LIMITS), 7);
    assert.deepEqual(again.bytes.subarray(0, again.length), bytes);
  }
});

Deno.test("readEffectLine() reports what is wrong with a member", () => {
  const head = '{"sequence":7,"effect":"setScores","database":0,"key":"k","members":';
  const cases = [
    ['[{"name":"a"}]', /a member's "score" is neither a number nor "inf" or "-inf"/],
    ['[{"name":"a","score":"1"}]', /a member's "score" is neither/],
    ['[{"name":"a","score":1,"value":"v"}]', /a member has no "value"/],
    ['["a"]', /one of "members" is not a JSON object/],
    ['[{"score":1}]', /name/],
  ] as const;
  for (const [members, problem] of cases) {
    assert.match(
      String(readEffectLine(`${head}${members}}\n`, new EffectWriter(64), LIMITS)),
      problem,
    );
  }
});
