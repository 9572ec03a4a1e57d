// Measures how many items a server holds in a given amount of resident memory.
import { untilCompacted } from "../servers/compaction.ts";
import type { RunningServer } from "../servers/peers.ts";
import { processRssBytes } from "../servers/process_cpu.ts";
import { quietRssBytes, type Sample, type Sizes } from "../workloads/workload.ts";
import type { Fill } from "./item_load.ts";

export interface Reading {
  readonly count: number;
  readonly rssBytes: number;
}

const MIB = 1024 * 1024;
const SMALL_BYTES = 256 * MIB;
const LARGE_BYTES = 1024 * MIB;

/**
 * Returns the bytes per further item, which leave out a server's fixed overhead, and the items in
 * 256 MiB and 1 GiB, which include it. All lie on the line through the two readings.
 */
export function capacityFigures(small: Reading, large: Reading): Sample["figures"] {
  const bytesPerKey = (large.rssBytes - small.rssBytes) / (large.count - small.count);
  const countAt = (bytes: number): number => small.count + (bytes - small.rssBytes) / bytesPerKey;
  return { bytesPerKey, itemsIn256Mib: countAt(SMALL_BYTES), itemsIn1Gib: countAt(LARGE_BYTES) };
}

/** Fills the server until it takes 256 MiB and then 1 GiB, and reads its memory at rest each time. */
export async function measureCapacity(
  server: RunningServer,
  fill: Fill,
  sizes: Sizes,
): Promise<Sample["figures"]> {
  const fillTo = async (bytes: number, countMax: number): Promise<Reading> => {
    const count = await fill((count) => count < countMax && processRssBytes(server.pid) < bytes);
    await untilCompacted(server);
    return { count, rssBytes: await quietRssBytes(server, sizes) };
  };
  const small = await fillTo(SMALL_BYTES, sizes.itemsPerFillMax);
  return capacityFigures(small, await fillTo(LARGE_BYTES, small.count + sizes.itemsPerFillMax));
}
