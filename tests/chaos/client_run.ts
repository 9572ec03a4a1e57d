// A run of the chaos test that measures how soon client libraries write again after each fault.
import { Topology } from "../../src/cli/cluster/topology.ts";
import { endpointOf } from "../../src/cli/client/client_options.ts";
import type { ClusterProcesses } from "../../tools/cluster/cluster_processes.ts";
import { ChaosClient, pause, slotOfKey } from "./chaos_client.ts";
import { ChaosCluster, type ClusterShape } from "./chaos_cluster.ts";
import { type FaultKind, FAULTS } from "./chaos_faults.ts";
import { CLIENT_NAMES, LibraryClients } from "./library_clients.ts";

/** Every client must write within this time after the cluster accepts writes again. */
export const RECOVERY_MS_MAX = 10_000;
const PROBE_REST_MS = 50;
const PROBE_TIMEOUT_MS = 500;
/** A longer pause of the probe is an outage of the cluster. */
const OUTAGE_MS_MIN = 1000;
/** When the late clients start: after a partition's failover, and otherwise before it. */
const START_MS: Partial<Record<FaultKind, number>> = {
  cut: 3000,
  isolate: 3000,
  split: 3000,
  switch: 0,
};
const USUAL_START_MS = 1000;

export interface ClientOptions extends ClusterShape {
  readonly faults: readonly FaultKind[];
  readonly python?: string | undefined;
  /** `delaysMs` is in the order of `CLIENT_NAMES`. */
  onStep(kind: FaultKind, outageMs: number, delaysMs: readonly number[]): void;
}

/** The caller stops the processes. */
export async function runClients(
  processes: ClusterProcesses,
  options: ClientOptions,
): Promise<void> {
  const cluster = new ChaosCluster(processes, options), probed: number[] = [];
  const probe = new ChaosClient(cluster.ports, PROBE_TIMEOUT_MS);
  let isOver = false;
  try {
    await cluster.start();
    const keys = await chooseKeys(cluster);
    using clients = new LibraryClients(keys, options.python);
    void (async () => {
      for (; !isOver; await pause(PROBE_REST_MS)) {
        const outcomes = [];
        for (const key of keys) outcomes.push(await probe.ask(key, ["SET", key, "probe"]));
        if (outcomes.every((outcome) => typeof outcome === "object")) {
          probed.push(performance.now());
        }
      }
    })();
    clients.start("before", cluster.ports);
    await clients.untilAllWrite();
    for (const kind of options.faults) {
      const primary = await cluster.findPrimary(1), beganMs = performance.now();
      const ports = [primary, ...cluster.ports.filter((port) => port !== primary)];
      const started = pause(START_MS[kind] ?? USUAL_START_MS).then(() =>
        clients.start("during", ports)
      );
      await Promise.all([FAULTS[kind](cluster, 1), started]);
      await cluster.isReady();
      await clients.untilAllWrite();
      const outages = gapsOf(probed, beganMs).filter(([from, to]) => to - from >= OUTAGE_MS_MIN);
      const delays = CLIENT_NAMES.map((name) =>
        delayMs(gapsOf(clients.times.get(name)!, beganMs), outages)
      );
      options.onStep(
        kind,
        Math.max(0, ...gapsOf(probed, beganMs).map(([from, to]) => to - from)),
        delays,
      );
    }
  } finally {
    isOver = true;
    probe.close();
    cluster.close();
  }
}

/** Returns a key that stays in group 1, and one that may migrate. */
async function chooseKeys(cluster: ChaosCluster): Promise<string[]> {
  const seed = endpointOf({ host: "127.0.0.1", port: cluster.ports[0]! });
  const owners = (await Topology.settled(seed)).ownerOfSlots;
  const keys = Array.from({ length: 100 }, (_, i) => `client:${i}`)
    .filter((key) => owners[slotOfKey(key)] === 1).slice(0, 2);
  cluster.pinnedSlot = slotOfKey(keys[0]);
  return keys;
}

type Gap = readonly [fromMs: number, toMs: number];

function gapsOf(times: readonly number[], sinceMs: number): Gap[] {
  return times.slice(1).map((to, i): Gap => [times[i], to]).filter(([, to]) => to > sinceMs);
}

/** The longest time for which a client did not write, counted from the end of an outage. */
function delayMs(gaps: readonly Gap[], outages: readonly Gap[]): number {
  return Math.max(...gaps.map(([from, to]) => {
    const outageEndMs = outages.findLast(([start]) => start < to - OUTAGE_MS_MIN)?.[1] ?? from;
    return Math.max(0, to - Math.max(from, outageEndMs));
  }));
}
