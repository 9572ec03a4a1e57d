// ioredis and node-redis writers for library_clients.ts, which describes the input and output.
import { createInterface } from "node:readline";
import process from "node:process";
import { Cluster, Redis } from "ioredis";
import { createCluster, createSentinel } from "redis";

const REST_MS = 200;
const NAME = "main-1";

interface Client {
  set(key: string, value: string): Promise<unknown>;
  close(): unknown;
}
type Node = { host: string; port: number };

const ignore = () => {};

function ofIoredis(client: Redis | Cluster): Promise<Client> {
  client.on("error", ignore);
  return Promise.resolve({
    set: (key, value) => client.set(key, value),
    close: () => client.disconnect(),
  });
}

async function ofNodeRedis(
  client: Pick<Client, "set"> & { connect(): Promise<unknown>; destroy(): unknown },
): Promise<Client> {
  await client.connect();
  return { set: (key, value) => client.set(key, value), close: () => client.destroy() };
}

const OPENERS: Record<string, (nodes: Node[]) => Promise<Client>> = {
  "ioredis Sentinel": (sentinels) => ofIoredis(new Redis({ sentinels, name: NAME })),
  // As cluster.md advises: after a failed ready check, ioredis sometimes never connects again.
  "ioredis cluster": (nodes) => ofIoredis(new Cluster(nodes, { enableReadyCheck: false })),
  "node-redis Sentinel": (sentinelRootNodes) =>
    ofNodeRedis(createSentinel({ name: NAME, sentinelRootNodes }).on("error", ignore)),
  "node-redis cluster": (nodes) =>
    ofNodeRedis(
      createCluster({ rootNodes: nodes.map((socket) => ({ socket })) }).on("error", ignore),
    ),
};

const running = new Map<string, symbol>();

async function write(name: string, open: () => Promise<Client>, keys: string[]): Promise<void> {
  const run = Symbol();
  let client: Client | undefined;
  for (running.set(name, run); running.get(name) === run;) {
    let result = "ok";
    try {
      client ??= await open();
      for (const key of keys) await client.set(key, name);
    } catch (error) {
      result = String(error).replaceAll("\n", " ");
    }
    if (running.get(name) === run) console.log(`${name}\t${result}`);
    await new Promise((resolve) => setTimeout(resolve, REST_MS));
  }
  await client?.close();
}

// node-redis leaves promises unhandled when a connection fails at the wrong moment.
process.on("unhandledRejection", ignore);
for await (const line of createInterface({ input: process.stdin })) {
  const [start, ports, keys] = line.split(" ").map((word) => word.split(","));
  const nodes = () => ports.map((port) => ({ host: "127.0.0.1", port: Number(port) }));
  for (const [kind, open] of Object.entries(OPENERS)) {
    const own = kind.endsWith("Sentinel") ? keys.slice(0, 1) : keys;
    void write(`${kind} ${start}`, () => open(nodes()), own);
  }
}
Deno.exit();
