// A real Redis Cluster on free ports, for comparisons.
import { SLOTS } from "../../../src/bytes/slots.ts";
import { until } from "../polling.ts";
import { freePort } from "./free_port.ts";
import { ask } from "./node_group.ts";

/**
 * Starts `primaries` nodes with equal shares of the slots, and `replicas` replicas of the first.
 */
export async function startRedisCluster(primaries: number, replicas = 0, program = "redis-server") {
  const directory = await Deno.makeTempDir({ prefix: "mayfly-redis-cluster-" });
  const nodes = Array.from({ length: primaries + replicas }, () => {
    const port = freePort(), busPort = freePort();
    const args = Object.entries({
      port,
      bind: "127.0.0.1",
      dir: directory,
      save: "",
      dbfilename: `${port}.rdb`,
      "cluster-enabled": "yes",
      "cluster-port": busPort,
      "cluster-config-file": `${port}.conf`,
      "repl-diskless-sync-delay": 0,
    }).flatMap(([name, value]) => [`--${name}`, `${value}`]);
    return { port, busPort, process: new Deno.Command(program, { args, stdout: "null" }).spawn() };
  });
  const stop = async () => {
    for (const { process } of nodes) process.kill("SIGKILL");
    await Promise.all(nodes.map(({ process }) => process.status));
    await Deno.remove(directory, { recursive: true });
  };
  const untilAll = (some: typeof nodes, expected: RegExp, ...command: string[]) =>
    until(`Redis answers ${command} with ${expected}`, async () => {
      const replies = await Promise.all(some.map((node) => ask(node, ...command).catch(String)));
      return replies.every((reply) => expected.test(`${reply}`));
    });
  try {
    await untilAll(nodes, /PONG/, "PING");
    const [{ port, busPort }] = nodes, bound = (i: number) => Math.floor(SLOTS * i / primaries);
    for (const [i, node] of nodes.entries()) {
      if (i < primaries) {
        await ask(node, "CLUSTER", "ADDSLOTSRANGE", `${bound(i)}`, `${bound(i + 1) - 1}`);
      }
      if (i > 0) await ask(node, "CLUSTER", "MEET", "127.0.0.1", `${port}`, `${busPort}`);
    }
    const id = `${await ask(nodes[0], "CLUSTER", "MYID")}`;
    await untilAll(nodes.slice(primaries), /OK/, "CLUSTER", "REPLICATE", id);
    await untilAll(nodes.slice(primaries), /master_link_status:up/, "INFO", "replication");
    await untilAll(nodes, /cluster_state:ok/, "CLUSTER", "INFO");
  } catch (error) {
    await stop();
    throw error;
  }
  return { nodes, [Symbol.asyncDispose]: stop };
}
