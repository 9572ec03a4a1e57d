// `deno task cluster`: three NATS servers and three groups of two nodes on this machine, to try a
// cluster out. Ctrl-C, or closing the terminal, stops them all and removes their files.
import { type LineTexts, readCommandLine } from "../../src/config/command_line.ts";
import { environmentName, type FlagName } from "../../src/config/flags.ts";
import { readEnvironment, writeStdout } from "../../src/process/host.ts";
import { ClusterProcesses, findNats, HOW_TO_GET_NATS, LOGS } from "./cluster_processes.ts";

const GROUPS = 3;
const NODES_PER_GROUP = 2;
const PORT_BASE = 7001;
/** The offset of the first node's proxy port from its Redis port. */
const PROXY_OFFSET = 50;
const STOP_SIGNALS: readonly Deno.Signal[] = Deno.build.os === "windows"
  ? ["SIGINT", "SIGTERM", "SIGHUP"]
  : ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT"];
const HELP = `Usage: deno task cluster [--port-base <port>] [flags of the nodes]

Starts ${LOGS} NATS servers, and ${GROUPS} shard groups of ${NODES_PER_GROUP} nodes. Ctrl-C stops them.

  --port-base <port>   the first node's port (default: ${PORT_BASE}); HTTP is 100 higher
  --proxy <url>        run the model proxy on every node, with one shared cache
  --proxy-port <port>  the first node's proxy port (default: ${PROXY_OFFSET} above its port)

Every node gets the other flags, which deno task serve --help lists.`;

/** Returns the flags that give a node its own proxy port, and access to the whole cache. */
function proxyFlags(texts: LineTexts, base: number, nodeIndex: number): string[] {
  const environment = readEnvironment();
  const textOf = (name: FlagName): string | undefined =>
    texts.get(name) ?? (environment[environmentName(name)] || undefined);
  if (textOf("proxy") === undefined) return [];
  const firstPort = Number(textOf("proxy-port") ?? base + PROXY_OFFSET);
  return [
    ...firstPort > 0 ? ["--proxy-port", `${firstPort + nodeIndex}`] : [],
    ...textOf("cluster-forward") === undefined ? ["--cluster-forward", "yes"] : [],
  ];
}

/** Prints a line, unless the terminal has been closed. */
function print(line: string): void {
  writeStdout(`${line}\n`);
}

/** Returns the pattern's first group from each log that matches. */
function logged(processes: ClusterProcesses, pattern: RegExp): string[] {
  return [...processes.all.values()]
    .flatMap(({ log }) => pattern.exec(Deno.readTextFileSync(log))?.[1] ?? []);
}

async function run(): Promise<number> {
  const flags = Deno.args.flatMap((flag) => flag.split(/(?<=^--port-base)=/));
  if (flags.includes("--help") || flags.includes("-h")) {
    print(HELP);
    return 0;
  }
  const at = flags.indexOf("--port-base");
  const base = at < 0 ? PORT_BASE : Number(flags.splice(at, 2)[1]);
  if (!Number.isInteger(base) || base < 1 || base > 65_000) {
    console.error("--port-base must be a port up to 65000");
    return 2;
  }
  const line = readCommandLine(flags, null);
  if ("error" in line) {
    console.error(line.error);
    return 2;
  }
  if ("print" in line) {
    writeStdout(line.print);
    return 0;
  }
  const program = findNats();
  if (program === null) {
    console.error(HOW_TO_GET_NATS);
    return 1;
  }
  const processes = new ClusterProcesses(program, base);
  let isReady = false, isStopping = false;
  const stopped = new Promise<number>((resolve) => {
    for (const signal of STOP_SIGNALS) {
      Deno.addSignalListener(signal, () => resolve(0));
    }
  });
  try {
    const logs = Array.from({ length: LOGS }, (_, i) => i);
    for (const i of logs) processes.startLog(i);
    await Promise.all(logs.map((i) => processes.logIsReady(i)));
    const ports = Array.from({ length: GROUPS * NODES_PER_GROUP }, (_, i) => base + i);
    for (const [i, port] of ports.entries()) {
      const group = 1 + Math.floor(i / NODES_PER_GROUP);
      processes.startNode(port, group, [...flags, ...proxyFlags(line.texts, base, i)]);
    }
    const started = Promise.all(ports.map((port) => processes.nodeIsReady(port)))
      .then(() => processes.addGroups(Array.from({ length: GROUPS - 1 }, (_, i) => i + 2)))
      .then((output) => {
        print(output);
        isReady = true;
        print(`cluster ready: ${ports.map((port) => `127.0.0.1:${port}`).join(" ")}`);
        const proxies = logged(processes, /proxy on port (\d+)/);
        if (proxies.length > 0) print(`proxy ports: ${proxies.join(" ")}`);
        print(
          `logs are in ${processes.directory}; Ctrl-C stops the cluster and removes them`,
        );
        print(`connect with: nc 127.0.0.1 ${base}   (or redis-cli -c -p ${base})`);
        const [dashboard] = logged(processes, /dashboard (http[^\s",]+)/);
        if (dashboard !== undefined) print(`dashboard: ${dashboard}`);
        return stopped;
      });
    const ended = [...processes.all.values()].map(({ name, exit }) =>
      exit.then((code): Promise<never> => {
        const text = `${name} has exited with code ${code}`;
        if (!isReady) throw new Error(text);
        // The user may have killed it to watch a failover.
        if (!isStopping) print(`${text}; the others keep running`);
        return new Promise(() => {});
      })
    );
    return await Promise.race([stopped, started, ...ended]);
  } catch (error) {
    console.error((error as Error).message);
    for (const line of processes.lastWords) console.error(line);
    return 1;
  } finally {
    isStopping = true;
    await processes.stop();
  }
}

Deno.exit(await run());
