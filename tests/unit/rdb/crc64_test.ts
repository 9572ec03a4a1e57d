// The RDB checksum: its published check value, and independence of how the input is split.
import assert from "node:assert/strict";
import { Crc64 } from "../../../src/rdb/crc64.ts";
import { crc64 } from "../../support/data/checksum.ts";

Deno.test("crc64() returns the check value, and Crc64 is the same for pieces of any length", () => {
  const digits = new TextEncoder().encode("123456789");
  assert.equal(crc64(digits, 0, 9), 0xe9c6d914c4b8d9can);
  const bytes = Uint8Array.from({ length: 1000 }, (_, i) => i * 7919 >> 3);
  const whole = new Crc64(), written = new Uint8Array(10);
  whole.add(bytes, 0, bytes.length);
  whole.write(written, 1);
  for (const pieceBytes of [1, 7, 63, 64, 129, 999]) {
    const sum = new Crc64();
    for (let at = 0; at < bytes.length; at += pieceBytes) {
      sum.add(bytes, at, Math.min(bytes.length, at + pieceBytes));
    }
    assert.ok(sum.isAt(written, 1), `pieces of ${pieceBytes}`);
    assert.ok(!sum.isAt(written, 0));
  }
});
