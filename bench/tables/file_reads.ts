// Reads of 1,000 IDs with 50 float32 from memory, from the kernel's cache and from the disk. The last are
// compared with fio's reads of 4 KiB, and with RocksDB in its client's own process, if they are installed.
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import {
  connect,
  encodeCommand,
  type RespClient,
} from "../../tests/support/clients/resp_client.ts";
import { dropCached, filesOf, untilResident } from "../../tests/support/data/resident_tables.ts";
import { packedIds } from "../../tests/support/data/versioned_tables.ts";
import { findProgram, pythonWith } from "../../tests/support/needs.ts";
import { DataDirectory } from "../../tests/support/servers/data_directory.ts";
import { startServer } from "../../tests/support/servers/server.ts";
import { median } from "../peers/report/statistics.ts";
import { loadFloats, randomIds } from "./float_table.ts";

const ID_COUNT = 1000;
const COLUMN_COUNT = 50;
/** Each uncached read begins with an empty cache, so there are fewer of them. */
const READS_PER_COLD_READ = 50;
const ROCKSDB_SCRIPT = fileURLToPath(new URL("rocksdb_reads.py", import.meta.url));

export async function measureFileReads(rowCount: number, readCount: number): Promise<void> {
  using folder = new DataDirectory();
  const flags = [...folder.flags("interval"), "--maxmemory", "2gb"];
  await using server = await startServer({ workers: 1, flags });
  using client = await connect(server.port);
  using other = await connect(server.port);
  await loadFloats(server, rowCount, COLUMN_COUNT);
  const [path] = filesOf(folder);
  const timeReads = async (count: number, before = (): void => {}): Promise<number> => {
    const times: number[] = [];
    for (let i = 0; i < count; i++) {
      before();
      times.push(await timeRead(client, rowCount));
    }
    return median(times);
  };
  const show = (what: string, ms: number | null): void =>
    console.log(`| ${what} | ${ms?.toFixed(2) ?? "not installed"} |`);
  console.log("\n| 1,000 random IDs of 50 float32 | ms |\n|---|---|");
  await untilResident(server, [1]);
  show("resident", await timeReads(readCount));
  await client.command("CONFIG", "SET", "maxmemory", `${Deno.statSync(path).size}`);
  await untilResident(server, []);
  show("from the kernel's cache", await timeReads(readCount));
  const coldCount = Math.ceil(readCount / READS_PER_COLD_READ);
  show("from the disk", await timeReads(coldCount, () => dropCached(path)));
  show("fio, at a depth of 128", fioMs(path));
  show("RocksDB's multi_get", rocksDbMs(rowCount, coldCount));
  const waits: number[] = [];
  for (let i = 0; i < coldCount; i++) {
    dropCached(path);
    waits.push(...await waitsDuring(other, timeRead(client, rowCount)));
  }
  const p99 = waits.sort((a, b) => a - b)[Math.floor(0.99 * waits.length)];
  show("another client's p99 beside reads from the disk", p99);
}

async function timeRead(client: RespClient, rowCount: number): Promise<number> {
  const ids = packedIds(randomIds(ID_COUNT, rowCount));
  const request = encodeCommand(["TABLE.GET", "users", "FP32", "PACKED", `${ID_COUNT}`, ids]);
  const startMs = performance.now();
  await client.send(request);
  assert.ok(Array.isArray(await client.reply()));
  return performance.now() - startMs;
}

/** Returns the times of one GET after another, until `work` has ended. */
async function waitsDuring(client: RespClient, work: Promise<unknown>): Promise<number[]> {
  const waits: number[] = [];
  let isDone = false;
  const done = work.finally(() => {
    isDone = true;
  });
  while (!isDone) {
    const startMs = performance.now();
    await client.command("GET", "other");
    waits.push(performance.now() - startMs);
  }
  await done;
  return waits;
}

function fioMs(path: string): number | null {
  const options = "--name=reads --readonly --rw=randread --direct=1 --ioengine=libaio --bs=4096 " +
    "--iodepth=128 --iodepth_batch=128 --iodepth_batch_complete_max=128 --runtime=2 --time_based " +
    "--output-format=json";
  const output = outputOf(findProgram("fio"), [`--filename=${path}`, ...options.split(" ")]);
  return output === null ? null : 1000 * ID_COUNT / JSON.parse(output).jobs[0].read.iops;
}

function rocksDbMs(rowCount: number, readCount: number): number | null {
  const numbers = [rowCount, 4 * COLUMN_COUNT, ID_COUNT, readCount];
  const output = outputOf(pythonWith("rocksdict"), [ROCKSDB_SCRIPT, ...numbers.map(String)]);
  return output === null ? null : Number(output);
}

function outputOf(program: string | null, args: string[]): string | null {
  if (program === null) return null;
  const { success, stdout } = new Deno.Command(program, { args, stderr: "inherit" }).outputSync();
  assert.ok(success, `${program} failed`);
  return new TextDecoder().decode(stdout);
}
