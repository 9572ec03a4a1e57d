// How ReplyBuffer divides replies into chunks, each of which needs its own write.
import assert from "node:assert/strict";
import { LARGE_CHUNK_BYTES, REPLY_CHUNK_BYTES } from "../../../src/limits.ts";
import { ReplyBuffer } from "../../../src/protocol/reply_buffer.ts";
import { ReplyChunkPool } from "../../../src/server/chunk_pool.ts";

/** A value as the store holds it, in pieces of 8,000 bytes. */
function pieces(value: Uint8Array) {
  return {
    piece: (offset: number, bytesMax: number) =>
      value.subarray(offset, Math.min(offset + bytesMax, offset + 8000 - offset % 8000)),
  };
}

function value(length: number, seed: number): Uint8Array<ArrayBuffer> {
  return Uint8Array.from({ length }, (_, i) => (i * 7 + seed) % 256);
}

Deno.test("replies that fit one large chunk are sent in one, whatever their lengths", () => {
  for (const length of [1000, 17_000, 50_000, 65_000, 100_000, 131_000]) {
    const out = new ReplyBuffer(new ReplyChunkPool()), sent: Uint8Array[] = [];
    for (let i = 0, bytes = 0; (bytes += length) <= LARGE_CHUNK_BYTES; i++) {
      const each = value(length, i);
      sent.push(each);
      if (i % 2 === 0) out.writePieces(pieces(each), 0, length);
      else {
        out.ensure(length);
        out.bytes.set(each, out.position);
        out.position += length;
      }
    }
    assert.equal(out.segments.length, 0, `${length}`);
    const joined = new Uint8Array(sent.length * length);
    for (const [i, each] of sent.entries()) joined.set(each, i * length);
    assert.deepEqual(out.takeBytes(), joined);
  }
});

Deno.test("rewind() works after the contents have moved to a larger chunk", () => {
  const out = new ReplyBuffer(new ReplyChunkPool()), kept = value(REPLY_CHUNK_BYTES - 100, 1);
  out.write(kept, 0, kept.length);
  out.mark();
  const long = value(3 * LARGE_CHUNK_BYTES, 2);
  out.writePieces(pieces(long), 0, long.length);
  assert.ok(out.segments.length > 0);
  out.rewind();
  out.write(kept, 0, 10);
  const expected = new Uint8Array(kept.length + 10);
  expected.set(kept);
  expected.set(kept.subarray(0, 10), kept.length);
  assert.deepEqual(out.takeBytes(), expected);
});

Deno.test("the buffer is full beyond its limit, until the replies are taken", () => {
  const out = new ReplyBuffer(new ReplyChunkPool()), each = value(30_000, 3);
  out.fullBytes = 100_000;
  const full = [1, 2, 3, 4].map(() => {
    out.writePieces(pieces(each), 0, each.length);
    return out.isFull;
  });
  assert.deepEqual(full, [false, false, false, true]);
  out.takeSegments();
  assert.equal(out.isFull, false);
});

Deno.test("short replies are sent in a small chunk, even after long ones", () => {
  const pool = new ReplyChunkPool(), out = new ReplyBuffer(pool), long = value(100_000, 4);
  out.write(long, 0, long.length);
  const first = out.takeChunk();
  assert.deepEqual(first.bytes.subarray(0, long.length), long);
  out.write(long, 0, 50);
  const second = out.takeChunk();
  assert.ok(second.bytes.length < first.bytes.length);
  assert.deepEqual(second.bytes.subarray(0, 50), long.subarray(0, 50));
});
