// suite: long
// The memory and the turns of large reads of a table, and the memory of its loader.
import assert from "node:assert/strict";
import { tableFromIPC } from "apache-arrow";
import { type Argument, connect, encodeCommand, plain } from "../../support/clients/resp_client.ts";
import { ids, writeParquet } from "../../support/data/parquet_files.ts";
import { arrowRead } from "../../support/data/resident_tables.ts";
import {
  BY_ID,
  loadColumns,
  nightFile,
  packedIds,
  table,
} from "../../support/data/versioned_tables.ts";
import { needsLinux } from "../../support/needs.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask, untilReply } from "../../support/servers/node_group.ts";
import { anonymousPeakMib, resetPeak, statusMib } from "../../support/servers/process_memory.ts";
import { MayflyProcess, type RunningServer, startServer } from "../../support/servers/server.ts";

const LINUX = needsLinux("/proc");
const ROWS = 1000;

async function serverWithRows(textBytes: number, ...flags: string[]): Promise<RunningServer> {
  using folder = new DataDirectory();
  const server = await startServer({ workers: 1, flags });
  await table(0, server, "load", "users", nightFile(folder, 1, ROWS, textBytes), ...BY_ID);
  return server;
}

function readOf(count: number, ...options: string[]): Argument[] {
  const values = Array.from({ length: count }, (_, i) => BigInt(i % ROWS));
  return ["TABLE.GET", "users", ...options, "PACKED", `${count}`, packedIds(values)];
}

Deno.test("a large read lets others run between its steps", async () => {
  await using server = await serverWithRows(8);
  using reader = await connect(server.port);
  using other = await connect(server.port);
  await other.command("CONFIG", "RESETSTAT");
  const reading = reader.command(...readOf(3_000_000, "ARROW"));
  // A read counts its hits at its end.
  let isBetweenSteps = false;
  let stats = "";
  while (!stats.includes("keyspace_hits:3000000")) {
    const [clients, info] = await other.pipeline([["CLIENT", "LIST"], ["INFO", "stats"]]);
    stats = `${plain(info)}`;
    isBetweenSteps ||= /cmd=table\.get/.test(`${plain(clients)}`) &&
      /keyspace_hits:0\r/.test(stats);
  }
  assert.ok(isBetweenSteps);
  assert.ok(await reading instanceof Uint8Array);
});

Deno.test("a reply above the client's limit is refused in every format", async () => {
  await using server = await serverWithRows(1000, "--client-output-bytes-max", "1mb");
  using client = await connect(server.port);
  for (
    const call of [readOf(2000), readOf(2000, "ARROW"), readOf(2e5, "COLUMNS", "1", "id", "FP64")]
  ) {
    assert.match(`${plain(await client.command(...call))}`, /^-TOOLARGE /);
  }
});

Deno.test("large reads wait for memory, and clients that leave free theirs", LINUX, async () => {
  await using server = await serverWithRows(1000, "--maxmemory", "64mb");
  const call = readOf(20_000, "ARROW");
  const read = async (): Promise<number> => {
    using client = await connect(server.port, { timeoutMs: 120_000 });
    return (await client.command(...call) as Uint8Array).length;
  };
  const length = await read();
  resetPeak(server);
  const beforeMib = anonymousPeakMib(server);
  for (let i = 0; i < 30; i++) {
    using leaving = await connect(server.port);
    await leaving.send(encodeCommand(call));
  }
  assert.deepEqual(await Promise.all(Array.from({ length: 30 }, read)), Array(30).fill(length));
  await untilReply(server, /connected_clients:1\r/, "INFO", "clients");
  // All replies together have 1,200 MB.
  const addedMib = anonymousPeakMib(server) - beforeMib;
  assert.ok(addedMib < 250, `${addedMib} MiB`);
});

Deno.test("the loader's memory does not grow with the rows", LINUX, async () => {
  using folder = new DataDirectory();
  await using server = await startServer({ flags: ["--maxmemory", "1gb"] });
  const id = ids(0, 600_000);
  const text = Array(id.length).fill("x".repeat(1000));
  const path = writeParquet(folder, "large.parquet", { id, text });
  const loader = new MayflyProcess([
    "table",
    "load",
    "users",
    path,
    ...BY_ID,
    "-p",
    `${server.port}`,
  ], {});
  let peakMib = 0;
  let code: number | null = null;
  while (code === null) {
    try {
      peakMib = Math.max(peakMib, statusMib(loader, "VmHWM"));
    } catch {
      // The process has just ended.
    }
    code = await loader.exitWithin(20);
  }
  assert.equal(code, 0, loader.output().stderr);
  assert.match(`${await ask(server, "TABLE.INFO", "users")}`, /rows,600000,bytes,6\d{8},/);
  assert.ok(peakMib > 0 && peakMib < 512, `${peakMib} MiB`);
});

Deno.test("one long row neither shrinks a read's later steps nor inflates its reservation", async () => {
  using folder = new DataDirectory();
  await using server = await startServer({ workers: 1, flags: ["--maxmemory", "256mb"] });
  const id = ids(0, 20_000);
  const text = id.map((each) => each < 3n ? "x".repeat(4_000_000) : "x");
  await loadColumns(0, server, folder, { id, text });
  using stalled = await connect(server.port);
  using client = await connect(server.port);
  await client.command("CONFIG", "RESETSTAT");
  await stalled.send(encodeCommand(arrowRead(id)));
  await untilReply(server, /keyspace_hits:20000\r/, "INFO", "stats");
  const call = arrowRead(id.slice(2));
  const [stream] = (await client.pipeline([["MULTI"], call, ["EXEC"]])).at(-1) as Uint8Array[];
  assert.deepEqual(await client.command(...call), stream);
  const { batches, numRows } = tableFromIPC(stream);
  assert.equal(numRows, id.length - 2);
  assert.ok(batches.length < 20, `${batches.length} batches`);
});
