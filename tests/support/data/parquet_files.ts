// Writes Parquet files for tests, and imports them.
import assert from "node:assert/strict";
import { dirname, join } from "node:path";
import { parquetWriteBuffer } from "hyparquet-writer";
import { connect, plain } from "../clients/resp_client.ts";
import { runHere } from "../servers/tool_run.ts";

type WriteOptions = Omit<Parameters<typeof parquetWriteBuffer>[0], "columnData">;
type Server = { readonly port: number };

/** Columns by name. A bigint is an int64, and a number is a float64 unless its array is typed. */
export type Columns = Record<string, unknown[] | Float32Array | Float64Array>;

export const USER_KEY = ["--key", "user:{id}"];

/** Writes `folder/name`, and returns that path. */
export function writeParquet(
  folder: { readonly path: string },
  name: string,
  columns: Columns,
  options: WriteOptions = {},
): string {
  const columnData = Object.entries(columns).map(([name, data]) => {
    const isFloat = options.schema === undefined && Array.isArray(data) &&
      data.some((value) => typeof value === "number");
    return { name, data, ...isFloat ? { type: "DOUBLE" as const } : {} };
  });
  const path = join(folder.path, name);
  Deno.mkdirSync(dirname(path), { recursive: true });
  Deno.writeFileSync(path, new Uint8Array(parquetWriteBuffer({ columnData, ...options })));
  return path;
}

/** Returns the integers `[from, to)`. */
export function ids(from: number, to: number): bigint[] {
  return Array.from({ length: to - from }, (_, i) => BigInt(from + i));
}

/** Runs `mayfly import`, checks its exit code, and returns its output, its warnings and its error. */
export async function imports(
  expected: number,
  server: Server,
  ...args: string[]
): Promise<string> {
  const { code, stdout, warnings, error } = await runHere(
    "import",
    ...args,
    "-p",
    `${server.port}`,
  );
  const text = [stdout, ...warnings, error].join("");
  assert.equal(code, expected, `${args.join(" ")}: ${text}`);
  return text;
}

/** Returns the fields of every hash in a database. A key of another type has its type. */
export async function hashesOf({ port }: Server, database = 0): Promise<Record<string, unknown>> {
  using client = await connect(port);
  await client.command("SELECT", `${database}`);
  const hashes: Record<string, unknown> = {};
  for (const key of plain(await client.command("KEYS", "*")) as string[]) {
    const [type, pairs] = (await client.pipeline([["TYPE", key], ["HGETALL", key]])).map(plain);
    hashes[key] = !Array.isArray(pairs) ? type : Object.fromEntries(
      pairs.flatMap((word, i) => i % 2 === 0 ? [[word, pairs[i + 1]]] : []),
    );
  }
  return hashes;
}
