// One run of the chaos test: a cluster under load, faults one after the other, and the checks.
import { pause } from "./chaos_client.ts";
import { ChaosCluster, type ClusterShape } from "./chaos_cluster.ts";
import { type FaultKind, FAULTS, upgradeSteps } from "./chaos_faults.ts";
import { ChaosModel } from "./chaos_model.ts";
import { ChaosRecord, HASH_TAGS } from "./chaos_record.ts";
import { ForwardingClients, type OutcomeCounts } from "./forwarding_clients.ts";
import { gapBetween, type WriteGap } from "./write_gaps.ts";
import { ROOT } from "../../tools/build/runtime_flags.ts";
import { checkoutEntry } from "../../tools/build/server_entry.ts";
import type { ClusterProcesses } from "../../tools/cluster/cluster_processes.ts";

const SETTLE_MS = 1000;
const COMPARISON_MS_MAX = 90_000;

export interface ChaosOptions extends ClusterShape {
  readonly faults: readonly FaultKind[];
  /** Each client's pause between two commands. */
  readonly restMs: number;
  /**
   * A checkout of an earlier version. The nodes start with it, and are upgraded before the faults.
   */
  readonly upgradeFrom?: string | undefined;
  /**
   * `violations` has the differences and returned keys so far. `forwarded` counts the commands of
   * the forwarding clients in this step.
   */
  onStep(
    kind: string,
    gap: WriteGap,
    violations: readonly string[],
    forwarded: OutcomeCounts,
  ): void;
}

export interface Check {
  readonly name: string;
  readonly violations: readonly string[];
  readonly of: string;
  /** The check holds only while the nodes' clocks run at the same speed. */
  readonly trustsClocks?: boolean;
}

/** The caller stops the processes. */
export async function runChaos(
  processes: ClusterProcesses,
  options: ChaosOptions,
): Promise<Check[]> {
  const { faults, restMs, upgradeFrom, groups, onStep } = options;
  const cluster = new ChaosCluster(processes, options),
    record = new ChaosRecord(cluster.ports, restMs);
  const model = new ChaosModel(cluster.ports, cluster.modelPort, 4 * restMs);
  const forwarding = new ForwardingClients(cluster.ports, HASH_TAGS, restMs / 2);
  const compare = async () => {
    const { promise: late, reject } = Promise.withResolvers<never>();
    const timer = setTimeout(() => reject(new Error("the comparison hangs")), COMPARISON_MS_MAX);
    await Promise.race([late, model.compare((port) => cluster.portsOf(cluster.groupOf(port)))])
      .finally(() => clearTimeout(timer));
  };
  const step = async (kind: string, inject: () => Promise<void>) => {
    const beganMs = performance.now();
    await inject();
    await record.untilWritten();
    await cluster.isReady();
    await pause(SETTLE_MS);
    await compare();
    const gap = gapBetween(...record.longestGap(beganMs), cluster.elections());
    onStep(kind, gap, [...model.differences, ...record.returned], forwarding.takeCounts());
  };
  const injectAll = async () => {
    await record.untilWritten();
    const upgrades = upgradeFrom === undefined ? [] : await upgradeSteps(cluster, upgradeFrom);
    for (const restart of upgrades) await step("upgrade", restart);
    model.isUpgrading = false;
    for (const kind of faults) {
      await step(kind, () => FAULTS[kind](cluster, 1 + Math.floor(Math.random() * groups)));
    }
  };
  let clients: Promise<unknown> = Promise.resolve();
  try {
    model.isUpgrading = upgradeFrom !== undefined;
    // Building a bundle blocks this thread, and with it the links between the nodes and NATS.
    if (upgradeFrom !== undefined) checkoutEntry(options.checkout ?? ROOT);
    await cluster.start(upgradeFrom);
    clients = Promise.all([record.run(), model.run(), forwarding.run()]);
    // A client that fails ends the run.
    await Promise.race([clients, injectAll()]);
    record.end();
    model.end();
    forwarding.end();
    await clients;
    return [
      {
        name: "acknowledged writes missing",
        violations: await record.missing(),
        of: `${record.kept.length}`,
      },
      {
        name: "expired keys that returned",
        violations: record.returned,
        of: `${record.expiredCount}`,
      },
      {
        name: "differences from the model",
        violations: model.differences,
        of: `${model.comparisons} comparisons and ${model.transactions} transactions`,
      },
      ...[true, false].map((isStrong) => {
        const { wrong, registers, count } = record.judge(isStrong);
        return {
          name: `registers not linearizable, with reads at ${
            isStrong ? "STRONG" : "QUORUM or above"
          }`,
          violations: wrong,
          of: `${registers}, in ${count} operations`,
          trustsClocks: !isStrong,
        };
      }),
      ...forwarding.checks(),
    ];
  } finally {
    record.end();
    model.end();
    forwarding.end();
    clients.catch(() => {});
    cluster.close();
  }
}
