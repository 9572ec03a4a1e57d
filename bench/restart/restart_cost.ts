// Writes a data set once, and measures the CPU time of starting on it. Servers end by kill -9.
import { existsSync } from "node:fs";
import { sleep } from "../../src/runtime/sleep.ts";
import { bytesOf } from "../../tests/support/data/synthetic_vectors.ts";
import { until } from "../../tests/support/polling.ts";
import type { Peer } from "../peers/servers/peers.ts";
import { settledCpuUs } from "../peers/servers/process_cpu.ts";
import { MeasuredServer } from "../search/measured_server.ts";
import { isToy } from "../toy_size.ts";
import { type DataSet, DIMENSIONS, vectorOf, VECTORS } from "./data_sets.ts";
import { untilCompacted } from "../peers/servers/compaction.ts";

export interface Cost {
  readonly cpuMs: number;
  readonly recall?: number;
}

const RECALL_QUERIES = 100;
const POLL_MS = 250;

export function isMayfly({ name }: Peer): boolean {
  return name.startsWith("mayfly");
}

/** All checkouts of mayfly start on the files of the first. */
function dataNameOf(peer: Peer, set: DataSet): string {
  return `${isMayfly(peer) ? "mayfly" : peer.name}-${set.name}`;
}

async function withServer<Result>(
  peer: Peer,
  set: DataSet,
  use: (server: MeasuredServer) => Promise<Result>,
): Promise<Result> {
  const dataName = dataNameOf(peer, set);
  const process = await peer.start({ workers: "default", fsync: "snapshot", dataName });
  try {
    using server = await MeasuredServer.connect(process.port);
    return await use(server);
  } finally {
    Deno.kill(process.pid, "SIGKILL");
    await process.stop();
  }
}

/** Writes the data set and a snapshot, unless an earlier run has. */
export async function prepare(peer: Peer, set: DataSet, dataDir: string): Promise<void> {
  const folder = `${dataDir}/${dataNameOf(peer, set)}`;
  if (existsSync(`${folder}.complete`)) return;
  await withServer(peer, set, async (server) => {
    const hasIndex = set === VECTORS && isMayfly(peer);
    await server.ask("FLUSHALL");
    await server.load(
      0,
      Math.ceil(set.count / (isToy ? 1000 : 1)),
      (i) => [set.command(i, isMayfly(peer))],
    );
    if (hasIndex) {
      const field = `v VECTOR HNSW 6 TYPE FLOAT32 DIM ${DIMENSIONS} DISTANCE_METRIC COSINE`;
      await server.ask(...`FT.CREATE i SCHEMA ${field}`.split(" "));
      await untilLinked(server);
    }
    await until("SAVE succeeds", () => server.ask("SAVE").catch(() => false));
    if (!hasIndex || isToy) return;
    const hasGraph = () => [...Deno.readDirSync(folder)].some(({ name }) => name.endsWith(".mfg"));
    await until("the graph is saved", hasGraph);
  });
  Deno.writeTextFileSync(`${folder}.complete`, "");
}

export function measureRestart(peer: Peer, set: DataSet): Promise<Cost> {
  return withServer(peer, set, async (server) => {
    const hasIndex = set === VECTORS && isMayfly(peer);
    if (hasIndex) await untilLinked(server);
    await untilCompacted(server);
    const cpuMs = await quietCpuMs(server.pid);
    return hasIndex ? { cpuMs, recall: await recallOf(server) } : { cpuMs };
  });
}

/** Returns a server's CPU time, once the work that follows its start has ended. */
export async function quietCpuMs(pid: number): Promise<number> {
  await settledCpuUs(pid);
  if (!isToy) await sleep(POLL_MS);
  return await settledCpuUs(pid) / 1000;
}

async function untilLinked(server: MeasuredServer): Promise<void> {
  await server.ask("FT.SEARCH", "i", "*", "LIMIT", "0", "0");
  while (!isToy && await server.info("i", "unlinked_vectors") > 0) await sleep(POLL_MS);
}

async function recallOf(server: MeasuredServer): Promise<number> {
  let found = 0;
  for (let i = 1; i <= RECALL_QUERIES; i++) {
    const rest = ["NOCONTENT", "PARAMS", "2", "v", bytesOf(vectorOf(-i))];
    const search = (how: string) =>
      server.ask<unknown[]>("FT.SEARCH", "i", `*=>[KNN 10 @v $v ${how}]`, ...rest);
    const exact = await search("HYBRID_POLICY ADHOC_BF");
    found += (await search("")).slice(1).filter((key) => exact.includes(key)).length;
  }
  return found / RECALL_QUERIES / 10;
}
