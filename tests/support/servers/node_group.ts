// A cluster of real nodes on a real nats-server. Each node has its own data directory.
import type { RuntimeName } from "../../../tools/build/node_runtime.ts";
import { until } from "../polling.ts";
import { type NatsConfig, NatsServers } from "./nats_servers.ts";
import { connect, plain } from "../clients/resp_client.ts";
import { type RunningServer, startServer } from "./server.ts";
import type { ServerClock } from "./server_clock.ts";

export const WAIT_MS = 40_000;

export class NodeGroup implements AsyncDisposable {
  readonly nodes: RunningServer[] = [];
  readonly #directories: string[] = [];
  /** The data directory of each node, also of those that have ended. */
  readonly dataDirs = new Map<RunningServer, string>();

  /** Replaces the system clock of new nodes. */
  clock: ServerClock | null = null;
  /** The value of MAYFLY_CLUSTER for new nodes. */
  urls: string;
  /** The main module of another version, for new nodes. */
  mainPath: string | null = null;
  /** The modules that new nodes load first. */
  preloads: readonly string[] = [];
  /** The runtime of new nodes, instead of the selected one. */
  runtime: RuntimeName | undefined;

  constructor(readonly nats: NatsServers) {
    this.urls = nats.urls.join(",");
  }

  static async start(config: NatsConfig = {}): Promise<NodeGroup> {
    return new NodeGroup(await NatsServers.start(1, config));
  }

  async add(...flags: string[]): Promise<RunningServer> {
    const directory = await Deno.makeTempDir({ prefix: "mayfly-node-" });
    this.#directories.push(directory);
    const port = flags.includes("--port")
      ? { port: Number(flags[flags.indexOf("--port") + 1]) }
      : {};
    const node = await startServer({
      flags: ["--data-dir", directory, "--maxmemory", "128mb", ...flags],
      env: { MAYFLY_CLUSTER: this.urls },
      workers: 1,
      runtime: this.runtime,
      preloads: this.preloads,
      ...this.mainPath === null ? {} : { mainPath: this.mainPath },
      ...this.clock === null ? {} : { clock: this.clock },
      ...port,
    });
    this.nodes.push(node);
    const hasOwn = flags.includes("--data-dir");
    this.dataDirs.set(node, hasOwn ? flags[flags.indexOf("--data-dir") + 1] : directory);
    return node;
  }

  /** Starts a primary and its replica. */
  async addPair(...flags: string[]): Promise<[primary: RunningServer, replica: RunningServer]> {
    const nodes = await Promise.all([this.add(...flags), this.add(...flags)]);
    const primary = await this.primary(nodes);
    return [primary, nodes.find((node) => node !== primary)!];
  }

  /** Shuts a node down gracefully, so that a replica takes over immediately. */
  async stop(node: RunningServer): Promise<void> {
    this.nodes.splice(this.nodes.indexOf(node), 1);
    await node.stop();
  }

  async kill(node: RunningServer): Promise<void> {
    this.nodes.splice(this.nodes.indexOf(node), 1);
    await node.kill();
  }

  /** Waits until one of these nodes is primary, and returns it. */
  primary(nodes: readonly RunningServer[] = this.nodes): Promise<RunningServer> {
    return until(() => `a node leads\n${this.output}`, async () => {
      for (const node of nodes) {
        // A primary that steps down closes its connections.
        const [role] = await ask(node, "ROLE").catch(() => ask(node, "ROLE")).catch((error) => {
          throw new Error(`a node has ended: ${error}\n${this.output}`);
        }) as string[];
        if (role === "master") return node;
      }
      return undefined;
    });
  }

  /** The nodes' logs, for failure messages. */
  get output(): string {
    return this.nodes.map((node) => `${node.port}:\n${node.output().stderr}`).join("\n");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const node of this.nodes) await node.kill();
    await this.nats.stop();
    for (const path of this.#directories) await Deno.remove(path, { recursive: true });
  }
}

export async function ask(node: { readonly port: number }, ...command: string[]): Promise<unknown> {
  const client = await connect(node.port, { timeoutMs: WAIT_MS });
  try {
    return plain(await client.command(...command));
  } finally {
    client.close();
  }
}

/** Repeats a command until its reply matches. */
export function untilReply(
  node: Pick<RunningServer, "port"> & Partial<RunningServer>,
  expected: RegExp,
  ...command: string[]
) {
  let reply = "";
  return until(
    () => `${command[0]} gives ${reply}, not ${expected}\n${node.output?.().stderr ?? ""}`,
    async () => {
      reply = String(await ask(node, ...command).catch((error) => error));
      return expected.test(reply);
    },
  );
}

/** Sets `count` keys to values of `bytes` bytes, and returns the distinct replies. */
export async function fill(node: RunningServer, prefix: string, count: number, bytes = 10) {
  using client = await connect(node.port, { timeoutMs: WAIT_MS });
  const commands = Array.from(
    { length: count },
    (_, i) => ["SET", `${prefix}:${i}`, "x".repeat(bytes)],
  );
  return [...new Set((await client.pipeline(commands)).map(plain))].join();
}

/** Runs the steps concurrently, since they mostly wait for timers. */
export async function concurrently(
  test: Deno.TestContext,
  steps: Readonly<Record<string, () => Promise<void>>>,
): Promise<void> {
  const options = { sanitizeOps: false, sanitizeResources: false, sanitizeExit: false };
  // Each step starts several processes, and the servers' timeouts are real.
  const left = Object.entries(steps).values();
  const runSteps = async () => {
    for (const [name, fn] of left) await test.step({ name, fn, ...options });
  };
  await Promise.all([runSteps(), runSteps()]);
}

/** Groups and their slots, as the node sees them. */
export async function groupsOf(node: RunningServer): Promise<string[]> {
  const groups = await ask(node, "CLUSTER", "GROUPS") as unknown[][];
  return groups.map((group) => `${group[1]}: ${group[3]}`);
}
