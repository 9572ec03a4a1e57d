// Runs the NATS servers and nodes of a trial cluster as local processes. They end with the program
// that started them.
import { type ChildProcess, spawn } from "node:child_process";
import { resolve } from "node:path";
import { ROOT } from "../build/runtime_flags.ts";
import { serverCommand } from "../build/server_command.ts";
import { checkoutEntry } from "../build/server_entry.ts";
import { assertNoHandlerException } from "./handler_exceptions.ts";

const HTTP_OFFSET = 100;
/** The offsets of NATS's client, route and monitoring ports from the first node's port. */
const NATS_OFFSET = 200;
const ROUTE_OFFSET = 210;
const MONITOR_OFFSET = 220;
const UNUSED_OFFSET = 219;
/** The number of NATS servers. */
export const LOGS = 3;
/** How many ports a cluster uses, starting at the first node's. */
export const PORTS = MONITOR_OFFSET + LOGS;
const READY_MS = 60_000;
const STOP_MS = 15_000;
const POLL_MS = 100;
const LOCKING_CONFIG = "authorization { user: nobody, password: locked }\n";
/** Earlier versions could lose whole streams after a crash. */
const VERSION_MIN = [2, 10, 23];

export const HOW_TO_GET_NATS = `A cluster needs nats-server ${
  VERSION_MIN.join(".")
} or later, and 2.12 in production.
  Debian 13:  apt install nats-server
  macOS:      brew install nats-server
  others:     https://github.com/nats-io/nats-server/releases
Set NATS_SERVER to use a program that is not on the PATH.`;

/** Entry modules, by checkout. */
const entries = new Map<string, string>();

/** Returns the program and its arguments, up to the subcommand. */
function mayflyCommand(root: string, preloads: readonly string[] = []): string[] {
  if (!entries.has(root)) entries.set(root, checkoutEntry(root));
  return serverCommand(resolve(root, entries.get(root)!), { preloads });
}

/** Returns the nats-server program, or null if it is missing or too old. */
export function findNats(): string | null {
  const program = Deno.env.get("NATS_SERVER") ?? "nats-server";
  try {
    return isNewEnough(program) ? program : null;
  } catch {
    return null;
  }
}

/** Throws if the program cannot be run. */
function isNewEnough(nats: string): boolean {
  const { stdout } = new Deno.Command(nats, { args: ["--version"] }).outputSync();
  const found = /v(\d+)\.(\d+)\.(\d+)/.exec(new TextDecoder().decode(stdout));
  const version = found?.slice(1).map(Number) ?? [0];
  const first = VERSION_MIN.findIndex((part, i) => part !== version[i]);
  return first < 0 || version[first]! > VERSION_MIN[first]!;
}

/** A child process. It has its own process group, so that Ctrl-C reaches only the parent. */
export class ClusterProcess {
  readonly exit: Promise<number | null>;
  hasEnded = false;
  readonly #child: ChildProcess;

  constructor(
    readonly name: string,
    program: string,
    args: readonly string[],
    readonly log: string,
    cwd = ROOT,
  ) {
    Deno.openSync(log, { create: true, append: true }).close();
    const child = this.#child = spawn(program, args, {
      cwd,
      detached: true,
      stdio: ["ignore", "pipe", "pipe"],
    });
    for (const stream of [child.stdout!, child.stderr!]) {
      stream.on("data", (bytes: Uint8Array) => Deno.writeFileSync(log, bytes, { append: true }));
    }
    this.exit = new Promise((resolve) => {
      child.on("exit", resolve);
      child.on("error", () => resolve(null));
    });
    void this.exit.then(() => this.hasEnded = true);
  }

  /** The last line that it has logged. */
  get lastWords(): string {
    return Deno.readTextFileSync(this.log).trimEnd().split("\n").at(-1)!;
  }

  get pid(): number {
    return this.#child.pid!;
  }

  signal(signal: "SIGTERM" | "SIGKILL" | "SIGSTOP" | "SIGCONT" | "SIGHUP"): void {
    // `ChildProcess.kill()` ignores every signal after the first.
    if (!this.hasEnded) Deno.kill(this.#child.pid!, signal);
  }
}

/** Options for starting a node. */
export interface NodeOptions {
  /** The ports at which it reaches NATS. */
  readonly logPorts?: readonly number[];
  /** The URLs of modules that its runtime loads first. */
  readonly preloads?: readonly string[];
  /** The checkout whose version it runs, with a trailing slash. */
  readonly root?: string | undefined;
}

export class ClusterProcesses {
  /** The latest process of each name. */
  readonly all = new Map<string, ClusterProcess>();
  readonly directory = Deno.makeTempDirSync({ prefix: "mayfly-cluster-" });
  readonly #nats: string;
  readonly #base: number;
  /**
   * The `sync_interval` setting, or "" for older NATS servers that lack it. These work as long as
   * none is killed.
   */
  readonly #sync: string;
  #stopped: Promise<void> | null = null;

  /** `base`: the first node's port. */
  constructor(nats: string, base: number) {
    this.#nats = nats;
    this.#base = base;
    this.#sync = isNewEnough(nats) ? ", sync_interval: always" : "";
  }

  /** The NATS servers' client ports. */
  get logPorts(): number[] {
    return Array.from({ length: LOGS }, (_, i) => this.#base + NATS_OFFSET + i);
  }

  #start(
    name: string,
    program: string,
    args: readonly string[],
    log: string,
    root = ROOT,
  ): ClusterProcess {
    // A process started now would be left running.
    if (this.#stopped !== null) throw new Error(`${name} was not started: the cluster is stopping`);
    const started = new ClusterProcess(name, program, args, `${this.directory}/${log}.log`, root);
    this.all.set(name, started);
    return started;
  }

  /** The NATS servers' route ports. */
  get routePorts(): number[] {
    return Array.from({ length: LOGS }, (_, i) => this.#base + ROUTE_OFFSET + i);
  }

  /**
   * Starts NATS server `i`. With `routes`, it reaches its peers through these ports only, and does
   * not advertise its own.
   */
  startLog(i: number, routes?: readonly number[]): ClusterProcess {
    const { directory, routePorts } = this, path = `${directory}/nats-${i}.conf`;
    const urls = (routes ?? routePorts).map((port) => `"nats://127.0.0.1:${port}"`).join(", ");
    const advertise = routes === undefined
      ? ""
      : `, advertise: "127.0.0.1:${this.#base + UNUSED_OFFSET}"`;
    Deno.writeTextFileSync(
      path,
      `server_name: n${i}
listen: "127.0.0.1:${this.logPorts[i]}"
http: "127.0.0.1:${this.#base + MONITOR_OFFSET + i}"
max_payload: 8MB
jetstream { store_dir: "${this.storeOf(i)}"${this.#sync} }
cluster { name: mayfly, listen: "127.0.0.1:${
  routePorts[i]
}", routes: [${urls}], no_advertise: true${advertise} }
`,
    );
    return this.#start(`nats-server ${i}`, this.#nats, ["-c", path], `nats-${i}`);
  }

  storeOf(log: number): string {
    return `${this.directory}/nats-${log}`;
  }

  /** Makes the NATS servers require a password that no node has, or stop requiring it. */
  setLogsLocked(isLocked: boolean): void {
    for (let i = 0; i < LOGS; i++) {
      const path = `${this.directory}/nats-${i}.conf`;
      const text = Deno.readTextFileSync(path).replace(LOCKING_CONFIG, "");
      Deno.writeTextFileSync(path, isLocked ? text + LOCKING_CONFIG : text);
      this.all.get(`nats-server ${i}`)!.signal("SIGHUP");
    }
  }

  /** Starts a server without a cluster or persistence. */
  startStandalone(port: number, flags: readonly string[]): ClusterProcess {
    const own = [
      "--port",
      `${port}`,
      "--http-port",
      `${port + HTTP_OFFSET}`,
      "--persistence",
      "off",
    ];
    const [program, ...args] = [
      ...mayflyCommand(ROOT),
      "serve",
      ...own,
      "--workers",
      "1",
      ...flags,
    ];
    return this.#start(`node ${port}`, program, args, `${port}`);
  }

  startNode(
    port: number,
    group: number,
    flags: readonly string[],
    { logPorts = this.logPorts, preloads = [], root = ROOT }: NodeOptions = {},
  ): ClusterProcess {
    const urls = logPorts.map((port) => `nats://127.0.0.1:${port}`);
    const own = [
      ["--cluster", urls.join(",")],
      ["--cluster-group", `${group}`],
      ["--port", `${port}`],
      ["--http-port", `${port + HTTP_OFFSET}`],
      ["--data-dir", `${this.directory}/${port}`],
    ].flat();
    const usual = flags.some((flag) => flag.startsWith("--maxmemory"))
      ? []
      : ["--maxmemory", "256mb"];
    const [program, ...args] = [...mayflyCommand(root, preloads), "serve", ...own];
    return this.#start(
      `node ${port}`,
      program,
      [...args, "--workers", "1", ...usual, ...flags],
      `${port}`,
      root,
    );
  }

  logIsReady(i: number): Promise<void> {
    return this.#untilReady(`nats-server ${i}`, this.#base + MONITOR_OFFSET + i, "healthz");
  }

  nodeIsReady(port: number): Promise<void> {
    return this.#untilReady(`node ${port}`, port + HTTP_OFFSET, "readyz");
  }

  /** Polls the path until it returns 200. */
  async #untilReady(name: string, port: number, path: string): Promise<void> {
    const endMs = performance.now() + READY_MS;
    for (;;) {
      try {
        const signal = AbortSignal.timeout(READY_MS / 10);
        const answer = await fetch(`http://127.0.0.1:${port}/${path}`, { signal });
        await answer.body?.cancel();
        if (answer.ok) return;
      } catch {
        // Not listening yet.
      }
      const process = this.all.get(name)!;
      if (process.hasEnded) throw new Error(`${name} has exited: ${process.lastWords}`);
      if (performance.now() > endMs) throw new Error(`${name} did not become ready in time`);
      await new Promise((resolve) => setTimeout(resolve, POLL_MS));
    }
  }

  /** Gives new groups their share of the slots, and returns the output of `mayfly cluster`. */
  addGroups(groups: readonly number[], root = ROOT): Promise<string> {
    return this.runTool(["cluster", "add-group", ...groups.map(String)], root);
  }

  /** Runs `mayfly ...` against the first node, and returns its output. Throws if it fails. */
  async runTool(words: readonly string[], root = ROOT): Promise<string> {
    const [program, ...args] = mayflyCommand(root);
    const { success, stdout, stderr } = await new Deno.Command(program, {
      args: [...args, ...words, "--port", `${this.#base}`],
      cwd: root,
    }).output();
    if (!success) throw new Error(new TextDecoder().decode(stderr).trim());
    return new TextDecoder().decode(stdout).trimEnd();
  }

  copyLogs(directory: string): void {
    Deno.mkdirSync(directory, { recursive: true });
    for (const { name, log } of this.all.values()) {
      Deno.copyFileSync(log, `${directory}/${name.replace(" ", "-")}.log`);
    }
  }

  /** Stops all processes and removes their files. */
  stop(): Promise<void> {
    return this.#stopped ??= this.#stop();
  }

  async #stop(): Promise<void> {
    const late = new Promise((resolve) => setTimeout(resolve, STOP_MS)),
      all = [...this.all.values()];
    // Nodes first, because they need NATS to commit their pending writes.
    for (const isNode of [true, false]) {
      const some = all.filter(({ name }) => name.startsWith("node") === isNode);
      for (const child of some) child.signal("SIGTERM");
      await Promise.race([late, Promise.all(some.map(({ exit }) => exit))]);
    }
    for (const child of all) child.signal("SIGKILL");
    await Promise.all(all.map(({ exit }) => exit));
    const logs = all.map(({ log }) => Deno.readTextFileSync(log));
    Deno.removeSync(this.directory, { recursive: true });
    logs.forEach(assertNoHandlerException);
  }

  /** The last line that each node has logged. */
  get lastWords(): string[] {
    return [...this.all.values()].filter(({ name }) => name.startsWith("node"))
      .map(({ name, lastWords }) => `${name}: ${lastWords}`);
  }
}
