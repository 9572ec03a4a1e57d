// Decoding and encoding the files of editors, and normalizing typographic characters.

import assert from "node:assert/strict";
import {
  decodeText,
  encodeLike,
  invisibleCharacter,
  normalizeWord,
} from "../../../src/config/typed_text.ts";

/** As Windows programs save text. */
function utf16(text: string, isLittle: boolean): Uint8Array {
  const view = new DataView(new ArrayBuffer(text.length * 2));
  for (let i = 0; i < text.length; i++) view.setUint16(i * 2, text.charCodeAt(i), isLittle);
  return new Uint8Array(view.buffer);
}

Deno.test("decodeText() follows the byte order mark, and encodeLike() restores it", () => {
  const text = "requirepass gr\u00fc\u00df\ud83d\ude00\r\n", marked = `\ufeff${text}`;
  const utf8 = new TextEncoder();
  const saved = [utf8.encode(text), utf8.encode(marked), utf16(marked, true), utf16(marked, false)];
  for (const bytes of saved) {
    assert.deepEqual(decodeText(bytes), { ok: text });
    assert.deepEqual(encodeLike(bytes, text), bytes);
  }
});

Deno.test("decodeText() rejects code pages and UTF-16 without a byte order mark, with a hint", () => {
  const error = (bytes: Uint8Array) => (decodeText(bytes) as { error: string }).error;
  assert.match(error(Uint8Array.of(97, 13, 10, 98, 0xfc, 10)), /line 2; save it as UTF-8/);
  assert.match(error(utf16("port 1", true)), /UTF-16 without a byte order mark.*save it as UTF-8/);
});

Deno.test("normalizeWord() normalizes typographic characters, and invisibleCharacter() names invisible ones", () => {
  assert.equal(normalizeWord(" \u201callkeys\u2013lru\u201d\r"), "allkeys-lru");
  assert.equal(normalizeWord("\uff11\uff10\u3000MB"), "10 MB");
  assert.equal(invisibleCharacter("a\u200bb"), "U+200B");
  assert.equal(invisibleCharacter("gr\u00fc\u00df\t\ud83d\udc68\u200d\ud83d\udc69"), null);
});
