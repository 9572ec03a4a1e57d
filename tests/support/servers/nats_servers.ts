// Starts nats-servers with JetStream for tests: one, or a cluster of three, on free ports with
// directories of their own.
import { Buffer } from "node:buffer";
import { connect } from "@nats-io/transport-node";
import { NatsErrorLog } from "../../../src/cluster/nats/error_log.ts";
import { GroupStreams } from "../../../src/cluster/nats/group_streams.ts";
import { openJetStream } from "../../../src/cluster/nats/jetstream_api.ts";
import { REFUSED, UNKNOWN } from "../../../src/cluster/replication/replication_log.ts";
import { freePort } from "./server.ts";
import { until } from "../polling.ts";

/** Text for the configuration file. */
export interface NatsConfig {
  /** Inside the `jetstream` block. */
  readonly jetstream?: string;
  readonly other?: string;
}

export class NatsServers implements AsyncDisposable {
  readonly directory = Deno.makeTempDirSync({ prefix: "mayfly-nats-" });
  readonly #ports: readonly { client: number; route: number; monitor: number }[];
  readonly #processes: (Deno.ChildProcess | undefined)[] = [];
  #isStopped = false;

  /** Starts no server yet. */
  constructor(count = 1, config: NatsConfig = {}) {
    const ports = () => ({ client: freePort(), route: freePort(), monitor: freePort() });
    this.#ports = Array.from({ length: count }, ports);
    this.configure(config);
  }

  static async start(count = 1, config: NatsConfig = {}): Promise<NatsServers> {
    const servers = new NatsServers(count, config);
    await servers.launch();
    return servers;
  }

  get urls(): string[] {
    return this.#ports.map(({ client }) => `nats://127.0.0.1:${client}`);
  }

  /** Returns how many messages the first server has received. */
  async messageCount(): Promise<number> {
    return (await (await fetch(`http://127.0.0.1:${this.#ports[0].monitor}/varz`)).json()).in_msgs;
  }

  /** Writes the configuration files, and has running servers reload them. */
  configure({ jetstream = "", other = "" }: NatsConfig): void {
    const routes = this.#ports.map(({ route }) => `"nats://127.0.0.1:${route}"`);
    for (const [i, { client, route, monitor }] of this.#ports.entries()) {
      const lines = [
        `server_name: n${i}`,
        `listen: "127.0.0.1:${client}"`,
        `http: "127.0.0.1:${monitor}"`,
        "max_payload: 8MB",
        `jetstream {\nstore_dir: "${this.storeOf(i)}"\n${jetstream}\n}`,
        routes.length > 1
          ? `cluster { name: test, listen: "127.0.0.1:${route}", routes: [${routes}] }`
          : "",
        other,
      ];
      Deno.writeTextFileSync(`${this.directory}/${i}.conf`, `${lines.join("\n")}\n`);
      this.#processes[i]?.kill("SIGHUP");
    }
  }

  storeOf(index: number): string {
    return `${this.directory}/${index}`;
  }

  /** Starts the servers that are not running, and waits until all are healthy. */
  async launch(): Promise<void> {
    for (const i of this.#ports.keys()) {
      const args = ["-c", `${this.directory}/${i}.conf`, "-l", `${this.directory}/${i}.log`];
      this.#processes[i] ??= new Deno.Command("nats-server", {
        args,
        stdout: "null",
        stderr: "null",
      })
        .spawn();
    }
    try {
      for (const [i, { monitor }] of this.#ports.entries()) {
        const log = () => Deno.readTextFileSync(`${this.directory}/${i}.log`).slice(-3000);
        const what = () => `nats-server is ready. Its log ends with:\n${log()}`;
        await until(what, () => healthProblem(monitor), (problem) => problem === null);
      }
    } catch (error) {
      await this.stop();
      throw error;
    }
  }

  async kill(index = 0, signal: Deno.Signal = "SIGKILL"): Promise<void> {
    const process = this.#processes[index];
    this.#processes[index] = undefined;
    try {
      process?.kill(signal);
    } catch {
      // It has already exited.
    }
    await process?.status;
  }

  /** Runs `action` while the servers are suspended. */
  async whileSuspended<Result>(action: () => Promise<Result>): Promise<Result> {
    for (const process of this.#processes) process?.kill("SIGSTOP");
    try {
      return await action();
    } finally {
      for (const process of this.#processes) process?.kill("SIGCONT");
    }
  }

  /** Restarts a single server without its data. */
  async loseStore(): Promise<void> {
    await this.kill();
    await Deno.remove(this.storeOf(0), { recursive: true });
    await this.launch();
  }

  async stop(): Promise<void> {
    if (this.#isStopped) return;
    this.#isStopped = true;
    for (const i of this.#ports.keys()) await this.kill(i);
    await Deno.remove(this.directory, { recursive: true });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }
}

/** A shard group's streams, as a node opens them. */
export async function openStreams(url: string, clusterName = "main", clusterGroup = 1) {
  const connection = await connect({ servers: new URL(url).host, reconnectTimeWait: 50 });
  const warnings: string[] = [], warn = (text: string) => void warnings.push(text);
  const jetStream = await openJetStream(connection, null, new NatsErrorLog(warn));
  const config = { clusterName, clusterGroup, clusterMaxBytes: null };
  const streams = new GroupStreams(jetStream, config, (_, text) => warn(text));
  await streams.open();
  const { manager } = jetStream;
  return Object.assign(streams, {
    connection,
    manager,
    warnings,
    [Symbol.asyncDispose]: () => connection.close(),
  });
}

/** Appends as a node does: after a timeout it sends the record again, and a refusal may be its own. */
export async function appendAfter(
  log: GroupStreams["log"],
  last: number,
  bytes: Uint8Array,
): Promise<number> {
  let attempts = 0;
  const append = () => (attempts++, log.append(last, bytes));
  const result = await until("NATS answers", append, (each) => each !== UNKNOWN);
  if (result !== REFUSED || attempts === 1) return result;
  const { record } = await until("NATS answers", () => log.inspect(last + 1));
  return record !== null && Buffer.compare(record, bytes) === 0 ? last + 1 : REFUSED;
}

async function healthProblem(port: number): Promise<string | null> {
  try {
    const response = await fetch(`http://127.0.0.1:${port}/healthz`), text = await response.text();
    return response.ok ? null : text;
  } catch (error) {
    return String(error);
  }
}
