// How snapshots and large values delay other commands, and how much memory large values take.
import { randomBytes } from "node:crypto";
import { sleep } from "../../src/runtime/sleep.ts";
import { type Argument, connect, plain } from "../../tests/support/clients/resp_client.ts";
import { ShapedLink } from "../../tests/support/faults/shaped_link.ts";
import { ask, untilReply } from "../../tests/support/servers/node_group.ts";
import { statusMib } from "../../tests/support/servers/process_memory.ts";
import type { ClusterProcesses } from "../../tools/cluster/cluster_processes.ts";

const TIMEOUT = { timeoutMs: 120_000 };
const PROBE_PAUSE_MS = 10;

export interface BulkPlan {
  readonly processes: ClusterProcesses;
  readonly port: number;
  /** The checkout whose nodes are measured; undefined for this one. */
  readonly root: string | undefined;
  /** The fraction of the usual amount of data. */
  readonly scale: number;
}

/** Repeats a command until `work` is done. Returns its longest wait, or its first failure. */
async function probeDuring(
  port: number,
  command: Argument[],
  work: Promise<unknown>,
): Promise<string> {
  let isDone = false, longestMs = 0;
  const done = work.catch(() => {}).finally(() => isDone = true);
  using client = await connect(port, TIMEOUT);
  for (; !isDone; await sleep(PROBE_PAUSE_MS)) {
    const startMs = performance.now();
    const reply = String(await client.command(...command).then(plain, () => "-disconnected"));
    longestMs = Math.max(longestMs, performance.now() - startMs);
    if (reply.startsWith("-")) return await done, `${reply} after ${longestMs.toFixed(0)} ms`;
  }
  await work;
  return `${longestMs.toFixed(0)} ms`;
}

async function setAll(port: number, count: number, valueBytes: number): Promise<void> {
  using client = await connect(port, TIMEOUT);
  const value = randomBytes(valueBytes);
  for (let i = 0; i < count; i++) {
    const reply = plain(await client.command("SET", `bulk:${i}`, value));
    if (reply !== "+OK") throw new Error(`SET failed: ${reply}`);
  }
}

/** Saves 100 MB over a slow link between the primary and NATS, while a client writes. */
export async function snapshotOverSlowLink(
  { processes, port, root, scale }: BulkPlan,
): Promise<void> {
  using link = new ShapedLink(processes.logPorts[0]!);
  processes.startNode(port, 1, [], { logPorts: [link.port], root });
  await untilReply({ port }, /^master/, "ROLE");
  processes.startNode(port + 1, 1, [], { root });
  await processes.nodeIsReady(port + 1);
  const megabytes = Math.ceil(100 * scale);
  await setAll(port, megabytes, 1e6);
  using saver = await connect(port, TIMEOUT);
  // This waits for the snapshots that the writes have caused.
  await saver.command("SAVE");
  for (const megabits of [100, 40]) {
    link.bitsPerSecond = megabits * 1e6;
    const startMs = performance.now();
    const longest = await probeDuring(port, ["SET", "small", "1"], saver.command("SAVE"));
    const [role] = await ask({ port }, "ROLE") as string[];
    console.log(
      `snapshot of ${megabytes} MB at ${megabits} Mbit/s: ${
        ((performance.now() - startMs) / 1000).toFixed(1)
      } s, slowest SET ${longest}, ${role === "master" ? "no failover" : "failover"}`,
    );
    if (role !== "master") break;
  }
  link.bitsPerSecond = Infinity;
  await processes.stop();
}

/** Writes values of 32 MiB to a standalone server and to a group, while a client reads. */
export async function largeValues({ processes, port, root, scale }: BulkPlan): Promise<void> {
  const peakOf = (port: number) =>
    Deno.build.os === "linux"
      ? `${statusMib(processes.all.get(`node ${port}`)!, "VmHWM").toFixed(0)} MiB`
      : "unknown";
  const measure = async (name: string, port: number) => {
    await ask({ port }, "SET", "small", "1");
    const count = Math.ceil(20 * scale), startMs = performance.now();
    const longest = await probeDuring(port, ["GET", "small"], setAll(port, count, 32 * 2 ** 20));
    const eachMs = ((performance.now() - startMs) / count).toFixed(0);
    console.log(
      `SET of 32 MiB, ${name}: ${eachMs} ms each, slowest GET ${longest}, peak RSS ${peakOf(port)}`,
    );
  };
  processes.startStandalone(port + 2, ["--maxmemory", "256mb"]);
  await processes.nodeIsReady(port + 2);
  await measure("standalone", port + 2);
  processes.startNode(port, 1, [], { root });
  await untilReply({ port }, /^master/, "ROLE");
  processes.startNode(port + 1, 1, [], { root });
  await processes.nodeIsReady(port + 1);
  await measure("primary", port);
  console.log(`its replica: peak RSS ${peakOf(port + 1)}`);
}
