// `deno task bench:cluster`: measures the cost of each consistency level, of durable writes, of
// migrations under load, and of bulk data. NATS servers, nodes and clients share this machine, so
// compare figures only within a run.
import { fileURLToPath } from "node:url";
import { Command } from "commander";
import { untilReply } from "../../tests/support/servers/node_group.ts";
import {
  ClusterProcesses,
  findNats,
  HOW_TO_GET_NATS,
  LOGS,
} from "../../tools/cluster/cluster_processes.ts";
import { killChildren } from "../peers/servers/children.ts";
import { describeMachine } from "../peers/report/machine.ts";
import { findPeers } from "../peers/servers/peers.ts";
import { largeValues, snapshotOverSlowLink } from "./bulk_data.ts";
import { compareChainedAppends } from "./chained_appends.ts";
import { compareDurability } from "./durability_table.ts";
import { growUnderLoad, moveHashUnderLoad } from "./growth.ts";
import {
  GROUP_VARIANTS,
  measure,
  printHeader,
  REDIS_VARIANTS,
  STANDALONE,
  warmUp,
} from "./level_table.ts";
import { ASYNCHRONOUS, startRedisGroup } from "./redis_group.ts";
import { switchOverUnderWrites } from "./switch_over.ts";

const isToy = Deno.env.get("MAYFLY_BENCH_TOY") !== undefined;
const PARTS = ["levels", "durability", "growth", "hash", "switch", "snapshot", "large", "chained"];
const { seconds, runs, keys, only, portBase, checkout, scale } = new Command(
  "deno task bench:cluster",
)
  .option("--seconds <n>", "the duration of each measurement", Number, isToy ? 0.2 : 1)
  .option("--runs <n>", "the number of measurements for each row", Number, isToy ? 1 : 5)
  .option(
    "--keys <n>",
    "the number of keys when groups are added, and of fields in the hash that moves",
    Number,
    isToy ? 2000 : 1_000_000,
  )
  .option("--only <part>", PARTS.join(", "))
  .option(
    "--scale <n>",
    "for the last three parts: the fraction of the data",
    Number,
    isToy ? 0.02 : 1,
  )
  .option("--checkout <path>", "for snapshot and large: run the nodes of another checkout")
  .option(
    "--port-base <port>",
    "the first node's port; the 222 above it are used too",
    Number,
    7601,
  )
  .parse(Deno.args, { from: "user" })
  .opts<
    {
      seconds: number;
      runs: number;
      keys: number;
      only?: string;
      portBase: number;
      checkout?: string;
      scale: number;
    }
  >();
const warmSeconds = isToy ? 0.2 : 3;
const program = findNats(), scratchDir = Deno.makeTempDirSync({ prefix: "mayfly-bench-" });

/** Starts the NATS servers and one node for each entry of `groups`, and calls `run`. */
async function withNodes(
  groups: readonly number[],
  run: (processes: ClusterProcesses, ports: readonly number[]) => Promise<void>,
): Promise<void> {
  const processes = new ClusterProcesses(program!, portBase);
  end = () => processes.stop();
  try {
    for (let i = 0; i < LOGS; i++) processes.startLog(i);
    for (let i = 0; i < LOGS; i++) await processes.logIsReady(i);
    const ports = groups.map((_, i) => portBase + i);
    for (const [i, port] of ports.entries()) {
      processes.startNode(port, groups[i]!, []);
      // So that the first node becomes the primary.
      if (i === 0) await untilReply({ port }, /^master/, "ROLE");
    }
    for (const port of ports) await processes.nodeIsReady(port);
    await run(processes, ports);
  } catch (error) {
    console.error(processes.lastWords.join("\n"));
    throw error;
  } finally {
    await processes.stop();
  }
}

async function compareLevels(): Promise<void> {
  printHeader();
  const peers = await findPeers([fileURLToPath(new URL("../..", import.meta.url))], scratchDir);
  const server = await peers.find(({ name }) => name === "mayfly")!.start({ workers: 1 });
  const standalone = { ...server, helperPids: [] }, plan = { seconds, runs, standalone };
  await warmUp(standalone, warmSeconds);
  await measure(standalone, STANDALONE, plan);
  await withNodes([1, 1], async (processes, [port, other]) => {
    const pidOf = (name: string) => processes.all.get(name)!.pid;
    const logs = Array.from({ length: LOGS }, (_, i) => pidOf(`nats-server ${i}`));
    const helperPids = [pidOf(`node ${other}`), ...logs];
    const group = { port: port!, pid: pidOf(`node ${port}`), helperPids };
    // Level ONE warms up the per-command code, and the default level warms up the per-batch code.
    await warmUp(group, warmSeconds, GROUP_VARIANTS[0]);
    await warmUp(group, warmSeconds * 3);
    for (const variant of GROUP_VARIANTS) await measure(group, variant, plan);
  });
  await using redis = await startRedisGroup(scratchDir, ASYNCHRONOUS);
  await warmUp(redis, warmSeconds);
  for (const variant of REDIS_VARIANTS) await measure(redis, variant, plan);
  await server.stop();
}

let end: () => Promise<void> = () => Promise.resolve();
const leave = async (code: number) => {
  await end();
  killChildren();
  Deno.removeSync(scratchDir, { recursive: true });
  Deno.exit(code);
};
for (const signal of ["SIGINT", "SIGTERM"] as const) {
  Deno.addSignalListener(signal, () => void leave(130));
}
try {
  if (program === null) throw new Error(HOW_TO_GET_NATS);
  if (only !== undefined && !PARTS.includes(only)) throw new Error(`--only: unknown part ${only}`);
  console.log(describeMachine());
  const version = new Deno.Command(program, { args: ["--version"] }).outputSync().stdout;
  console.log(new TextDecoder().decode(version).trim());
  const includes = (part: string) => (only ?? part) === part;
  if (includes("levels")) await compareLevels();
  if (includes("durability")) {
    const plan = { scratchDir, seconds, runs, warmSeconds };
    await withNodes([1, 1], (_, [port]) => compareDurability({ ...plan, port }));
  }
  if (includes("growth")) {
    await withNodes([1, 2, 3], (processes, ports) => growUnderLoad(processes, ports, keys));
  }
  if (includes("hash")) await withNodes([1, 2], (_, ports) => moveHashUnderLoad(ports, keys));
  if (includes("switch")) {
    await withNodes([1, 1], (_, ports) => switchOverUnderWrites(ports, isToy ? 2 : 20));
  }
  const root = checkout && `${checkout}/`, plan = { port: portBase, root, scale };
  if (includes("snapshot")) {
    await withNodes([], (processes) => snapshotOverSlowLink({ ...plan, processes }));
  }
  if (includes("large")) await withNodes([], (processes) => largeValues({ ...plan, processes }));
  if (includes("chained")) {
    await withNodes(
      [],
      ({ logPorts }) => compareChainedAppends(logPorts[0]!, Math.ceil(128 * scale), runs),
    );
  }
  await leave(0);
} catch (error) {
  console.error((error as Error).message);
  await leave(1);
}
