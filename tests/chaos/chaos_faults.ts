// The faults of the chaos test. Each one hits one shard group, or NATS, and returns when it is
// over.
import { rangesOf, rangesText } from "../../src/bytes/slots.ts";
import { Topology } from "../../src/cli/cluster/topology.ts";
import { endpointOf } from "../../src/cli/client/client_options.ts";
import { askOnce } from "../../src/cli/client/connection.ts";
import { until } from "../support/polling.ts";
import { pause } from "./chaos_client.ts";
import type { ChaosCluster } from "./chaos_cluster.ts";
import { NATS_TARGET_MS, NODE_TARGET_MS } from "./write_gaps.ts";
import { type ClusterProcess, LOGS } from "../../tools/cluster/cluster_processes.ts";

/** Longer than the target, so that a client cannot meet it by waiting for the node. */
const PAUSED_MS = 6000;
const FULL_MS = 5000;
const CUT_MS = 6000;
/** So long that clients must find the new primary while the old one is still cut off. */
const ISOLATED_MS = 16_000;
/** Longer than NATS takes to elect a leader, and than a primary waits for it. */
const SPLIT_MS = 15_000;
const AWAY_MS = 11_000;
const BRIEF_MS = 3000;
const SETTLE_MS = 1500;
const MIGRATION_MS_MAX = 90_000;
/** In turn: twice as fast, half as fast, and a minute back after some seconds. */
const CLOCKS = ["speed=2", "speed=0.5", "back=60000"];

const below = (count: number) => Math.floor(Math.random() * count);
let splits = 0;
let clocks = below(CLOCKS.length);

type Fault = (cluster: ChaosCluster, group: number) => Promise<void>;

async function kill(cluster: ChaosCluster, group: number): Promise<void> {
  const port = await cluster.findPrimary(group);
  await cluster.killNode(port);
  await cluster.findPrimary(group);
  cluster.startNode(port);
}

async function suspend(process: ClusterProcess, ms: number): Promise<void> {
  process.signal("SIGSTOP");
  await pause(ms);
  process.signal("SIGCONT");
}

async function cutOff(cluster: ChaosCluster, port: number, ms = CUT_MS): Promise<void> {
  cluster.cut(port);
  await pause(ms);
  cluster.mend(port);
}

/** Migrates about a third of the slots to or from the group, with `disturb` in between. */
async function migrate(
  cluster: ChaosCluster,
  group: number,
  disturb: (group: number) => Promise<unknown>,
): Promise<void> {
  const seed = endpointOf({ host: "127.0.0.1", port: await cluster.findReplica(group) });
  const topology = await Topology.settled(seed), owners = topology.ownerOfSlots;
  const share = (number: number) => owners.filter((owner) => owner === number).length;
  const [from, to] = [group, group % cluster.shape.groups + 1].sort((a, b) => share(b) - share(a));
  const half = below(2),
    slots = rangesOf((slot) =>
      owners[slot] === from && (slot >> 8) % 2 === half && slot !== cluster.pinnedSlot
    );
  if (slots.length === 0) return;
  await topology.askPrimary(from!, ["CLUSTER", "GIVE", `${to}`, ...rangesText(slots).split(" ")]);
  await pause(below(300));
  await disturb(below(2) === 0 ? from! : to!);
  for (
    const endMs = performance.now() + MIGRATION_MS_MAX;
    performance.now() < endMs;
    await pause(200)
  ) {
    const states = await Topology.read(seed).then((now) => now.slotStatesOf(from!)).catch(() =>
      null
    );
    if (states?.every(({ state }) => state === "owned")) return;
  }
  throw new Error(`the migration from group ${from} to group ${to} has not finished`);
}

const NODE_FAULTS = {
  /** The primary is killed. */
  kill,

  /** The primary is suspended for a while. */
  async pause(cluster, group) {
    await suspend(cluster.node(await cluster.findPrimary(group)), PAUSED_MS);
  },

  async "kill-replica"(cluster, group) {
    const port = await cluster.findReplica(group);
    await cluster.killNode(port);
    await pause(PAUSED_MS);
    cluster.startNode(port);
  },

  async "pause-replica"(cluster, group) {
    await suspend(cluster.node(await cluster.findReplica(group)), PAUSED_MS);
  },

  /** The primary is partitioned from NATS and all nodes; its clients still reach it. */
  async cut(cluster, group) {
    await cutOff(cluster, await cluster.findPrimary(group));
  },

  /** The same, for longer than the primary waits for its log. */
  async isolate(cluster, group) {
    await cutOff(cluster, await cluster.findPrimary(group), ISOLATED_MS);
  },

  /** A replica takes over on request. */
  async switch(cluster, group) {
    // A busy machine can make an attempt time out.
    await until("the replica takes over", async () => {
      const replica = endpointOf({ host: "127.0.0.1", port: await cluster.findReplica(group) });
      return await askOnce(replica, ["CLUSTER", "FAILOVER"]).then(() => true, () => false);
    });
  },

  /** Slots migrate, and the primary of the source or of the destination is killed meanwhile. */
  reshard: (cluster, group) => migrate(cluster, group, (victim) => kill(cluster, victim)),

  /** Slots migrate, and that is cancelled. */
  cancel: (cluster, group) =>
    migrate(cluster, group, () => cluster.processes.runTool(["cluster", "cancel"])),

  /** A replica with a wrong clock becomes primary, and is replaced again. */
  async clock(cluster, group) {
    const primary = await cluster.findPrimary(group), odd = await cluster.findReplica(group);
    await cluster.killNode(odd);
    cluster.startNode(odd, { clock: CLOCKS[clocks++ % CLOCKS.length]! });
    await cluster.isReady();
    for (const port of [primary, odd]) {
      await cutOff(cluster, port);
      await pause(SETTLE_MS);
      await cluster.isReady();
    }
    await cluster.killNode(odd);
    await cluster.findPrimary(group);
    cluster.startNode(odd);
  },
} satisfies Record<string, Fault>;

const NATS_FAULTS = {
  /** A NATS server is killed. */
  async log(cluster) {
    const logs = [below(LOGS)];
    await cluster.killLogs(logs);
    await pause(BRIEF_MS);
    await cluster.startLogs(logs);
  },

  /** The primary's NATS server is suspended. */
  async freeze(cluster, group) {
    await suspend(cluster.natsServer(cluster.logOf(await cluster.findPrimary(group))), SPLIT_MS);
  },

  /** The NATS server that leads the log is suspended. */
  async "freeze-leader"(cluster, group) {
    await suspend(cluster.natsServer(await cluster.findLeader(group)), SPLIT_MS);
  },

  /** The primary's NATS server is partitioned from both others, or from one. */
  async split(cluster, group) {
    const alone = cluster.logOf(await cluster.findPrimary(group));
    const others = Array.from({ length: LOGS - 1 }, (_, i) => (alone + 1 + i) % LOGS);
    const links = others.slice(splits++ % 2).flatMap((other) =>
      cluster.routesBetween(alone, other)
    );
    for (const link of links) link.cut();
    await pause(SPLIT_MS);
    for (const link of links) link.mend();
  },

  /** A NATS server is killed, and its files are corrupted. */
  async damage(cluster) {
    const i = below(LOGS);
    await cluster.killLogs([i]);
    cluster.damageLog(i);
    await cluster.startLogs([i]);
  },

  /** A record is deleted from the log while a replica restarts. */
  async gap(cluster, group) {
    const replica = await cluster.findReplica(group);
    await cluster.killNode(replica);
    await cluster.editLog(group, async (streams, name) => {
      const { first_seq: first, last_seq: last } = (await streams.info(name)).state;
      await streams.deleteMessage(name, Math.max(first, last - below(20)), false);
    });
    cluster.startNode(replica);
  },

  /** The log reaches its size limit, which is then lifted. */
  full: (cluster, group) =>
    cluster.editLog(group, async (streams, name) => {
      await streams.update(name, { max_bytes: (await streams.info(name)).state.bytes + 50_000 });
      await pause(FULL_MS);
      await streams.update(name, { max_bytes: -1 });
    }),

  /** All NATS servers are killed, and return with their files. */
  async away(cluster) {
    await cluster.killLogs();
    await pause(AWAY_MS);
    await cluster.startLogs();
  },

  /** All NATS servers are killed, and return without their files. */
  async store(cluster) {
    await cluster.killLogs();
    for (let i = 0; i < LOGS; i++) {
      Deno.removeSync(cluster.processes.storeOf(i), { recursive: true });
    }
    await cluster.startLogs();
  },

  /** NATS rejects the nodes' logins for a while. */
  async login({ processes }) {
    processes.setLogsLocked(true);
    await pause(BRIEF_MS);
    processes.setLogsLocked(false);
  },
} satisfies Record<string, Fault>;

export const FAULTS = { ...NODE_FAULTS, ...NATS_FAULTS };
export type FaultKind = keyof typeof FAULTS;
export const FAULT_KINDS = Object.keys(FAULTS) as FaultKind[];
/** These need two shard groups. */
export const MIGRATING_KINDS: readonly FaultKind[] = ["reshard", "cancel"];

/** Returns how soon clients must write again after a fault, or after a step of an upgrade. */
export function targetMsOf(kind: string): number {
  return kind in NATS_FAULTS ? NATS_TARGET_MS : NODE_TARGET_MS;
}

/**
 * The steps of a rolling upgrade from the checkout `root`: replicas first. Each primary returns
 * once in the old version, so that both versions follow each other.
 */
export async function upgradeSteps(
  cluster: ChaosCluster,
  root: string,
): Promise<(() => Promise<void>)[]> {
  const restart = (port: number, root?: string) => async () => {
    await cluster.killNode(port, "SIGTERM");
    cluster.startNode(port, { root });
  };
  const steps = [];
  for (let group = 1; group <= cluster.shape.groups; group++) {
    const primary = await cluster.findPrimary(group);
    const replicas = cluster.portsOf(group).filter((port) => port !== primary);
    steps.push(...replicas.map((port) => restart(port)), restart(primary, root), restart(primary));
  }
  return steps;
}
