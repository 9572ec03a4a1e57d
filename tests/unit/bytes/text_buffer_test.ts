// The text buffer, compared with string concatenation.
import assert from "node:assert/strict";
import { createLabel, TextBuffer } from "../../../src/bytes/text_buffer.ts";

const NUMBERS = [0, -0, -1, 10, 2 ** 31, -(2 ** 31), 2 ** 53 - 1, 2 ** 53, 0.25, NaN, Infinity];
const TEXTS = ["", "a", "a b", "\r\n", "café", "\u007f", "😀", "\udc80", "x".repeat(700)];

Deno.test("TextBuffer equals concatenation while it grows, and releases a large array", () => {
  const text = new TextBuffer();
  let model = "";
  for (let i = 0; i < 2000; i++) {
    const name = "abcdefghijklmnopq".slice(i % 19);
    const number = NUMBERS[i % NUMBERS.length], word = TEXTS[i % TEXTS.length];
    text.label(createLabel(name)).number(number).text(word);
    model += name + number + word;
  }
  assert.equal(text.toString(), model);
  assert.equal(text.clear().bytes.length, 0);
  assert.equal(text.number(1).toString(), "1");
});

Deno.test("TextBuffer.text() escapes only strings that are not visible ASCII", () => {
  const text = new TextBuffer();
  for (const word of ["!a~", "a b", "aé", "a\n"]) text.text(word, (each) => `<${each}>`);
  assert.equal(text.toString(), "!a~<a b><aé><a\n>");
});
