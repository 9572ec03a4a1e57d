// suite: long
// Round trips of arbitrary bytes through lossless UTF-8 decoding.
import assert from "node:assert/strict";
import fc from "../../support/seeded_fast_check.ts";
import { decodeLossless, encodeLossless } from "../../../src/bytes/lossless_utf8.ts";

Deno.test("decodeLossless() decodes UTF-8, and encodeLossless() restores invalid bytes", () => {
  assert.deepEqual(decodeLossless(Uint8Array.of(0x68, 0xc3, 0xa9)), "hé");
  assert.deepEqual(encodeLossless("hé 🦋 \ufffd"), new TextEncoder().encode("hé 🦋 \ufffd"));
  const parts = fc.oneof(
    fc.uint8Array({ maxLength: 6 }),
    fc.string({ unit: "binary", maxLength: 4 }).map((text) => new TextEncoder().encode(text)),
    fc.constantFrom(Uint8Array.of(0xef, 0xbb, 0xbf), Uint8Array.of(0xed, 0xb2, 0x80)),
  );
  fc.assert(
    fc.property(fc.array(parts, { maxLength: 5 }), (all) => {
      const bytes = Uint8Array.from(all.flatMap((part) => [...part]));
      assert.deepEqual(encodeLossless(decodeLossless(bytes)), bytes);
    }),
    { numRuns: 1000 },
  );
});
