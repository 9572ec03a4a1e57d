// Reading lines from a stream in chunks of any size, and the errors for invalid text.
import assert from "node:assert/strict";
import { LineError, type TextLine, textLines } from "../../../../src/cli/wal/text_lines.ts";

/** Gives the bytes in pieces of at most so many. */
function reader(
  text: string | Uint8Array,
  pieceBytes: number,
): (into: Uint8Array) => number | null {
  const bytes = typeof text === "string" ? new TextEncoder().encode(text) : text;
  let at = 0;
  return (into) => {
    if (at === bytes.length) return null;
    const piece = bytes.subarray(at, at + Math.min(pieceBytes, into.length));
    into.set(piece);
    at += piece.length;
    return piece.length;
  };
}

function linesOf(text: string | Uint8Array, pieceBytes: number): TextLine[] {
  return [...textLines(reader(text, pieceBytes), 2_000_000)];
}

Deno.test("textLines() yields the same lines, numbers and offsets for every chunk size", () => {
  const text = "one\n\nthré€ 😀\n\n\nlast";
  for (let pieceBytes = 1; pieceBytes < 30; pieceBytes++) {
    const lines = linesOf(text, pieceBytes);
    assert.deepEqual(lines.map((line) => line.text), text.split("\n"), `pieces of ${pieceBytes}`);
    assert.deepEqual(lines.map((line) => line.number), [1, 2, 3, 4, 5, 6]);
    assert.equal(lines[1].endBytes, 5);
  }
  assert.deepEqual(linesOf("", 10), []);
  assert.deepEqual(linesOf("a\n", 10).map((line) => line.text), ["a"]);
});

Deno.test("textLines() reads lines longer than its buffer, and many consecutive lines", () => {
  const lines = Array.from({ length: 50 }, (_, i) => String(i % 10).repeat(i * 20_011));
  assert.deepEqual(linesOf(lines.join("\n"), 65_536).map((line) => line.text), lines);
});

Deno.test("textLines() rejects a line that is too long or not UTF-8, with its number", () => {
  const long = new Uint8Array(3_000_000).fill(97);
  long[1] = 10;
  const cases = [[long, /longer than 2000000/, 2], [Uint8Array.of(97, 10, 0xc3, 10), /UTF-8/, 2]];
  for (const [bytes, wanted, number] of cases as [Uint8Array, RegExp, number][]) {
    assert.throws(() => linesOf(bytes, 65_536), (error) => {
      assert.ok(error instanceof LineError && error.lineNumber === number);
      return wanted.test(error.message);
    });
  }
});

Deno.test("textLines() handles every line ending, and a byte order mark", () => {
  for (const end of ["\n", "\r\n", "\r"]) {
    const lines = linesOf(`\ufeff${["one", "", "three"].join(end)}${end}`, 5);
    assert.deepEqual(lines.map(({ text, number }) => [text, number]), [
      ["one", 1],
      ["", 2],
      ["three", 3],
    ]);
  }
  assert.throws(() => linesOf(Uint8Array.of(0xff, 0xfe, 123, 0, 10, 0), 65_536), /as UTF-8/);
});
