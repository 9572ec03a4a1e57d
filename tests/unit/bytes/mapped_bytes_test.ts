// Freeing and reusing large temporary buffers.
import assert from "node:assert/strict";
import {
  freeMapped,
  MAPPED_BYTES_MIN,
  mappedBytes,
  trimMapped,
} from "../../../src/bytes/mapped_bytes.ts";
import { threadHeap } from "../../../src/runtime/heap_release.ts";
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

  const buffers = [buffer, mappedBytes(100).buffer, mappedBytes(100).buffer];
  const usedBytes = threadHeap.usedBytes();
  buffers.forEach(freeMapped);
  assert.ok(threadHeap.usedBytes() < usedBytes - 2 * MAPPED_BYTES_MIN, "free buffers do not count");
  trimMapped();
  trimMapped();
  const positions = buffers.map(() => buffers.indexOf(mappedBytes(100).buffer));
  assert.deepEqual(positions, [1, 0, -1], "unused buffers are dropped, except for two");
});
