// The time of `mayfly table update` for some shares of a table's rows, beside a whole load of the table,
// and beside Redis, which gets only the changed rows, as packed strings.
import assert from "node:assert/strict";
import { connect } from "../../tests/support/clients/resp_client.ts";
import { type Columns, writeParquet } from "../../tests/support/data/parquet_files.ts";
import { BY_ID } from "../../tests/support/data/versioned_tables.ts";
import { DataDirectory } from "../../tests/support/servers/data_directory.ts";
import { needsReference, startReference } from "../../tests/support/servers/redis_server.ts";
import { useBundle } from "../../tests/support/servers/serve_task.ts";
import { runMayfly, startServer } from "../../tests/support/servers/server.ts";
import { median } from "../peers/report/statistics.ts";

const ROUNDS = 3;
const PART_ROWS = 250_000;
const MSET_ROWS = 1000;
const TOOL_MS_MAX = 1_200_000;

interface Shape {
  /** Its rows, as a share of `--rows`. */
  readonly share: number;
  /** The length of a row in Redis. */
  readonly packedBytes: number;
  columnsOf(ids: readonly number[]): Columns;
}

const SHAPES: Readonly<Record<string, Shape>> = {
  "50 float32": {
    share: 1,
    packedBytes: 200,
    columnsOf: (ids) => ({ id: ids.map(BigInt), ...floats(50, ids.length) }),
  },
  "mixed, string keys": {
    share: 0.2,
    packedBytes: 70,
    columnsOf: (ids) => ({
      id: ids.map((id) => `user-${id}`),
      ...floats(10, ids.length),
      count: ids.map(() => Math.random() < 0.1 ? null : BigInt(below(1e6))),
      flag: ids.map(() => Math.random() < 0.5),
      city: ids.map(() => `city-${below(1e4)}`),
      seen: ids.map(() => new Date(below(1e12))),
    }),
  },
};

function below(end: number): number {
  return Math.floor(Math.random() * end);
}

function floats(columnCount: number, rowCount: number): Columns {
  const column = (): Float32Array => new Float32Array(rowCount).map(Math.random);
  return Object.fromEntries(Array.from({ length: columnCount }, (_, i) => [`f${i}`, column()]));
}

/** Writes the rows whose IDs are multiples of `step` as a folder, and returns its path. */
function writeRows(folder: DataDirectory, shape: Shape, rowCount: number, step: number): string {
  for (let first = 0; first * step < rowCount; first += PART_ROWS) {
    const length = Math.min(PART_ROWS, Math.ceil(rowCount / step) - first);
    const ids = Array.from({ length }, (_, i) => (first + i) * step);
    writeParquet(folder, `${step}/${first}.parquet`, shape.columnsOf(ids), { statistics: false });
  }
  return `${folder.path}/${step}`;
}

export async function measureUpdates(rowCountMax: number): Promise<void> {
  useBundle();
  console.log("\n| seconds | whole load | one row | 1 % | half |");
  console.log("|---|---|---|---|---|");
  const show = (what: string, seconds: readonly number[]): void =>
    console.log(`| ${what} | ${seconds.map((it) => it.toPrecision(3)).join(" | ")} |`);
  for (const [name, shape] of Object.entries(SHAPES)) {
    const rowCount = Math.ceil(rowCountMax * shape.share);
    const steps = [1, rowCount, 100, 2];
    show(`${rowCount} × ${name}`, await timeTools(shape, rowCount, steps));
    if (needsReference().ignore) continue;
    show("Redis", await timeRedis(shape, steps.map((step) => Math.ceil(rowCount / step))));
  }
}

/** Returns the median seconds of a refresh, and then of each update. */
async function timeTools(shape: Shape, rowCount: number, steps: number[]): Promise<number[]> {
  using folder = new DataDirectory();
  using data = new DataDirectory();
  await using server = await startServer({ flags: data.flags("interval") });
  const commands = steps.map((step) => {
    const path = writeRows(folder, shape, rowCount, step);
    return step === 1 ? ["load", "users", path, ...BY_ID] : ["update", "users", path];
  });
  const time = async (words: readonly string[]): Promise<number> => {
    const startMs = performance.now();
    const args = ["table", ...words, "-p", `${server.port}`];
    const { code, stderr } = await runMayfly(args, { timeoutMs: TOOL_MS_MAX });
    assert.equal(code, 0, stderr);
    return (performance.now() - startMs) / 1000;
  };
  await time(commands[0]);
  const times = commands.map((): number[] => []);
  for (let round = 0; round < ROUNDS; round++) {
    for (const [i, words] of commands.entries()) times[i].push(await time(words));
  }
  return times.map(median);
}

async function timeRedis({ packedBytes }: Shape, counts: readonly number[]): Promise<number[]> {
  await using redis = await startReference({ isLogged: true });
  using client = await connect(redis.port, { timeoutMs: TOOL_MS_MAX });
  const row = new Uint8Array(packedBytes);
  const times: number[] = [];
  for (const count of counts) {
    const startMs = performance.now();
    for (let first = 0; first < count; first += MSET_ROWS) {
      const length = Math.min(MSET_ROWS, count - first);
      await client.command(
        "MSET",
        ...Array.from({ length }, (_, i) => [`${first + i}`, row]).flat(),
      );
    }
    times.push((performance.now() - startMs) / 1000);
  }
  return times;
}
