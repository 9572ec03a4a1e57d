// The reuse of the buffers of long replies.
import assert from "node:assert/strict";
import { recycle, recycledBytes, trimRecycled } from "../../../src/bytes/recycled_bytes.ts";
import { EngineClient } from "../../support/engine/engine_client.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";

const MIB = 2 ** 20;

Deno.test("recycledBytes() reuses a buffer of a similar size once, and zeroes it", () => {
  const { buffer } = recycledBytes(MIB).fill(7);
  recycle(buffer);
  for (const length of [MIB + 1, MIB / 2]) assert.ok(recycledBytes(length).buffer !== buffer);
  const again = recycledBytes(MIB - 5);
  assert.ok(again.buffer === buffer);
  assert.deepEqual([again.length, again.includes(7)], [MIB - 5, false]);
  assert.ok(recycledBytes(MIB).buffer !== buffer);
});

Deno.test("recycle() keeps only the newest 8 MiB, until they are trimmed", () => {
  const buffers = Array.from({ length: 6 }, () => new ArrayBuffer(2 * MIB));
  buffers.forEach(recycle);
  recycle(new ArrayBuffer(9 * MIB));
  trimRecycled();
  const reused = buffers.map(() => buffers.indexOf(recycledBytes(2 * MIB).buffer));
  assert.deepEqual(reused, [5, 4, -1, -1, -1, -1]);
});

Deno.test("long matrices are base64 in JSON, and keep nothing of an earlier one", async () => {
  const client = new EngineClient(new EnginePath().engine);
  const vector = "v".repeat(100_004);
  await client.command("SET", "full:0", vector);
  const cases = [["full:", vector, "\x01"], ["none:", "\0".repeat(vector.length), "\0"]];
  for (const [prefix, rows, status] of cases) {
    const text = await client.json([
      "VECGET",
      "FP32",
      "25001",
      "PREFIX",
      prefix,
      "IDS",
      "\0".repeat(8),
    ]);
    assert.ok(text === JSON.stringify({ result: [{ base64: btoa(rows) }, status] }), prefix);
  }
});
