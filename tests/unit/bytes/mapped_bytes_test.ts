// Freeing and reusing large temporary buffers.
import assert from "node:assert/strict";
import {
  freeMapped,
  MAPPED_BYTES_MIN,
  mappedBytes,
  trimMapped,
} from "../../../src/bytes/mapped_bytes.ts";
import { bindLibc } from "../../../src/runtime/libc.ts";

Deno.test("freeMapped() detaches a buffer only if it cannot release its pages", () => {
  const first = mappedBytes(100).buffer;
  freeMapped(first);
  assert.ok(first.detached);
  assert.notEqual(mappedBytes(100).buffer, first);
  if (bindLibc() !== null) return;

  const { buffer } = mappedBytes(MAPPED_BYTES_MIN).fill(7);
  freeMapped(buffer);
  const reused = mappedBytes(MAPPED_BYTES_MIN);
  assert.ok(reused.buffer === buffer && !reused.includes(7));
  assert.ok(mappedBytes(100).buffer !== buffer, "a buffer is handed out once");

  freeMapped(buffer);
  trimMapped();
  assert.ok(mappedBytes(100).buffer !== buffer, "an unused buffer is dropped");
});
