// A Redis Cluster of one primary with a replica, to compare a shard group with.
import { connect, plain, type RespClient } from "../../tests/support/clients/resp_client.ts";
import { until } from "../../tests/support/polling.ts";
import { type Child, startChild } from "../peers/servers/children.ts";
import { freePort } from "../peers/servers/peers.ts";

export interface RedisPair {
  readonly port: number;
  readonly primary: Child;
  readonly replica: Child;
  stop(): Promise<void>;
}

/** Resolves once the replica is in sync. */
export async function startRedisPair(scratchDir: string): Promise<RedisPair> {
  const ports = [freePort(), freePort()], buses = [freePort(), freePort()];
  const children = ports.map((port, i) => {
    const flags = {
      "port": port,
      "bind": "127.0.0.1",
      "cluster-enabled": "yes",
      "cluster-port": buses[i],
      "cluster-config-file": `nodes-${port}.conf`,
      "repl-diskless-sync-delay": 0,
      "appendonly": "no",
      "save": "",
      "dir": scratchDir,
    };
    return startChild(
      "redis-server",
      Object.entries(flags).flatMap(([name, value]) => [`--${name}`, String(value)]),
    );
  });
  const stop = async () => {
    await Promise.all(children.map((child) => child.end()));
  };
  try {
    const [first, second] = [await open(ports[0]!), await open(ports[1]!)];
    const ask = async (client: RespClient, line: string) =>
      String(plain(await client.command(...line.split(" "))));
    const repeat = (client: RespClient, line: string, isDone: (reply: string) => boolean) =>
      until(line, () => ask(client, line), isDone);
    await ask(first, "CLUSTER ADDSLOTSRANGE 0 16383");
    await ask(second, `CLUSTER MEET 127.0.0.1 ${ports[0]} ${buses[0]}`);
    const id = await ask(first, "CLUSTER MYID");
    await repeat(second, `CLUSTER REPLICATE ${id}`, (reply) => reply === "+OK");
    await repeat(first, "CLUSTER INFO", (reply) => reply.includes("cluster_state:ok"));
    await repeat(second, "INFO replication", (reply) => reply.includes("master_link_status:up"));
    await repeat(first, "WAIT 1 100", (reply) => reply === "1");
    for (const client of [first, second]) client.close();
  } catch (error) {
    await stop();
    throw error;
  }
  return { port: ports[0]!, primary: children[0]!, replica: children[1]!, stop };
}

function open(port: number): Promise<RespClient> {
  return until(`redis-server on port ${port}`, () => connect(port).catch(() => null));
}
