// Runs custom commands under redis-benchmark against several servers in turn.
import { pacedBenchmark } from "./paced_benchmark.ts";
import type { RunningServer } from "../servers/peers.ts";
import { findRedisBenchmark } from "../load/redis_benchmark.ts";
import { hasCommand, sendRequests } from "../load/request_loader.ts";
import type { Bench } from "./workload.ts";

const FIRST_OPERATIONS_MAX = 20_000;
/**
 * Limits the bytes that the calibration run moves, and the bytes in flight. Large values therefore
 * use fewer clients.
 */
const MOVED_BYTES_MAX = 64 << 20;

export interface CustomCommand {
  readonly name: string;
  /** `__rand_int__` is replaced by a number below `keyCount`. */
  readonly words: readonly string[];
  readonly keyCount: number;
  /** One more argument of this length follows the words. */
  readonly valueBytes?: number;
  /** The approximate size of one request plus its reply, if that is large. */
  readonly movedBytes?: number;
  /**
   * An unmeasured command that creates what the measured command removes. It runs first, and
   * equally often.
   */
  readonly before?: readonly string[];
  /** True if some servers may lack the command. Those servers are skipped. */
  readonly isNew?: boolean;
  /** Commands to send before each run, so that the measured command's data does not accumulate. */
  readonly clearing?: readonly (readonly string[])[];
}

export interface CommandWorkload {
  readonly group: string;
  readonly pipeline: number;
  readonly clients?: number;
  readonly commands: readonly CustomCommand[];
  /** Fills a server with what the commands need. */
  fill(server: RunningServer): Promise<void>;
  /** Throws unless the server holds the expected data. Called before and after the runs. */
  check(server: RunningServer): Promise<void>;
}

/** Measures each command on each server. All servers stay up, and one at a time is under load. */
export async function runCommandWorkload(bench: Bench, workload: CommandWorkload): Promise<void> {
  const { group } = workload;
  const executable = await findRedisBenchmark();
  if (executable === null) {
    for (const { name } of bench.peers) {
      bench.fail(name, group, new Error("redis-benchmark is not installed"));
    }
    return;
  }
  let servers: RunningServer[] = [];
  const attempt = async (server: RunningServer, what: string, work: () => Promise<void>) => {
    try {
      await work();
    } catch (error) {
      bench.fail(server.peer.name, what, error);
      servers = servers.filter((other) => other !== server);
      await server.stop();
    }
  };
  try {
    for (const peer of bench.peers) {
      if (peer.protocol !== "resp") continue;
      try {
        servers.push(await peer.start({ workers: 1 }));
      } catch (error) {
        bench.fail(peer.name, group, error);
      }
    }
    for (const server of servers) {
      await attempt(server, group, async () => {
        await workload.fill(server);
        await workload.check(server);
      });
    }
    for (let run = 1; run <= bench.sizes.runs; run++) {
      for (const command of workload.commands) {
        for (const server of servers) {
          await attempt(server, `${group} ${command.name}`, () => {
            return measure(bench, workload, executable, server, command, run);
          });
        }
      }
    }
    for (const server of servers) await attempt(server, group, () => workload.check(server));
  } finally {
    for (const server of servers) await server.stop();
  }
}

async function measure(
  bench: Bench,
  workload: CommandWorkload,
  executable: string,
  server: RunningServer,
  command: CustomCommand,
  run: number,
): Promise<void> {
  if (command.isNew === true && !await hasCommand(server.port, command.words[0]!)) return;
  const { warmSeconds, seconds } = bench.sizes;
  const movedBytes = command.movedBytes ?? command.valueBytes ?? 1;
  const clientsMax = Math.ceil(MOVED_BYTES_MAX / (movedBytes * workload.pipeline));
  const { clearing } = command;
  if (clearing !== undefined) {
    await sendRequests(server.port, clearing.length, (index) => clearing[index]);
  }
  const figures = await pacedBenchmark(executable, server, {
    clients: Math.min(workload.clients ?? bench.sizes.clients, clientsMax),
    pipeline: workload.pipeline,
    keyCount: command.keyCount,
    command: command.words,
    ...(command.valueBytes === undefined ? {} : { lastArgumentBytes: command.valueBytes }),
  }, {
    firstOperations: Math.min(FIRST_OPERATIONS_MAX, Math.ceil(MOVED_BYTES_MAX / movedBytes)),
    // The first run compiles the server's hot path. Later ones only need to refill the CPU caches.
    warmSeconds: run === 1 ? warmSeconds : warmSeconds / 3,
    seconds,
    ...(command.before === undefined ? {} : { before: command.before }),
  });
  bench.record({
    run,
    group: workload.group,
    workload: `${workload.group} ${command.name}`,
    server: server.peer.name,
    driver: "redis-benchmark",
    figures,
  });
}
