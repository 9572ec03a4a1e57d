// NATS servers and nodes as processes of this machine, for a trial of a cluster; all of them end with the program that
// started them.
import { type ChildProcess, spawn } from "node:child_process";
import { ROOT, serveTaskArguments } from "./serve_task.ts";
import { assertNoHandlerException } from "./handler_exceptions.ts";

const HTTP_ABOVE = 100;
/** Where NATS listens, above the first port: for nodes, for each other, and for who looks whether it is ready. */
const LOG_ABOVE = 200;
const ROUTE_ABOVE = 210;
const MONITOR_ABOVE = 220;
const NOBODY_ABOVE = 219;
export const LOGS = 3;
/** From the first node's on. */
export const PORTS = MONITOR_ABOVE + LOGS;
const READY_MS = 60_000;
const STOP_MS = 15_000;
const LOOK_MS = 100;
/** Servers before it lost whole streams after crashes. */
const VERSION_MIN = [2, 10, 23];

export const HOW_TO_GET_NATS = `A cluster needs nats-server ${VERSION_MIN.join(".")} or later.
  Debian 13:  apt install nats-server
  macOS:      brew install nats-server
  others:     https://github.com/nats-io/nats-server/releases
Another one than that of the path is named by the variable NATS_SERVER.`;

/** The program, if it is there and new enough. */
export function findNats(): string | null {
  const program = Deno.env.get("NATS_SERVER") ?? "nats-server";
  try {
    return isNewEnough(program) ? program : null;
  } catch {
    return null;
  }
}

/** Whether it keeps what it has acknowledged over crashes of its own. Throws if it cannot be run. */
function isNewEnough(nats: string): boolean {
  const { stdout } = new Deno.Command(nats, { args: ["--version"] }).outputSync();
  const found = /v(\d+)\.(\d+)\.(\d+)/.exec(new TextDecoder().decode(stdout));
  const version = found?.slice(1).map(Number) ?? [0];
  const first = VERSION_MIN.findIndex((part, i) => part !== version[i]);
  return first < 0 || version[first]! > VERSION_MIN[first]!;
}

/** In a process group of its own, so that Ctrl-C reaches the program alone that started it. */
export class ClusterProcess {
  readonly exit: Promise<number | null>;
  hasEnded = false;
  readonly #child: ChildProcess;

  constructor(
    readonly name: string,
    program: string,
    args: readonly string[],
    readonly log: string,
  ) {
    Deno.openSync(log, { create: true, append: true }).close();
    const child = this.#child = spawn(program, args, {
      cwd: ROOT,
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

  signal(signal: "SIGTERM" | "SIGKILL" | "SIGSTOP" | "SIGCONT"): void {
    // The child's own function sends one signal and no other.
    if (!this.hasEnded) Deno.kill(this.#child.pid!, signal);
  }
}

/** How a node is started otherwise than usual. */
export interface NodeWays {
  /** Where it finds the NATS servers. */
  readonly logPorts?: readonly number[];
  /** For Deno, which runs it. */
  readonly runFlags?: readonly string[];
}

export class ClusterProcesses {
  /** By their names, the last of each. */
  readonly all = new Map<string, ClusterProcess>();
  readonly directory = Deno.makeTempDirSync({ prefix: "mayfly-cluster-" });
  readonly #nats: string;
  readonly #base: number;
  /** Older servers know no such setting, and will do where none of them is killed. */
  readonly #sync: string;
  #stopped: Promise<void> | null = null;

  /** `base`: the first node's port. */
  constructor(nats: string, base: number) {
    this.#nats = nats;
    this.#base = base;
    this.#sync = isNewEnough(nats) ? ", sync_interval: always" : "";
  }

  /** Where the NATS servers listen for nodes. */
  get logPorts(): number[] {
    return Array.from({ length: LOGS }, (_, i) => this.#base + LOG_ABOVE + i);
  }

  #start(name: string, program: string, args: readonly string[], log: string): ClusterProcess {
    // Who goes on meanwhile would leave it behind.
    if (this.#stopped !== null) throw new Error(`${name} is not started: all are being stopped`);
    const started = new ClusterProcess(name, program, args, `${this.directory}/${log}.log`);
    this.all.set(name, started);
    return started;
  }

  /** Where the NATS servers listen for each other. */
  get routePorts(): number[] {
    return Array.from({ length: LOGS }, (_, i) => this.#base + ROUTE_ABOVE + i);
  }

  /** `routes`: the only ports by which it is to reach others, who are not told of it either; without them it finds all. */
  startLog(i: number, routes?: readonly number[]): ClusterProcess {
    const { directory, routePorts } = this, path = `${directory}/nats-${i}.conf`;
    const urls = (routes ?? routePorts).map((port) => `"nats://127.0.0.1:${port}"`).join(", ");
    const told = routes === undefined
      ? ""
      : `, advertise: "127.0.0.1:${this.#base + NOBODY_ABOVE}"`;
    Deno.writeTextFileSync(
      path,
      `server_name: n${i}
listen: "127.0.0.1:${this.logPorts[i]}"
http: "127.0.0.1:${this.#base + MONITOR_ABOVE + i}"
max_payload: 8MB
jetstream { store_dir: "${directory}/nats-${i}"${this.#sync} }
cluster { name: mayfly, listen: "127.0.0.1:${
        routePorts[i]
      }", routes: [${urls}], no_advertise: true${told} }
`,
    );
    return this.#start(`nats-server ${i}`, this.#nats, ["-c", path], `nats-${i}`);
  }

  startNode(
    port: number,
    group: number,
    flags: readonly string[],
    { logPorts = this.logPorts, runFlags = [] }: NodeWays = {},
  ): ClusterProcess {
    const urls = logPorts.map((port) => `nats://127.0.0.1:${port}`);
    const own = [
      ["--cluster", urls.join(",")],
      ["--cluster-group", `${group}`],
      ["--port", `${port}`],
      ["--http-port", `${port + HTTP_ABOVE}`],
      ["--data-dir", `${this.directory}/${port}`],
    ].flat();
    const usual = flags.some((flag) => flag.startsWith("--maxmemory"))
      ? []
      : ["--maxmemory", "256mb"];
    const [run, ...rest] = serveTaskArguments(Deno.readTextFileSync(`${ROOT}deno.json`));
    const args = [run!, ...runFlags, ...rest, ...own];
    return this.#start(
      `node ${port}`,
      Deno.execPath(),
      [...args, "--workers", "1", ...usual, ...flags],
      `${port}`,
    );
  }

  logIsReady(i: number): Promise<void> {
    return this.#untilReady(`nats-server ${i}`, this.#base + MONITOR_ABOVE + i, "healthz");
  }

  nodeIsReady(port: number): Promise<void> {
    return this.#untilReady(`node ${port}`, port + HTTP_ABOVE, "readyz");
  }

  /** Until it answers there with 200. */
  async #untilReady(name: string, port: number, path: string): Promise<void> {
    const endMs = performance.now() + READY_MS;
    for (;;) {
      try {
        const signal = AbortSignal.timeout(READY_MS / 10);
        const answer = await fetch(`http://127.0.0.1:${port}/${path}`, { signal });
        await answer.body?.cancel();
        if (answer.ok) return;
      } catch {
        // It does not listen yet.
      }
      const process = this.all.get(name)!;
      if (process.hasEnded) throw new Error(`${name} has ended: ${process.lastWords}`);
      if (performance.now() > endMs) throw new Error(`${name} is not ready in time`);
      await new Promise((resolve) => setTimeout(resolve, LOOK_MS));
    }
  }

  /** Gives new groups their share of the slots; resolves with what `mayfly cluster` says once they have it. */
  async addGroups(groups: readonly number[]): Promise<string> {
    const [run, ...rest] = serveTaskArguments(Deno.readTextFileSync(`${ROOT}deno.json`));
    const tool = ["cluster", "add-group", ...groups.map(String), "--port", `${this.#base}`];
    const { success, stdout, stderr } = await new Deno.Command(Deno.execPath(), {
      args: [run!, ...rest.slice(0, -1), ...tool],
      cwd: ROOT,
    }).output();
    if (!success) throw new Error(new TextDecoder().decode(stderr).trim());
    return new TextDecoder().decode(stdout).trimEnd();
  }

  /** Ends all of them, and removes what they have kept. */
  stop(): Promise<void> {
    return this.#stopped ??= this.#stop();
  }

  async #stop(): Promise<void> {
    const late = new Promise((resolve) => setTimeout(resolve, STOP_MS)),
      all = [...this.all.values()];
    // The nodes first: they finish what they have taken, for which they need the log.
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
