// Measures the CPU time of filling a new server with 1 GiB of large values, without persistence.
import { randomBytes } from "node:crypto";
import { sleep } from "../../src/runtime/sleep.ts";
import type { Peer } from "../peers/servers/peers.ts";
import { MeasuredServer } from "../search/measured_server.ts";
import { isToy } from "../toy_size.ts";
import { type Cost, quietCpuMs } from "./restart_cost.ts";

const FILL_BYTES = isToy ? 2 ** 25 : 2 ** 30;
/** Within this time mayfly loads Lua and compacts its heaps, which belongs to its start. */
const STARTUP_WORK_MS = 4000;

export async function measureFill(peer: Peer, valueBytes: number): Promise<Cost> {
  const process = await peer.start({ workers: "default", maxmemoryBytes: 2 ** 32 });
  try {
    using server = await MeasuredServer.connect(process.port);
    const value = randomBytes(valueBytes);
    if (!isToy) await sleep(STARTUP_WORK_MS);
    const startMs = await quietCpuMs(server.pid);
    for (let i = 0; i < FILL_BYTES / valueBytes; i++) await server.ask("SET", `k${i}`, value);
    return { cpuMs: await quietCpuMs(server.pid) - startMs };
  } finally {
    await process.stop();
  }
}
