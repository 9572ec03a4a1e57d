// A read of 1,000 IDs with five live columns, against one of the loaded columns and an HMATRIX of those
// five. The requests are encoded beforehand, and the two calls are sent together.
import { connect, encodeCommands } from "../../tests/support/clients/resp_client.ts";
import { packedIds } from "../../tests/support/data/versioned_tables.ts";
import { startServer } from "../../tests/support/servers/server.ts";
import { median } from "../peers/report/statistics.ts";
import { LOADED, loadFloats, randomIds } from "./float_table.ts";

const ID_COUNT = 1000;
const LIVE = ["a", "b", "c", "d", "e"];
/** The types of the live columns, and a row's text for each. */
const KINDS: Readonly<Record<string, () => string>> = {
  float32: () => Math.random().toFixed(6),
  int64: () => `${Math.floor(Math.random() * 5000)}`,
};

export async function measureLiveColumns(rowCount: number, readCount: number): Promise<void> {
  console.log("\n| live type | joined, µs | TABLE.GET and HMATRIX, µs |\n|---|---|---|");
  for (const [type, textOf] of Object.entries(KINDS)) {
    await using server = await startServer({ workers: 1, flags: ["--maxmemory", "2gb"] });
    using client = await connect(server.port);
    const declared = LIVE.map((name) => `${name}:${type}`).join();
    await loadFloats(
      server,
      rowCount,
      LOADED.length,
      "--live",
      "user:{id}",
      "--live-columns",
      declared,
    );
    for (let first = 0; first < rowCount; first += ID_COUNT) {
      await client.pipeline(Array.from({ length: ID_COUNT }, (_, i) => {
        return ["HSET", `user:${first + i}`, ...LIVE.flatMap((name) => [name, textOf()])];
      }));
    }
    const times: number[][] = [[], []];
    for (let read = 0; read < 2 * readCount; read++) {
      const calls = callsFor(randomIds(ID_COUNT, rowCount), read % 2 === 0);
      const request = encodeCommands(calls);
      const startMs = performance.now();
      await client.send(request);
      for (const _ of calls) await client.reply();
      times[read % 2].push(1000 * (performance.now() - startMs));
    }
    console.log(`| ${type} | ${times.map((each) => median(each).toFixed(0)).join(" | ")} |`);
  }
}

function callsFor(ids: readonly bigint[], isJoined: boolean): (string | Uint8Array)[][] {
  const packed = ["FP32", "PACKED", `${ids.length}`, packedIds(ids)];
  if (isJoined) return [["TABLE.GET", "users", ...packed]];
  const keys = ids.map((id) => `user:${id}`);
  return [
    ["TABLE.GET", "users", "COLUMNS", `${LOADED.length}`, ...LOADED, ...packed],
    ["HMATRIX", `${keys.length}`, ...keys, "FP32", "TEXT", "FIELDS", `${LIVE.length}`, ...LIVE],
  ];
}
