// `deno task cluster`: three NATS servers and three groups of two nodes on this machine, to try a
// cluster out. Ctrl-C stops them all and removes their files.
import { ClusterProcesses, findNats, HOW_TO_GET_NATS, LOGS } from "./cluster_processes.ts";

const GROUPS = 3;
const NODES_PER_GROUP = 2;
const PORT_BASE = 7001;

async function run(): Promise<number> {
  const flags = [...Deno.args], at = flags.indexOf("--port-base");
  const base = at < 0 ? PORT_BASE : Number(flags.splice(at, 2)[1]);
  if (!Number.isInteger(base) || base < 1 || base > 65_000) {
    console.error("--port-base must be a port up to 65000");
    return 2;
  }
  const program = findNats();
  if (program === null) {
    console.error(HOW_TO_GET_NATS);
    return 1;
  }
  const processes = new ClusterProcesses(program, base);
  let isReady = false, isStopping = false;
  const stopped = new Promise<number>((resolve) => {
    for (const signal of ["SIGINT", "SIGTERM"] as const) {
      Deno.addSignalListener(signal, () => resolve(0));
    }
  });
  try {
    const logs = Array.from({ length: LOGS }, (_, i) => i);
    for (const i of logs) processes.startLog(i);
    await Promise.all(logs.map((i) => processes.logIsReady(i)));
    const ports = Array.from({ length: GROUPS * NODES_PER_GROUP }, (_, i) => base + i);
    for (const [i, port] of ports.entries()) {
      processes.startNode(port, 1 + Math.floor(i / NODES_PER_GROUP), flags);
    }
    const started = Promise.all(ports.map((port) => processes.nodeIsReady(port)))
      .then(() => processes.addGroups(Array.from({ length: GROUPS - 1 }, (_, i) => i + 2)))
      .then((output) => {
        console.log(output);
        isReady = true;
        console.log(`cluster ready: ${ports.map((port) => `127.0.0.1:${port}`).join(" ")}`);
        console.log(
          `logs are in ${processes.directory}; Ctrl-C stops the cluster and removes them`,
        );
        return stopped;
      });
    const ended = [...processes.all.values()].map(({ name, exit }) =>
      exit.then((code): Promise<never> => {
        const text = `${name} has exited with code ${code}`;
        if (!isReady) throw new Error(text);
        // The user may have killed it to watch a failover.
        if (!isStopping) console.log(`${text}; the others keep running`);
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
