// A read of the proxy's entries is repeated when a write has interfered with it.
import assert from "node:assert/strict";
import { ReplyBuffer } from "../../../src/protocol/reply_buffer.ts";
import { ReplyChunkPool } from "../../../src/server/chunk_pool.ts";
import type { EntryReply } from "../../../src/server/entries/entry_task.ts";
import { EntryWriter } from "../../../src/server/entries/entry_writer.ts";

Deno.test("a repeated read reuses each discarded buffer once, for a value of its length", () => {
  const allocatedLengths: number[] = [];
  const allocate = (lengthBytes: number) => {
    allocatedLengths.push(lengthBytes);
    return new Uint8Array(lengthBytes);
  };
  const writer = new EntryWriter(new ReplyBuffer(new ReplyChunkPool()));
  writer.space = { leftBytes: 100, memory: { allocate } };
  const write = (...texts: string[]) => {
    const values = texts.map((text) => new TextEncoder().encode(text));
    for (const value of values) writer.bulk(value, 0, value.length);
    return values;
  };

  const kept = write("kept");
  writer.mark();
  write("discarded", "torn");
  writer.rewind();
  const repeated = write("same", "size", "new");

  const replies: EntryReply[] = [];
  writer.moveTo(replies);
  assert.deepEqual(replies, [...kept, ...repeated]);
  assert.deepEqual(allocatedLengths, [4, 9, 4, 4, 3]);
  assert.equal(writer.space.leftBytes, 85);
});
