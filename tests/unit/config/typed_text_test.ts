// Decoding the files of editors, and finding invisible characters.

import assert from "node:assert/strict";
import { decodeText, invisibleCharacter } from "../../../src/config/typed_text.ts";

/** As Windows programs save text. */
function utf16(text: string, isLittle: boolean): Uint8Array {
  const view = new DataView(new ArrayBuffer(text.length * 2));
  for (let i = 0; i < text.length; i++) view.setUint16(i * 2, text.charCodeAt(i), isLittle);
  return new Uint8Array(view.buffer);
}

Deno.test("decodeText() drops a byte order mark, and keeps Windows line ends", () => {
  const text = "requirepass gr\u00fc\u00df\ud83d\ude00\r\n";
  for (const saved of [text, `\ufeff${text}`]) {
    assert.deepEqual(decodeText(new TextEncoder().encode(saved)), { ok: text });
  }
});

Deno.test("decodeText() rejects code pages and UTF-16, with a hint", () => {
  const files = ["port 1", "\ufeffport 1"].flatMap((
    text,
  ) => [utf16(text, true), utf16(text, false)]);
  for (const bytes of [...files, Uint8Array.of(98, 0xfc, 10)]) {
    assert.deepEqual(decodeText(bytes), { error: "not UTF-8 text; save it as UTF-8" });
  }
});

Deno.test("invisibleCharacter() names invisible characters", () => {
  assert.equal(invisibleCharacter("a\u200bb"), "U+200B");
  assert.equal(invisibleCharacter("gr\u00fc\u00df\t\ud83d\udc68\u200d\ud83d\udc69"), null);
});
