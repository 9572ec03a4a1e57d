// The read buffer starts small, grows with the requests, and shrinks again.

import assert from "node:assert/strict";
import { READ_BUFFER_BYTES_LARGE_MAX, READ_BUFFERS_LARGE_BYTES } from "../../../../src/limits.ts";
import {
  READ_BUFFER_BYTES_FULL_MAX,
  READ_BUFFER_BYTES_KEPT_MAX,
  READ_BUFFER_BYTES_LONG_MAX,
  READ_BUFFER_BYTES_START,
  READ_BUFFER_SMALL_READS,
  ReadBuffer,
  ReadBufferPool,
} from "../../../../src/server/tcp/read_buffer.ts";

/** As a read that fills all the space there is. */
function fill(buffer: ReadBuffer): void {
  const space = buffer.space;
  space.fill(65);
  buffer.add(space.length);
}

Deno.test("ReadBuffer grows while reads fill it, up to its full size", () => {
  const buffer = new ReadBuffer(new ReadBufferPool());
  assert.equal(buffer.capacity, READ_BUFFER_BYTES_START);
  for (let i = 0; i < 20; i++) {
    fill(buffer);
    buffer.consume(buffer.filled);
    buffer.prepare(0, true);
  }
  assert.equal(buffer.capacity, READ_BUFFER_BYTES_FULL_MAX);
  assert.equal(buffer.space.length, buffer.capacity);
});

Deno.test("ReadBuffer grows further if reads fill it with long requests", () => {
  const buffer = new ReadBuffer(new ReadBufferPool());
  for (let i = 0; i < 20; i++) {
    fill(buffer);
    buffer.consume(buffer.filled - 100);
    buffer.prepare(17_000, true);
  }
  assert.equal(buffer.capacity, READ_BUFFER_BYTES_LONG_MAX);
  assert.equal(buffer.filled, 100);
});

Deno.test("ReadBuffer frees the memory of a very long request as soon as it is consumed", () => {
  const pool = new ReadBufferPool(), buffer = new ReadBuffer(pool);
  buffer.prepare(5_000_000, false);
  const first = buffer.bytes.buffer;
  buffer.space.set([1, 2, 3]);
  buffer.add(3);
  buffer.prepare(20_000_000, false);
  assert.ok(buffer.bytes.buffer === first && buffer.capacity >= 20_000_000, "it grows in place");
  buffer.prepare(40_000_000, false);
  assert.deepEqual([...buffer.bytes.subarray(0, 3)], [1, 2, 3]);
  assert.equal(first.byteLength, 0, "a buffer that became too small");
  const second = buffer.bytes.buffer;
  fill(buffer);
  buffer.consume(buffer.filled);
  buffer.prepare(0, true);
  assert.equal(second.byteLength, 0, "the last read filled it");
  assert.equal(buffer.capacity, READ_BUFFER_BYTES_KEPT_MAX);
  assert.equal(pool.largeBytes, 0);
});

Deno.test("ReadBufferPool keeps the spares that fit beside the buffers in use, while they are used", () => {
  const pool = new ReadBufferPool(), buffers = [1, 2, 3].map(() => new ReadBuffer(pool));
  for (const buffer of buffers) buffer.prepare(6_000_000, false);
  const memories = buffers.map(({ bytes }) => bytes.buffer), [one] = buffers;
  const freed = () => memories.map(({ detached }) => detached);
  for (const buffer of buffers) buffer.prepare(0, false);
  pool.trim();
  assert.deepEqual(freed(), [true, false, false]);
  one.prepare(2_000_000, false);
  assert.ok(one.bytes.buffer === memories[2]);
  assert.equal(pool.largeBytes, 6_000_000, "all pages that may be resident are counted");
  one.release();
  pool.trim();
  assert.deepEqual(freed(), [true, true, false]);
  pool.trim();
  assert.deepEqual(freed(), [true, true, true]);
});

Deno.test("ReadBuffer keeps its contents when it grows", () => {
  const buffer = new ReadBuffer(new ReadBufferPool());
  buffer.space.set([1, 2, 3]);
  buffer.add(3);
  buffer.prepare(5_000_000, false);
  assert.ok(buffer.capacity >= 5_000_000);
  assert.deepEqual([...buffer.bytes.subarray(0, 3)], [1, 2, 3]);
  assert.equal(buffer.space.byteOffset - buffer.bytes.byteOffset, 3);
  assert.ok(buffer.bytes.length >= buffer.capacity + 8, "words may be loaded past the end");
});

Deno.test("ReadBuffer frees a large buffer once it is empty, and a medium one after small reads", () => {
  const buffer = new ReadBuffer(new ReadBufferPool());
  buffer.prepare(5_000_000, false);
  buffer.prepare(0, false);
  assert.equal(buffer.capacity, READ_BUFFER_BYTES_KEPT_MAX);
  for (let i = 0; i < READ_BUFFER_SMALL_READS * 8; i++) {
    buffer.add(10);
    buffer.consume(10);
    buffer.prepare(0, false);
  }
  assert.equal(buffer.capacity, READ_BUFFER_BYTES_START);
});

Deno.test("ReadBuffer keeps a full buffer from one pipeline to the next, until reads are small", () => {
  const pool = new ReadBufferPool(), buffer = new ReadBuffer(pool);
  buffer.prepare(READ_BUFFER_BYTES_FULL_MAX, false);
  const memory = buffer.bytes.buffer, { capacity } = buffer;
  assert.ok(capacity >= 2 * READ_BUFFER_BYTES_FULL_MAX, "the next long request fits beside it");
  for (let i = 0; i < READ_BUFFER_SMALL_READS * 2; i++) {
    buffer.add(50_000);
    buffer.consume(50_000);
    buffer.prepare(0, false);
  }
  assert.equal(buffer.bytes.buffer, memory);
  assert.equal(pool.largeBytes, capacity);
  for (let i = 0; i < READ_BUFFER_SMALL_READS * 10; i++) {
    buffer.add(10);
    buffer.consume(10);
    buffer.prepare(0, false);
  }
  assert.equal(buffer.capacity, READ_BUFFER_BYTES_START);
  assert.equal(pool.largeBytes, 0);
});

Deno.test("ReadBuffers above their total limit free their buffers as soon as they are empty", () => {
  const pool = new ReadBufferPool();
  const count = Math.ceil(READ_BUFFERS_LARGE_BYTES / READ_BUFFER_BYTES_LARGE_MAX) + 1;
  const buffers = Array.from({ length: count }, () => new ReadBuffer(pool));
  for (const buffer of buffers) buffer.prepare(READ_BUFFER_BYTES_LARGE_MAX, false);
  const before = pool.largeBytes;
  assert.ok(before > READ_BUFFERS_LARGE_BYTES);
  buffers[0].prepare(0, false);
  assert.equal(buffers[0].capacity, READ_BUFFER_BYTES_KEPT_MAX);
  buffers[1].prepare(0, false);
  assert.equal(buffers[1].capacity, READ_BUFFER_BYTES_LARGE_MAX);
  for (const buffer of buffers) buffer.release();
  assert.equal(pool.largeBytes, 0);
});

Deno.test("consume() moves what is left to the front", () => {
  const buffer = new ReadBuffer(new ReadBufferPool());
  buffer.space.set([1, 2, 3, 4, 5]);
  buffer.add(5);
  buffer.consume(3);
  assert.equal(buffer.filled, 2);
  assert.deepEqual([...buffer.bytes.subarray(0, 2)], [4, 5]);
});

Deno.test("ReadBufferPool gives a closed connection's buffer to one new connection", () => {
  const pool = new ReadBufferPool(), closed = new ReadBuffer(pool), { bytes } = closed;
  fill(closed);
  closed.release();
  closed.release();
  const next = new ReadBuffer(pool), other = new ReadBuffer(pool);
  assert.ok(next.bytes === bytes && other.bytes !== bytes && closed.bytes !== bytes);
  assert.deepEqual([next.filled, next.space.length], [0, READ_BUFFER_BYTES_START]);
});
