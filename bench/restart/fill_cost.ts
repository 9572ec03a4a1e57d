// Measures the CPU time of filling a new server with 1 GiB of large values, without persistence.
import { randomBytes } from "node:crypto";
import type { Peer } from "../peers/servers/peers.ts";
import { MeasuredServer } from "../search/measured_server.ts";
import { isToy } from "../toy_size.ts";
import { type Cost, quietCpuMs } from "./restart_cost.ts";

const FILL_BYTES = isToy ? 2 ** 25 : 2 ** 30;

export async function measureFill(peer: Peer, valueBytes: number): Promise<Cost> {
  const process = await peer.start({ workers: "default", maxmemoryBytes: 2 ** 32 });
  try {
    using server = await MeasuredServer.connect(process.port);
    const value = randomBytes(valueBytes);
    const startMs = await quietCpuMs(server.pid);
    for (let i = 0; i < FILL_BYTES / valueBytes; i++) await server.ask("SET", `k${i}`, value);
    return { cpuMs: await quietCpuMs(server.pid) - startMs };
  } finally {
    await process.stop();
  }
}
