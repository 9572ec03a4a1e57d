// Compares SETs at ONE with asynchronous Redis, and at QUORUM with equally durable Redis. A durable
// write is acknowledged once two of three copies are synced to disk.
import { connect, plain } from "../../tests/support/clients/resp_client.ts";
import { request } from "../peers/load/request_loader.ts";
import { median } from "../peers/report/statistics.ts";
import { versionOf } from "../peers/servers/peers.ts";
import { measureWrites, type WriteResult, type WriteTarget } from "./checked_writes.ts";
import { atLevel } from "./level_table.ts";
import { ASYNCHRONOUS, DURABLE, hasWaitAof, startRedisGroup } from "./redis_group.ts";

const CLIENT_COUNTS: readonly number[] = [1, 50];
const OK: RegExp = /^\+OK\r\n$/;

export interface DurabilityPlan {
  /** The port of a group's primary. Its NATS servers must have `sync_interval: always`. */
  readonly port: number;
  readonly scratchDir: string;
  readonly seconds: number;
  readonly runs: number;
  readonly warmSeconds: number;
}

/** Prints the table. Without WAITAOF, it leaves out durable Redis and says so. */
export async function compareDurability(plan: DurabilityPlan): Promise<void> {
  const { port, scratchDir } = plan;
  await using asynchronous = await startRedisGroup(scratchDir, ASYNCHRONOUS);
  await using durable = await hasWaitAof(asynchronous)
    ? await startRedisGroup(scratchDir, DURABLE)
    : null;
  const targets: WriteTarget[] = [
    { name: "Redis, one replica, no disk", port: asynchronous.port, expected: OK },
    { ...atLevel("ONE"), port, expected: OK },
    { ...atLevel("QUORUM"), port, expected: OK },
  ];
  const version = await versionOf("redis-server");
  console.log(`\nRedis ${version}; NATS with sync_interval: always; rounds: ${plan.runs}`);
  if (durable === null) {
    console.log("Durable Redis is not measured: it needs WAITAOF, which came with Redis 7.2.");
  } else {
    console.log("Durable Redis has two replicas and appendfsync always.");
    targets.push(...durableTargets(durable.port));
  }
  console.log("| | clients | median SETs per second | range | p50, ms | p99, ms |");
  console.log("|---|---|---|---|---|---|");
  for (const clients of CLIENT_COUNTS) {
    for (const [{ name }, results] of await measureRounds(targets, clients, plan)) {
      printRow(name, clients, results);
    }
  }
}

/**
 * Returns two ways to wait for the fsyncs of the primary and one replica. A replica answers the
 * primary's request for its offsets before its fsync, and reports again only on the next request or
 * a second later. WAITAOF therefore stalls unless another wait follows. A preceding WAIT makes the
 * primary ask twice, which avoids the stall but costs a round trip.
 */
function durableTargets(port: number): WriteTarget[] {
  const waitAof = request(["WAITAOF", "1", "1", "0"]);
  return [{
    name: "durable Redis, WAITAOF 1 1 0",
    port,
    waits: [waitAof],
    expected: /^\+OK\r\n\*2\r\n:1\r\n:[12]\r\n$/,
  }, {
    name: "durable Redis, WAIT 1 0, WAITAOF 1 1 0",
    port,
    waits: [request(["WAIT", "1", "0"]), waitAof],
    expected: /^\+OK\r\n:[12]\r\n\*2\r\n:1\r\n:[12]\r\n$/,
  }];
}

/** Measures each target once per round, in alternating order, because the machine's speed drifts. */
async function measureRounds(
  targets: readonly WriteTarget[],
  clients: number,
  { seconds, runs, warmSeconds }: DurabilityPlan,
): Promise<Map<WriteTarget, WriteResult[]>> {
  const results = new Map<WriteTarget, WriteResult[]>(targets.map((target) => [target, []]));
  for (const target of targets) {
    await measureWrites(target, clients, warmSeconds);
    await awaitReplication(target);
  }
  for (let round = 0; round < runs; round++) {
    for (const target of round % 2 === 0 ? targets : targets.toReversed()) {
      results.get(target)!.push(await measureWrites(target, clients, seconds));
      await awaitReplication(target);
    }
  }
  return results;
}

/** Keeps a backlog of asynchronous writes out of the next measurement. */
async function awaitReplication({ name, port }: WriteTarget): Promise<void> {
  using client = await connect(port);
  await client.command("SET", "last", "1");
  const reply = plain(await client.command("WAIT", "1", "0"));
  if (!(Number(reply) >= 1)) throw new Error(`Cannot measure ${name}: WAIT answered ${reply}`);
}

function printRow(name: string, clients: number, results: readonly WriteResult[]): void {
  const format = (rate: number): string => Math.round(rate).toLocaleString("en");
  const rates = results.map(({ perSecond }) => perSecond);
  const cells = [
    name,
    clients,
    format(median(rates)),
    `${format(Math.min(...rates))} to ${format(Math.max(...rates))}`,
    formatLatency(results.map(({ latencyMsP50 }) => latencyMsP50)),
    formatLatency(results.map(({ latencyMsP99 }) => latencyMsP99)),
  ];
  console.log(`| ${cells.join(" | ")} |`);
}

/** Returns the median of the rounds that completed a SET, or nothing if none did. */
function formatLatency(roundsMs: readonly number[]): string {
  const knownMs = roundsMs.filter(Number.isFinite);
  return knownMs.length === 0 ? "" : median(knownMs).toFixed(2);
}
