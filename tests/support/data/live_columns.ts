// A table with a live column of each type, and the replies that any server must give for it.
import assert from "node:assert/strict";
import { tableFromIPC, Vector } from "apache-arrow";
import { type Argument, connect, plain } from "../clients/resp_client.ts";
import { loadColumns } from "./versioned_tables.ts";

type Server = { readonly port: number };

export const LIVE_FILE = {
  id: [1n, 2n, 3n, 4n, 5n],
  spend: Float32Array.of(0.5, 1.5, 2.5, 3.5, 4.5),
  city: ["Ulm", "Lagos", null, "Lima", "Oslo"],
  isNew: [true, false, null, true, true],
};
export const LIVE_FLAGS: readonly string[] = [
  ...["--live", "user:{id}", "--live-columns"],
  "clicks:int64,spend:float32,city:string,isNew:bool,score:float64,raw:bytes,taste:float32[2]",
];
const TASTE = new Uint8Array(Float32Array.of(0.25, -1).buffer);
const SPEND = new Uint8Array(Float32Array.of(0.75).buffer);
const LONG_TEXT = "ł".repeat(100_000);
const NOT_UTF8 = Uint8Array.of(0xc3, 0x28);
const WRITES: readonly (readonly Argument[])[] = [
  ["HSET", "user:1", "clicks", "-9007199254740993", "spend", "nan", "city", "", "isNew", "False"],
  ["HSET", "user:1", "score", "1e300", "raw", NOT_UTF8, "taste", TASTE, "other", "x"],
  ["HSET", "user:3", "clicks", "1.5", "spend", "1e39", "city", NOT_UTF8, "isNew", "2"],
  ["HSET", "user:3", "score", "", "raw", "kept", "taste", "short"],
  ["SET", "user:4", "no hash"],
  ["HSET", "user:5", "city", LONG_TEXT, "raw", "x".repeat(4 * 2 ** 20)],
  ["HSET", "user:8", "clicks", "8", "isNew", "1"],
  ["HSETROWS", "1", "user:8", "FIELDS", "1", "spend", "FP32", SPEND],
];
const IDS = ["IDS", "1", "2", "3", "4", "5", "8", "9"];
const NAMES = ["spend", "city", "isNew", "clicks", "score", "raw", "taste", "_status"];
const ROWS: readonly unknown[][] = [
  [NaN, "", false, -9007199254740993n, 1e300, [...NOT_UTF8], [0.25, -1], 1],
  [1.5, "Lagos", false, null, null, null, null, 1],
  [null, null, null, null, null, [...new TextEncoder().encode("kept")], null, 2],
  [null, null, null, null, null, null, null, 2],
  [4.5, LONG_TEXT, true, null, null, null, null, 2],
  [0.75, null, true, 8n, null, null, null, 0],
  [null, null, null, null, null, null, null, 0],
];

/** The server must take writes for any key. */
export async function loadLiveTable(server: Server, folder: { path: string }): Promise<void> {
  await loadColumns(0, server, folder, LIVE_FILE, ...LIVE_FLAGS);
  using client = await connect(server.port);
  for (const write of WRITES) assert.doesNotMatch(`${plain(await client.command(...write))}`, /^-/);
}

export async function checkLiveTable({ port }: Server): Promise<void> {
  using client = await connect(port);
  const get = (...args: string[]) => client.command("TABLE.GET", "users", ...args);
  const rows = tableFromIPC(await get("ARROW", ...IDS) as Uint8Array);
  const listed = (cell: unknown): unknown =>
    cell instanceof Vector || cell instanceof Uint8Array ? [...cell] : cell;
  assert.deepEqual(rows.schema.fields.map(({ name }) => name), NAMES);
  assert.deepEqual(rows.toArray().map((row) => row.toArray().map(listed)), ROWS);

  const numbers = ["COLUMNS", "4", "taste", "spend", "id", "isNew"];
  for (const [format, Floats] of [["FP32", Float32Array], ["FP64", Float64Array]] as const) {
    const [matrix, statuses] = await get(...numbers, format, ...IDS) as Uint8Array[];
    assert.deepEqual([...statuses], [1, 1, 2, 2, 1, 0, 0]);
    assert.deepEqual(
      [...new Floats(Uint8Array.from(matrix).buffer)],
      [
        [0.25, -1, NaN, 1, 0],
        [NaN, NaN, 1.5, 2, 0],
        [NaN, NaN, NaN, 3, NaN],
        [NaN, NaN, NaN, 4, NaN],
        [NaN, NaN, 4.5, 5, 1],
        [NaN, NaN, 0.75, NaN, 1],
        [NaN, NaN, NaN, NaN, NaN],
      ].flat(),
    );
  }
  assert.deepEqual(plain(await get("COLUMNS", "1", "spend", "WITHVERSION", "IDS", "2", "8", "9")), [
    [["spend", "1.5", "_status", 1], ["spend", "0.75", "_status", 0], null],
    1,
  ]);
  assert.deepEqual(plain(await get("COLUMNS", "1", "id", "IDS", "4", "8")), [["id", 4], null]);
}
