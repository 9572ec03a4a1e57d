// suite: long
// Replies and versions whose offsets exceed those of one buffer.
import assert from "node:assert/strict";
import { RecordBatchReader } from "apache-arrow";
import { connect, encodeCommand } from "../../support/clients/resp_client.ts";
import { ids } from "../../support/data/parquet_files.ts";
import {
  arrowRead,
  diskReads,
  infoNumber,
  nightIn,
  readNight,
} from "../../support/data/resident_tables.ts";
import { BY_ID, loadColumns, nightFile, table } from "../../support/data/versioned_tables.ts";
import { needsLinux } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask } from "../../support/servers/node_group.ts";
import { statusMib } from "../../support/servers/process_memory.ts";
import { type ServerOptions, startServer } from "../../support/servers/server.ts";

const LINUX = needsLinux("/proc");

Deno.test("an Arrow reply above 2 GiB is right, unless one batch is that long", async () => {
  using folder = new DataDirectory();
  const flags = ["--maxmemory", "4gb", "--client-output-bytes-max", "4gb"];
  await using server = await startServer({ workers: 1, flags });
  await loadColumns(0, server, folder, { id: [1n], text: ["x".repeat(4_000_000)], score: [0.75] });
  const repeated = ["COLUMNS", "600", ...Array(600).fill("text"), "ARROW", "IDS", "1"];
  assert.match(`${await ask(server, "TABLE.GET", "users", ...repeated)}`, /^-TOOLARGE .* 2 GiB/);
  const count = 540;
  using connection = await Deno.connect({ hostname: "127.0.0.1", port: server.port });
  await connection.write(encodeCommand(arrowRead(Array(count).fill(1n))));
  let isHeader = true;
  const stream = connection.readable.pipeThrough(
    new TransformStream<Uint8Array, Uint8Array>({
      transform(bytes, next): void {
        next.enqueue(isHeader ? bytes.subarray(bytes.indexOf(10) + 1) : bytes);
        isHeader = false;
      },
    }),
  );
  const scores: number[] = [];
  for await (const batch of await RecordBatchReader.from(stream)) {
    scores.push(...batch.getChild("score")!);
  }
  assert.deepEqual(scores, Array(count).fill(0.75));
});

Deno.test(
  "a version of several segments shares its index, and returns its memory",
  LINUX,
  async () => {
    using folder = new DataDirectory();
    const rowCount = 140_000;
    const wanted = ids(0, 500).map((i) => i * 283n);
    const options = (maxmemory: string): ServerOptions => ({
      workers: 2,
      flags: [...folder.flags("never"), "--maxmemory", maxmemory],
    });
    {
      await using server = await startServer(options("1gb"));
      await table(0, server, "load", "users", nightFile(folder, 1, rowCount, 4000), ...BY_ID);
      await readNight(server, wanted, rowCount);
      assert.equal(await diskReads(server), 0);
      assert.ok(await infoNumber(server, "used_memory_tables") > 2 ** 29);
      await ask(server, "CONFIG", "SET", "maxmemory", "64mb");
      await until("the memory is returned", () => statusMib(server, "RssAnon") < 400);
    }
    await using server = await startServer(options("64mb"));
    using client = await connect(server.port);
    const replies = await client.pipeline([["MULTI"], arrowRead(wanted), ["EXEC"]]);
    nightIn((replies.at(-1) as Uint8Array[])[0], wanted, rowCount);
    const pageCount = Number(
      /,pages,(\d+)/.exec(`${await ask(server, "TABLE.INFO", "users")}`)![1],
    );
    const indexCount = async (): Promise<number> =>
      Math.floor(await infoNumber(server, "used_memory_unevictable") / (8 * pageCount));
    for (let i = 0; i < 8; i++) await readNight(server, wanted, rowCount);
    await until("the index is counted once", async () => await indexCount() === 1);
  },
);
