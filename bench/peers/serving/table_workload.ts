// A table of float32: the time to load and read it from Python, its sizes, and a restart's CPU time.
import { Connection } from "../../../src/cli/client/connection.ts";
import { openTcp } from "../../../src/cli/client/socket.ts";
import { FLOAT_TEXT_BYTES_MAX, writeFloatText } from "../../../src/bytes/float_text.ts";
import { pythonWith } from "../../../tests/support/needs.ts";
import { sendRequests } from "../load/request_loader.ts";
import { untilCompacted } from "../servers/compaction.ts";
import type { Peer, RunningServer, StartOptions } from "../servers/peers.ts";
import { settledCpuUs } from "../servers/process_cpu.ts";
import {
  type Bench,
  DEFAULT_SETTINGS,
  type Sample,
  withServer,
  type WorkloadGroup,
} from "../workloads/workload.ts";
import { withCommand, withServers } from "./contenders.ts";
import { runScript } from "./python_client.ts";

const GROUP = "tables";
/** The rows that HSET writes repeat this many values, because printing floats is slow. */
const TEXT_COUNT = 10_007;
const DEVIATION = 9;

interface Table {
  readonly rows: number;
  readonly names: readonly string[];
}

export const TABLE_GROUP: WorkloadGroup = {
  name: GROUP,
  summary: "HSETROWS and HMATRIX on tables of 10 and 50 float32 from Python, against MSET and " +
    "MGET of packed rows in Redis; bytes per row; restarts. An older mayfly gets HSET",
  run: async (bench) => {
    const python = pythonWith("numpy", "redis", "hiredis");
    if (python === null) {
      return bench.say(`${GROUP} is left out: no python3 on PATH has numpy, redis and hiredis`);
    }
    const listOf = (length: number, name: (i: number) => string): string[] =>
      Array.from({ length }, (_, i) => name(i));
    await measureTable(bench, python, {
      rows: bench.sizes.manyKeys,
      names: listOf(10, (i) => `feature_${i}`),
    });
    await measureTable(bench, python, {
      rows: bench.sizes.manyHashes,
      names: listOf(50, (i) => `user_activity_${`${i}`.padStart(3, "0")}_7d`),
    });
  },
};

async function measureTable(bench: Bench, python: string, table: Table): Promise<void> {
  const record = (run: number, name: string, peer: Peer, figures: Sample["figures"]): void => {
    const workload = `${GROUP} ${table.names.length} ${name}`;
    bench.record({ run, group: GROUP, workload, server: peer.name, driver: "python", figures });
  };
  const recordSizes = async (server: RunningServer, suffix: string): Promise<void> => {
    for (const [name, bytes] of Object.entries(await savedSizes(server))) {
      record(1, name + suffix, server.peer, { bytesPerKey: bytes / table.rows });
    }
  };
  const mayflies = bench.peers.filter(({ name }) => name.startsWith("mayfly"));
  const able = await withCommand(bench, mayflies, "HSETROWS");
  const kept = mayflies.map((peer) => keepingData(peer, table));
  const loaded = kept.filter((_, i) => able.includes(mayflies[i]));
  const redis = bench.peers.filter(({ name }) => name === "redis");
  await withServers(bench, [...loaded, ...redis], GROUP, async (servers) => {
    await runScript(bench, servers, GROUP, python, "table_client.py", table);
    for (const server of servers) await recordSizes(server, "");
  });
  for (const [i, peer] of kept.entries()) {
    const written = loaded.includes(peer) ? mayflies[i] : peer;
    await withServer(bench, written, GROUP, DEFAULT_SETTINGS, async (server) => {
      await writeTexts(server, table);
      await recordSizes(server, " after HSET");
    });
  }
  for (let run = 1; run <= bench.sizes.runs; run++) {
    for (const peer of kept) {
      await withServer(bench, peer, GROUP, DEFAULT_SETTINGS, async ({ pid }) => {
        record(run, "restart", peer, { cpuUsPerOp: await settledCpuUs(pid) / table.rows });
      });
    }
  }
}

/** Returns the peer with one data directory for all of its starts. */
function keepingData(peer: Peer, { names }: Table): Peer {
  const dataName = `${GROUP}-${peer.name}-${names.length}`;
  return { ...peer, start: (options: StartOptions) => peer.start({ ...options, dataName }) };
}

/** Writes normally distributed values, with the fewest digits that give the same float32. */
function writeTexts({ port }: RunningServer, { rows, names }: Table): Promise<void> {
  const text = new Uint8Array(FLOAT_TEXT_BYTES_MAX);
  const texts = Array.from({ length: TEXT_COUNT }, () => {
    const radius = Math.sqrt(-2 * Math.log(1 - Math.random()));
    const value = Float32Array.of(DEVIATION * radius * Math.cos(2 * Math.PI * Math.random()));
    const length = writeFloatText(new DataView(value.buffer), 0, value.byteLength, text, 0);
    return String.fromCharCode(...text.subarray(0, length));
  });
  return sendRequests(port, rows, (row) => {
    const words = ["HSET", `user:${row}`];
    names.forEach((name, i) => words.push(name, texts[(row * names.length + i) % TEXT_COUNT]));
    return words;
  });
}

async function savedSizes({ port }: RunningServer): Promise<Record<string, number>> {
  const open = () => openTcp({ hostname: "127.0.0.1", port });
  using connection = new Connection({ name: `port ${port}`, login: null, open });
  await connection.open();
  await untilCompacted({ port });
  await connection.ask(["SAVE"]);
  const info = `${await connection.ask(["INFO"])}`;
  // Redis does not report the size of its snapshot.
  const fields = info.matchAll(/^(?:used_(memory)|(snapshot)_bytes):(\d+)/gm);
  return Object.fromEntries(fields.map((match) => [match[1] ?? match[2], Number(match[3])]));
}
