// A Redis Cluster of one primary and its replicas, to compare a shard group with.
import { connect, plain, type RespClient } from "../../tests/support/clients/resp_client.ts";
import { until } from "../../tests/support/polling.ts";
import { type Child, startChild } from "../peers/servers/children.ts";
import { freePort } from "../peers/servers/peers.ts";

export interface RedisSetup {
  readonly replicas: number;
  /** Every server syncs its AOF before it replies. Otherwise none uses the disk. */
  readonly isDurable: boolean;
}

export const ASYNCHRONOUS: RedisSetup = { replicas: 1, isDurable: false };
/** Three copies on disk, as the replication log has. It needs WAITAOF. */
export const DURABLE: RedisSetup = { replicas: 2, isDurable: true };

export interface RedisGroup extends AsyncDisposable {
  /** The primary's port and process. */
  readonly port: number;
  readonly pid: number;
  /** The replicas' processes. */
  readonly helperPids: readonly number[];
}

interface RedisNode {
  readonly port: number;
  readonly busPort: number;
  readonly child: Child;
}

/** Resolves once all replicas are in sync. */
export async function startRedisGroup(scratchDir: string, setup: RedisSetup): Promise<RedisGroup> {
  const primary = startNode(scratchDir, setup);
  const replicas = Array.from({ length: setup.replicas }, () => startNode(scratchDir, setup));
  const stop = async (): Promise<void> => {
    await Promise.all([primary, ...replicas].map(({ child }) => child.end()));
  };
  try {
    using client = await open(primary.port);
    await ask(client, "CLUSTER ADDSLOTSRANGE 0 16383");
    const id = await ask(client, "CLUSTER MYID");
    await Promise.all(replicas.map((replica) => replicate(replica, primary, id)));
    await untilReply(client, "CLUSTER INFO", /cluster_state:ok/);
    await ask(client, "SET synced 1");
    await untilReply(client, `WAIT ${setup.replicas} 100`, new RegExp(`^${setup.replicas}$`));
    if (setup.isDurable) {
      // A replica rewrites its AOF after the first sync, and confirms no fsync until then.
      const allSynced = new RegExp(`^1,${setup.replicas}$`);
      await untilReply(client, `WAITAOF 1 ${setup.replicas} 100`, allSynced);
    }
  } catch (error) {
    await stop();
    throw error;
  }
  return {
    port: primary.port,
    pid: primary.child.pid,
    helperPids: replicas.map(({ child }) => child.pid),
    [Symbol.asyncDispose]: stop,
  };
}

/** Returns false for Redis before 7.2. */
export async function hasWaitAof({ port }: RedisGroup): Promise<boolean> {
  using client = await open(port);
  return (await ask(client, "COMMAND INFO WAITAOF")).startsWith("waitaof");
}

function startNode(scratchDir: string, { isDurable }: RedisSetup): RedisNode {
  const port = freePort();
  const busPort = freePort();
  const flags = {
    "port": port,
    "bind": "127.0.0.1",
    "cluster-enabled": "yes",
    "cluster-port": busPort,
    "repl-diskless-sync-delay": 0,
    "appendonly": isDurable ? "yes" : "no",
    "appendfsync": "always",
    "save": "",
    "dir": Deno.makeTempDirSync({ dir: scratchDir }),
  };
  const args = Object.entries(flags).flatMap(([name, value]) => [`--${name}`, String(value)]);
  return { port, busPort, child: startChild("redis-server", args) };
}

async function replicate(replica: RedisNode, primary: RedisNode, primaryId: string): Promise<void> {
  using client = await open(replica.port);
  await ask(client, `CLUSTER MEET 127.0.0.1 ${primary.port} ${primary.busPort}`);
  await untilReply(client, `CLUSTER REPLICATE ${primaryId}`, /^\+OK$/);
  await untilReply(client, "INFO replication", /master_link_status:up/);
}

function open(port: number): Promise<RespClient> {
  return until(`redis-server on port ${port}`, () => connect(port).catch(() => null));
}

async function ask(client: RespClient, line: string): Promise<string> {
  return String(plain(await client.command(...line.split(" "))));
}

async function untilReply(client: RespClient, line: string, expected: RegExp): Promise<void> {
  await until(line, () => ask(client, line), (reply) => expected.test(reply));
}
