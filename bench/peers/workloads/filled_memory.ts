// Measures the growth of a server's resident memory per item loaded.
import type { RunningServer } from "../servers/peers.ts";
import { type Bench, settledRssBytes, withServer } from "./workload.ts";

export interface DataSet {
  readonly name: string;
  /** The number of items, by which the memory growth is divided. */
  readonly count: number;
  fill(server: RunningServer): Promise<void>;
}

/** Measures each data set on a fresh instance of each server. */
export async function measureMemory(
  bench: Bench,
  group: string,
  dataSets: readonly DataSet[],
): Promise<void> {
  for (let run = 1; run <= bench.sizes.runs; run++) {
    for (const { name, count, fill } of dataSets) {
      const workload = `${group} ${name}`;
      for (const peer of bench.peers) {
        if (peer.protocol !== "resp") continue;
        await withServer(bench, peer, workload, { workers: 1 }, async (server) => {
          const empty = await settledRssBytes(server, bench.sizes.settleMs);
          await fill(server);
          const full = await settledRssBytes(server, bench.sizes.settleMs);
          const figures = { bytesPerKey: (full - empty) / count };
          bench.record({ run, group, workload, server: peer.name, driver: "generator", figures });
        });
      }
    }
  }
}
