// Reads of a version's file through a connection.
import assert from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { RemoteFile } from "../../../../src/cli/tables/remote_file.ts";
import { completed } from "../../../../src/cli/tables/table_client.ts";
import { CHUNK_BYTES } from "../../../../src/table_format/file_builder.ts";
import { SEED } from "../../../support/seed.ts";
import { randomFrom } from "../../../support/store/store_access.ts";

const BYTES = 12.5 * CHUNK_BYTES;
const STORED = new Uint8Array(new Uint32Array(BYTES / 4).map((_, i) => i).buffer);

async function expectRange(file: RemoteFile, offset: number, length: number): Promise<void> {
  const into = new Uint8Array(length);
  await completed(file.read(into, offset));
  assert.equal(Buffer.compare(into, STORED.subarray(offset, offset + length)), 0);
}

Deno.test("RemoteFile returns any range, while earlier fetches end in any order", async () => {
  const { below } = randomFrom(SEED);
  const file = new RemoteFile("file", BYTES, async (into, offset) => {
    for (let turns = below(6); turns > 0; turns--) await setImmediate();
    assert.ok(offset + into.length <= BYTES);
    into.set(STORED.subarray(offset, offset + into.length));
  });
  for (let i = 0; i < 60; i++) {
    const offset = below(BYTES);
    await expectRange(file, offset, Math.min(BYTES - offset, below(2 * CHUNK_BYTES)));
  }
});

Deno.test("RemoteFile reads ahead in a long scan, and fails only at a block that is read", async () => {
  const fetched: number[] = [];
  const file = new RemoteFile("file", BYTES, (into, offset) => {
    fetched.push(offset / CHUNK_BYTES);
    into.set(STORED.subarray(offset, offset + into.length));
    return offset < 10 * CHUNK_BYTES ? Promise.resolve() : Promise.reject(new Error("damaged"));
  });
  await expectRange(file, 0, 2 * CHUNK_BYTES);
  assert.deepEqual(fetched, [0, 1]);
  await expectRange(file, 2 * CHUNK_BYTES, 8 * CHUNK_BYTES);
  assert.deepEqual(fetched, [...Array(12).keys()]);
  await assert.rejects(expectRange(file, 10 * CHUNK_BYTES, 1), /damaged/);
});
