// A Redis Cluster of one primary with a replica, to compare a shard group with.
import { connect, plain, type RespClient } from "../../tests/support/clients/resp_client.ts";
import { type Child, startChild } from "../peers/servers/children.ts";
import { freePort } from "../peers/servers/peers.ts";

const START_MS_MAX = 20_000;
const POLL_MS = 50;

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
    const until = (client: RespClient, line: string, isTrue: (reply: string) => boolean) =>
      eventually(line, async () => isTrue(await ask(client, line)));
    await ask(first, "CLUSTER ADDSLOTSRANGE 0 16383");
    await ask(second, `CLUSTER MEET 127.0.0.1 ${ports[0]} ${buses[0]}`);
    const id = await ask(first, "CLUSTER MYID");
    await until(second, `CLUSTER REPLICATE ${id}`, (reply) => reply === "+OK");
    await until(first, "CLUSTER INFO", (reply) => reply.includes("cluster_state:ok"));
    await until(second, "INFO replication", (reply) => reply.includes("master_link_status:up"));
    await until(first, "WAIT 1 100", (reply) => reply === "1");
    for (const client of [first, second]) client.close();
  } catch (error) {
    await stop();
    throw error;
  }
  return { port: ports[0]!, primary: children[0]!, replica: children[1]!, stop };
}

async function open(port: number): Promise<RespClient> {
  let client: RespClient | null = null;
  await eventually(`redis-server on port ${port}`, async () => {
    client = await connect(port).catch(() => null);
    return client !== null;
  });
  return client!;
}

async function eventually(what: string, isTrue: () => Promise<boolean>): Promise<void> {
  const endMs = performance.now() + START_MS_MAX;
  while (!await isTrue()) {
    if (performance.now() > endMs) throw new Error(`not within ${START_MS_MAX} ms: ${what}`);
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
}
