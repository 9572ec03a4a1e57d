// How a file's chunks leave JetStream.
import assert from "node:assert/strict";
import { ChunkStream } from "../../../../src/cluster/nats/chunk_stream.ts";
import type { JetStream } from "../../../../src/cluster/nats/jetstream_api.ts";

Deno.test("purge() deletes 16 MiB of chunks at a time, and then all that are left", async () => {
  const purges: unknown[] = [];
  const streams = {
    info: () => Promise.resolve({ state: { subjects: { file: 300 } } }),
    purge: (_: string, options: object) => Promise.resolve(purges.push(options)),
  };
  await new ChunkStream({ manager: { streams } } as unknown as JetStream, "files", 2 ** 17).purge(
    "file",
  );
  assert.deepEqual(purges, [
    { filter: "file", keep: 172 },
    { filter: "file", keep: 44 },
    { filter: "file" },
  ]);
});
