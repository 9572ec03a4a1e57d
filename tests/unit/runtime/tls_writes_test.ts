// The pieces in which long writes reach a TLS socket.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { once } from "node:events";
import { Writable } from "node:stream";
import { pieceBytesFor, splitWrites } from "../../../src/runtime/tls_writes.ts";
import fc from "../../support/seeded_fast_check.ts";

const SHORT_BYTES = 32_768;
const LONG_BYTES = 262_144;

/** Returns a socket with split writes. Its write with the number `failingAt` fails. */
function open(failingAt = 0): { socket: Writable; writes: Buffer[] } {
  const writes: Buffer[] = [];
  const socket = new Writable({
    decodeStrings: false,
    writev(chunks, done): void {
      writes.push(Buffer.concat(chunks.map(({ chunk }) => Buffer.from(chunk))));
      queueMicrotask(() => done(writes.length === failingAt ? new Error("reset") : null));
    },
    write(chunk, encoding, done): void {
      writes.push(Buffer.from(chunk, encoding));
      queueMicrotask(done);
    },
  });
  splitWrites(socket);
  return { socket, writes };
}

/** Opens as many sockets as may write long pieces. */
function occupy(): Writable[] & AsyncDisposable {
  const sockets = Array.from({ length: 16 }, () => open().socket);
  for (const socket of sockets) assert.equal(pieceBytesFor(socket, SHORT_BYTES + 1), LONG_BYTES);
  return Object.assign(sockets, {
    async [Symbol.asyncDispose](): Promise<void> {
      await Promise.all(sockets.map((each) => each.destroyed || once(each.destroy(), "close")));
    },
  });
}

Deno.test("only 16 sockets with long replies write long pieces, until one closes", async () => {
  const { socket } = open();
  assert.equal(pieceBytesFor(socket, SHORT_BYTES), SHORT_BYTES);
  await using others = occupy();
  assert.equal(pieceBytesFor(socket, 1e6), SHORT_BYTES);
  assert.equal(pieceBytesFor(others[0], 1), LONG_BYTES);
  await once(others[0].destroy(), "close");
  assert.equal(pieceBytesFor(others[0], 1e6), SHORT_BYTES);
  assert.equal(pieceBytesFor(socket, 1e6), LONG_BYTES);
  await once(socket.destroy(), "close");
});

Deno.test("splitWrites() passes on all bytes in order, in few and short pieces", async () => {
  await using _others = occupy();
  const lengths = fc.oneof(fc.nat(100), fc.nat(200_000), fc.constant(SHORT_BYTES));
  const property = fc.asyncProperty(fc.array(fc.tuple(lengths, fc.boolean())), async (specs) => {
    const chunks = specs.map(([length, isText], i) =>
      isText ? `${i}`.repeat(length) : Buffer.alloc(length, i)
    );
    const { socket, writes } = open();
    for (const chunk of chunks) socket.write(chunk);
    await once(socket.end(), "close");
    const expected = Buffer.concat(chunks.map((chunk) => Buffer.from(chunk)));
    assert.ok(Buffer.concat(writes).equals(expected));
    assert.ok(writes.every(({ length }) => length <= SHORT_BYTES));
    assert.ok(writes.length <= expected.length / SHORT_BYTES + 2);
  });
  await fc.assert(property, { numRuns: 50 });
});

Deno.test("splitWrites() stops at a piece that fails", async () => {
  await using _others = occupy();
  const { socket, writes } = open(2);
  socket.write("é".repeat(5 * SHORT_BYTES));
  const [error] = await once(socket, "error");
  assert.deepEqual([error.message, writes.length], ["reset", 2]);
});
