// The pool of reply buffers: reuse and trimming.
import assert from "node:assert/strict";
import { LARGE_CHUNK_BYTES } from "../../../src/limits.ts";
import { ReplyChunkPool } from "../../../src/server/chunk_pool.ts";

Deno.test("trim() frees only the large chunks that were unused since the last call", () => {
  const pool = new ReplyChunkPool();
  const chunks = Array.from({ length: 5 }, () => pool.take(LARGE_CHUNK_BYTES));
  const buffers = chunks.map((chunk) => chunk.bytes.buffer);
  const kept = () => buffers.filter((buffer) => buffer.byteLength > 0).length;
  for (const chunk of chunks) pool.release(chunk);
  pool.trim();
  assert.equal(kept(), 5, "they were in use");
  const again = [pool.take(LARGE_CHUNK_BYTES), pool.take(LARGE_CHUNK_BYTES)];
  for (const chunk of again) pool.release(chunk);
  pool.trim();
  assert.equal(kept(), 2);
  pool.trim();
  assert.equal(kept(), 0);
  assert.ok(pool.take(LARGE_CHUNK_BYTES).bytes.length >= LARGE_CHUNK_BYTES);
});
