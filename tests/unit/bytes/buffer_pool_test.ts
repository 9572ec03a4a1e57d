// The limits of BufferPool. The proxy's buffer tests cover its total size and trimming.
import assert from "node:assert/strict";
import { BufferPool } from "../../../src/bytes/buffer_pool.ts";

Deno.test("BufferPool keeps the newest 256 buffers, and an oversized one displaces none", () => {
  const pool = new BufferPool(), buffers = Array.from({ length: 300 }, () => pool.take(512));
  for (const buffer of [...buffers, pool.take(17 * 2 ** 20)]) pool.add(buffer);
  const reused = buffers.map(() => buffers.indexOf(pool.take(512))).filter((index) => index >= 0);
  assert.deepEqual(reused, Array.from({ length: 256 }, (_, i) => 299 - i));
});
