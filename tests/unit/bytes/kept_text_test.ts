// suite: test
// Round trips of arbitrary bytes through lossless UTF-8 decoding.
import assert from "node:assert/strict";
import fc from "fast-check";
import { decodeKept, encodeKept } from "../../../src/bytes/kept_text.ts";

Deno.test("decodeKept() decodes UTF-8, and encodeKept() restores invalid bytes", () => {
  assert.deepEqual(decodeKept(Uint8Array.of(0x68, 0xc3, 0xa9)), "hé");
  assert.deepEqual(encodeKept("hé 🦋 \ufffd"), new TextEncoder().encode("hé 🦋 \ufffd"));
  const parts = fc.oneof(
    fc.uint8Array({ maxLength: 6 }),
    fc.string({ unit: "binary", maxLength: 4 }).map((text) => new TextEncoder().encode(text)),
    fc.constantFrom(Uint8Array.of(0xef, 0xbb, 0xbf), Uint8Array.of(0xed, 0xb2, 0x80)),
  );
  fc.assert(
    fc.property(fc.array(parts, { maxLength: 5 }), (all) => {
      const bytes = Uint8Array.from(all.flatMap((part) => [...part]));
      assert.deepEqual(encodeKept(decodeKept(bytes)), bytes);
    }),
    { numRuns: 1000 },
  );
});
