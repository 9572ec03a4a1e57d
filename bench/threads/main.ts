// `deno task bench:threads`: throughput with one worker and with several, beside Redis and Valkey.
// The figures are wall-clock rates, so the machine must be idle.
import { Command, Option } from "commander";
import { createInboxMemory } from "../../src/process/inbox.ts";
import { createStoreMemory } from "../../src/store/store.ts";
import { ROOT } from "../../tools/build/runtime_flags.ts";
import { median } from "../peers/report/statistics.ts";
import { withScratchDir } from "../peers/servers/children.ts";
import { findPeers, type Peer, type StartOptions } from "../peers/servers/peers.ts";
import { isToy } from "../toy_size.ts";
import type { EngineOrder } from "./engine_thread.ts";
import { SOCKET_DEPTH, SocketLoad } from "./socket_load.ts";
import { KEY_COUNT, randomPipelines, type Workload } from "./workload.ts";

const WARM_ROUNDS = isToy ? 0 : 2;
const MODES = ["off", "wal", "engine"] as const;
const WORKLOADS: readonly Workload[] = [KEY_COUNT, 1].flatMap((keyCount) =>
  (["SET", "GET"] as const).map((command) => ({ command, keyCount }))
);

const { only, workers, rounds, ms } = new Command("bench:threads")
  .addOption(
    new Option("--only <modes...>", "persistence off, the WAL on, or without sockets")
      .choices(MODES).default(MODES),
  )
  .option("--workers <count>", "the number to compare with one", Number, 2)
  .option("--rounds <count>", "alternating rounds after the warm-up", Number, isToy ? 1 : 5)
  .option("--ms <milliseconds>", "length of a round", Number, isToy ? 5 : 300)
  .parse(Deno.args, { from: "user" })
  .opts<{ only: typeof MODES[number][]; workers: number; rounds: number; ms: number }>();

/**
 * Prints one row of the table. `runs` measure the commands per second of mayfly with one worker, of
 * mayfly with several, and then of each peer.
 */
async function compare(mode: string, workload: Workload, runs: (() => Promise<number>)[]) {
  const rates = runs.map((): number[] => []);
  for (let round = 0; round < WARM_ROUNDS; round++) for (const run of runs.slice(0, 2)) await run();
  for (let round = 0; round < rounds; round++) {
    for (const [i, run] of runs.entries()) rates[i].push(await run());
  }
  const [one, several, ...peers] = rates.map((each) => median(each) / 1e6);
  const gain = median(rates[1].map((rate, round) => rate / rates[0][round]));
  const title = `${workload.command}, ${workload.keyCount === 1 ? "one key" : "random keys"}`;
  const cells = [one, several, gain, ...peers].map((figure) => figure.toFixed(2));
  console.log(`| ${title}, ${mode} | ${cells.join(" | ")} |`);
}

async function overSockets([mayfly, ...peers]: Peer[], hasWal: boolean): Promise<void> {
  const one: StartOptions = { workers: 1, ...hasWal ? { fsync: "everysec" } : {} };
  const servers = await Promise.all([
    mayfly.start(one),
    mayfly.start({ ...one, workers }),
    ...peers.map((peer) => peer.start(one)),
  ]);
  const loads = await Promise.all(servers.map((server) => SocketLoad.open(server)));
  for (const workload of WORKLOADS) {
    if (hasWal && workload.command === "GET") continue;
    const pipelines = randomPipelines(workload, SOCKET_DEPTH);
    const runs = loads.map((load, i) => async () => {
      // Suspend the other servers, so that their snapshots or AOF rewrites do not take a core.
      const others = servers.filter((_, other) => other !== i);
      for (const { pid } of others) Deno.kill(pid, "SIGSTOP");
      try {
        return await load.rate(workload, pipelines, ms);
      } finally {
        for (const { pid } of others) Deno.kill(pid, "SIGCONT");
      }
    });
    await compare(hasWal ? "WAL on" : "persistence off", workload, runs);
  }
  for (const load of loads) load.close();
  await Promise.all(servers.map((server) => server.stop()));
}

async function withoutSockets(): Promise<void> {
  const store = createStoreMemory({
    maxmemoryBytes: 2 ** 30,
    maxValueBytes: 2 ** 20,
    isServing: true,
  });
  const inboxes = Array.from({ length: workers }, () => createInboxMemory());
  const url = new URL("./engine_thread.ts", import.meta.url);
  const threads = inboxes.map(() => new Worker(url, { type: "module" }));
  const run = async (count: number, workload: Workload, ms: number) => {
    const rates = threads.slice(0, count).map((thread, workerIndex) =>
      new Promise<number>((resolve) => {
        thread.onmessage = ({ data }) => resolve(data);
        const order: EngineOrder = { shared: { store, inboxes, workerIndex }, workload, ms };
        thread.postMessage(order);
      })
    );
    return (await Promise.all(rates)).reduce((sum, rate) => sum + rate);
  };
  for (const workload of WORKLOADS) {
    await run(workers, workload, 0);
    const runs = [1, workers].map((count) => () => run(count, workload, ms));
    await compare("without sockets", workload, runs);
  }
  for (const thread of threads) thread.terminate();
}

await withScratchDir(async (scratchDir) => {
  const hasSockets = only.some((mode) => mode !== "engine");
  const peers = hasSockets
    ? (await findPeers([ROOT], scratchDir)).filter(({ protocol }) => protocol === "resp")
    : [];
  const peerTitles = peers.slice(1).map(({ name, version }) => `${name} ${version}`);
  const titles = ["million commands/s", "1 worker", `${workers} workers`, "gain", ...peerTitles];
  console.log(`| ${titles.join(" | ")} |\n|${"---|".repeat(titles.length)}`);
  for (const mode of only) {
    await (mode === "engine" ? withoutSockets() : overSockets(peers, mode === "wal"));
  }
});
