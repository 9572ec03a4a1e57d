// The fast paths for short texts and small arrays, against the general ones.
import assert from "node:assert/strict";
import { shortAscii } from "../../../src/bytes/latin1.ts";
import {
  pooledBytes,
  pooledCopy,
  pooledFloats,
  pooledWords,
} from "../../../src/bytes/pooled_arrays.ts";
import { ReplyBuffer } from "../../../src/protocol/reply_buffer.ts";
import { RespWriter } from "../../../src/protocol/resp_writer.ts";
import { ReplyChunkPool } from "../../../src/server/chunk_pool.ts";

const LENGTHS = [0, 1, 8, 9, 10, 64, 65, 99, 100, 255, 256, 257];
const encoder = new TextEncoder();
const ascii = (length: number) => "a\r\n\0~\x7f".repeat(length).slice(0, length);

Deno.test("shortAscii() decodes short ASCII, and nothing else", () => {
  for (const length of LENGTHS) {
    const bytes = encoder.encode(`é${ascii(length)}é`);
    assert.equal(shortAscii(bytes, 2, 2 + length), length > 256 ? null : ascii(length));
    assert.equal(shortAscii(bytes, 1, 2 + length), null);
    assert.equal(shortAscii(bytes, 2, 3 + length), null);
    assert.deepEqual(pooledCopy(bytes, 1, 1 + length), bytes.slice(1, 1 + length));
  }
});

Deno.test("bulkText() writes UTF-8, wherever the first character that is not ASCII is", () => {
  const out = new ReplyBuffer(new ReplyChunkPool()), writer = new RespWriter(out);
  let expected = "";
  // The replies fill several chunks.
  for (const length of Array(40).fill(LENGTHS).flat()) {
    for (const text of [ascii(length), `${ascii(length)}\x80`, `€${ascii(length)}`]) {
      writer.bulkText(text);
      expected += `$${encoder.encode(text).length}\r\n${text}\r\n`;
    }
  }
  assert.equal(new TextDecoder().decode(out.takeBytes()), expected);
});

Deno.test("cachedReply() encodes a reply once for each protocol version", () => {
  const out = new ReplyBuffer(new ReplyChunkPool()), writer = new RespWriter(out);
  const cache: Uint8Array[] = [];
  let calls = 0;
  for (const version of [2, 3, 2, 3]) {
    writer.useVersion(version);
    writer.cachedReply(cache, (reply) => (calls++, reply.nil()));
  }
  assert.equal(new TextDecoder().decode(out.takeBytes()), "$-1\r\n_\r\n".repeat(2));
  assert.equal(calls, 2);
});

Deno.test("pooled arrays start zeroed and never overlap", () => {
  const arrays = Array.from({ length: 90 }, (_, i) => {
    const length = [0, 1, 3, 1024, 1025, 2048, 2049, 8192, 8193, 77][i % 10];
    const array = [pooledBytes, pooledWords, pooledFloats][i % 3](length);
    assert.ok(array.length === length && array.every((each) => each === 0));
    return array.fill(i + 1);
  });
  arrays.forEach((array, i) => assert.ok(array.every((each) => each === i + 1)));
});
