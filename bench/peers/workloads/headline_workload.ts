// Measures the headline scenarios, the restart time, and the memory retained after FLUSHALL.
import type { RunningServer } from "../servers/peers.ts";
import { processRssBytes } from "../servers/process_cpu.ts";
import { numberedKey, sendRequests } from "../load/request_loader.ts";
import {
  fillFor,
  runScenario,
  type Scenario,
  SCENARIOS,
  startOptionsOf,
  valueBytesOf,
} from "./scenarios.ts";
import { type Bench, settledRssBytes, withServer, type WorkloadGroup } from "./workload.ts";

/** Later runs need only this fraction of the warm-up, because the code is already compiled. */
const LATER_WARM_UP_FRACTION = 1 / 6;
/** The wait after FLUSHALL, in multiples of `Sizes.settleMs`: 15 s at full size. */
const FLUSH_WAIT_FACTOR = 15;

export const HEADLINE_GROUP: WorkloadGroup = {
  name: "headline",
  summary:
    "the workloads of scenarios.ts: 50 clients, 64-byte values, a million keys, one thread " +
    "and no persistence, unless the name says otherwise",
  run: async (bench) => {
    const selected = SCENARIOS.filter((scenario) =>
      valueBytesOf(scenario) <= bench.sizes.largeBytes &&
      (bench.scenarios?.includes(scenario.name) ?? true)
    );
    await runScenarios(bench, "headline", selected);
  },
};

/** Measures the scenarios on every RESP server, and records them as part of `group`. */
export async function runScenarios(
  bench: Bench,
  group: string,
  selected: readonly Scenario[],
): Promise<void> {
  const sameServers = Map.groupBy(
    selected,
    (scenario) => JSON.stringify([scenario.server, scenario.valueBytes]),
  );
  for (const scenarios of sameServers.values()) await runOnSharedServers(bench, group, scenarios);
}

/** Starts every server once for scenarios with the same settings, and measures them in turn. */
async function runOnSharedServers(
  bench: Bench,
  group: string,
  scenarios: readonly Scenario[],
): Promise<void> {
  const servers: RunningServer[] = [], { sizes } = bench;
  let name = "", workload = scenarios[0].name;
  try {
    for (const peer of bench.peers.filter(({ protocol }) => protocol === "resp")) {
      name = peer.name;
      servers.push(await peer.start(startOptionsOf(scenarios[0])));
      await fillFor(scenarios[0], servers.at(-1)!, sizes);
    }
    for (const scenario of scenarios) {
      workload = scenario.name;
      for (let run = 1; run <= sizes.runs; run++) {
        const warmSeconds = sizes.warmSeconds * (run === 1 ? 1 : LATER_WARM_UP_FRACTION);
        for (const server of servers) {
          name = server.peer.name;
          const figures = await runScenario(scenario, server, { ...sizes, warmSeconds });
          const driver = "redis-benchmark";
          bench.record({ run, group, workload, server: name, driver, figures });
        }
      }
    }
  } catch (error) {
    bench.fail(name, workload, error);
  } finally {
    for (const server of servers) await server.stop();
  }
}

export const LIFECYCLE_GROUP: WorkloadGroup = {
  name: "lifecycle",
  summary:
    "time from a restart until a snapshot of a million keys is served, and resident memory " +
    "15 s after FLUSHALL of two million",
  run: async (bench) => {
    const { manyKeys, runs, settleMs } = bench.sizes, value = "v".repeat(64);
    const fill = ({ port }: RunningServer, count: number) =>
      sendRequests(port, count, (i) => ["SET", numberedKey("key", i), value]);
    for (const peer of bench.peers.filter(({ protocol }) => protocol === "resp")) {
      const shared = { group: "lifecycle", server: peer.name, driver: "generator" };
      const options = { workers: 1, fsync: "snapshot", dataName: `restart-${peer.name}` } as const;
      await withServer(bench, peer, "restart", options, async (server) => {
        await fill(server, manyKeys);
        await sendRequests(server.port, 1, () => ["SAVE"]);
      });
      for (let run = 1; run <= runs; run++) {
        const startMs = performance.now();
        await withServer(bench, peer, "restart", options, async ({ port }) => {
          const figures = { restartMs: performance.now() - startMs };
          // Fails if the key is missing.
          await sendRequests(
            port,
            1,
            () => ["RENAME", numberedKey("key", 0), numberedKey("key", 0)],
          );
          bench.record({ ...shared, run, workload: "restart", figures });
        });
      }
      await withServer(bench, peer, "flush", { workers: 1 }, async (server) => {
        const emptyRssBytes = processRssBytes(server.pid);
        await fill(server, 2 * manyKeys);
        await sendRequests(server.port, 1, () => ["FLUSHALL"]);
        const keptBytes = await settledRssBytes(server, settleMs * FLUSH_WAIT_FACTOR) -
          emptyRssBytes;
        bench.record({
          ...shared,
          run: 1,
          workload: "flush",
          figures: { emptyRssBytes, keptBytes },
        });
      });
    }
  },
};
