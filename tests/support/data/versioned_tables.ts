// Runs `mayfly table`, and reads the rows of its tables.
import assert from "node:assert/strict";
import { connect, plain } from "../clients/resp_client.ts";
import { until } from "../polling.ts";
import { ask, untilReply } from "../servers/node_group.ts";
import { runHere } from "../servers/tool_run.ts";
import { type Columns, ids, writeParquet } from "./parquet_files.ts";

type Server = { readonly port: number };
type Folder = { readonly path: string };

export const BY_ID: readonly string[] = ["--key", "id"];

/** Runs `mayfly table`, checks its exit code, and returns its output and its error. */
export async function table(expected: number, server: Server, ...args: string[]): Promise<string> {
  const { code, stdout, warnings, error } = await runHere("table", ...args, "-p", `${server.port}`);
  const text = [stdout, ...warnings, error].join("");
  assert.equal(code, expected, `${args.join(" ")}: ${text}`);
  return text;
}

/** Writes a file whose every row has the number `night`, and a text of its ID and that number. */
export function nightFile(folder: Folder, night: number, rowCount: number, textBytes = 8): string {
  const id = ids(0, rowCount);
  return writeParquet(folder, `night-${night}-${rowCount}.parquet`, {
    id,
    night: new Float32Array(rowCount).fill(night),
    text: id.map((each) => `${each}/${night}`.padEnd(textBytes)),
  });
}

/** Loads columns by their `id` into a table, and returns the tool's text. */
export function loadColumns(
  expected: number,
  server: Server,
  folder: Folder,
  columns: Columns,
  ...flags: string[]
): Promise<string> {
  const path = writeParquet(folder, `${crypto.randomUUID()}.parquet`, columns);
  const key = flags.includes("--key") ? [] : BY_ID;
  return table(expected, server, "load", "users", path, ...key, ...flags);
}

export function packedIds(values: readonly bigint[]): Uint8Array {
  return new Uint8Array(BigInt64Array.from(values).buffer);
}

/** Reads the first rows of a table from `nightFile()`, checks that they have one night, and returns it. */
export async function nightOf(server: Server, rowCount: number, name = "users"): Promise<number> {
  using client = await connect(server.port);
  const reply = await client.command(
    ...["TABLE.GET", name, "COLUMNS", "1", "night", "FP32", "PACKED", `${rowCount}`],
    packedIds(ids(0, rowCount)),
  );
  if (!Array.isArray(reply)) assert.fail(`${plain(reply)}`);
  const nights = new Set(new Float32Array(Uint8Array.from(reply[0] as Uint8Array).buffer));
  assert.equal(nights.size, 1, `the rows are of the nights ${[...nights]}`);
  return [...nights][0];
}

export async function tableKeys(server: Server, name = "users"): Promise<string[]> {
  return (await ask(server, "KEYS", `mayfly-table:${name}:*`) as string[]).sort();
}

export function untilKeys(server: Server, count: number): Promise<unknown> {
  return until("keys arrive", async () => Number(await ask(server, "DBSIZE")) > count);
}

/** Returns the names of the tables' files in a data directory, including unfinished ones. */
export function tableFilesIn({ path }: Folder): string[] {
  const names = [...Deno.readDirSync(path)].map(({ name }) => name);
  return names.filter((name) => /^(?:snapshot-)?table-/.test(name)).sort();
}

/** Returns the number and the state of each version, such as `1 previous`. */
export async function statesOf(server: Server, name = "users"): Promise<string[]> {
  const info = `${await ask(server, "TABLE.INFO", name)}`;
  return [...info.matchAll(/version,(\d+),.*?,state,([a-z ]+)/g)].map(([, n, it]) => `${n} ${it}`);
}

export function untilWriting(server: Server, name = "users"): Promise<unknown> {
  return untilReply(server, /load_phase,writing/, "TABLE.INFO", name);
}
