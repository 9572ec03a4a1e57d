// The search for ASCII bytes in a long text, which the C library does in windows.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { includesAscii } from "../../../src/runtime/byte_text.ts";
import { bindLibc } from "../../../src/runtime/libc.ts";

Deno.test("includesAscii() finds a text at any offset, also across two windows", () => {
  bindLibc();
  const mark: Buffer = Buffer.from('"name');
  const length: number = 2 ** 20;
  const nearBorder: number[] = Array.from({ length: 8 }, (_, i) => length / 2 - i);
  for (const at of [0, ...nearBorder, length - mark.length]) {
    const bytes: Buffer = Buffer.alloc(length, "a");
    mark.copy(bytes, at);
    assert.ok(includesAscii(bytes, mark), `${at}`);
    bytes[at + mark.length - 1]++;
    assert.ok(!includesAscii(bytes, mark), `${at}`);
  }
});
