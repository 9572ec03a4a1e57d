// The run without faults: all kinds of hard work at once, which must cause no failover.
import assert from "node:assert/strict";
import type { Reply } from "../../src/cli/client/connection.ts";
import { type ClusterProcesses, LOGS } from "../../tools/cluster/cluster_processes.ts";
import { ChaosClient, connectionTo, pause, REFUSED, slotOfKey, UNKNOWN } from "./chaos_client.ts";
import type { Check } from "./chaos_run.ts";
import { ForwardingClients, type OutcomeCounts } from "./forwarding_clients.ts";

const FLAGS = ["--maxmemory", "1gb", "--workers", "2"];
const REPLY_MS_MAX = 120_000;
/** The server ends it after 5 s, which is longer than a replica waits for a silent primary. */
const SLOW_SCRIPT = "while redis.call('EXISTS', KEYS[1]) == 1 do end";
const FIELDS_PER_COMMAND = 10_000;
/** The hash tag of the keys that migrate back and forth. */
const MOVING = "{moving}";
/** The hash tags of the forwarding clients' lists, which no job flushes. */
const LIST_TAGS = [MOVING, "{0}", "{1}", "{2}", "{3}"];
const FORWARDING_REST_MS = 10;

export interface WorkOptions {
  readonly portBase: number;
  /** Each job runs at least once. */
  readonly seconds: number;
  /** The size of the large values, and the mean pause between two rounds of a job. */
  readonly megabytes: number;
  readonly restMs: number;
  /** The checkout whose version the nodes run; this one by default. */
  readonly checkout?: string;
}

export interface WorkResult {
  readonly rounds: Readonly<Record<string, number>>;
  readonly failovers: number;
  /** The jobs' wrong results, errors and lost connections, and each check that has failed. */
  readonly failures: readonly string[];
  /** The outcomes and checks of the forwarding clients. */
  readonly forwarded: OutcomeCounts;
  readonly checks: readonly Check[];
}

/** Sends a pipeline to the primary that has the key, and returns the last reply. */
type Ask = (key: string, ...commands: string[][]) => Promise<Reply>;
type Job = (ask: Ask, round: number) => Promise<void>;

function createJobs(megabytes: number): Record<string, Job> {
  return {
    "slow scripts": async (ask, round) => {
      const key = `script:${round % 8}`;
      const write = ["SET", key, "x".repeat(2 ** 20)];
      await assert.rejects(ask(key, write, ["EVAL", SLOW_SCRIPT, "1", key]), /5000 ms/);
    },
    "large values": async (ask, round) => {
      const key = round % 2 === 0 ? `${MOVING}value` : `value:${round % 4}`;
      await ask(key, ["SET", key, `${"x".repeat(megabytes * 2 ** 20)}${round}`]);
      assert.equal(await ask(key, ["GETRANGE", key, `${megabytes * 2 ** 20}`, "-1"]), `${round}`);
    },
    "large renames": async (ask, round) => {
      const [draft, live] = [`${MOVING}draft`, `${MOVING}live`];
      for (let i = 0; i < megabytes; i++) {
        const fields = Array.from(
          { length: FIELDS_PER_COMMAND },
          (_, j) => [`${i}:${j}`, `${round}`.padEnd(32)],
        );
        await ask(draft, ["HSET", draft, ...fields.flat()]);
      }
      await ask(draft, ["MULTI"], ["RENAME", draft, live], ["EXEC"]);
      assert.equal(await ask(live, ["HLEN", live]), megabytes * FIELDS_PER_COMMAND);
    },
    "flushes": async (ask, round) => {
      const tag = `{${round}}`;
      const pairs = Array.from({ length: megabytes * 1000 }, (_, i) => [`${tag}${i}`, "1"]);
      await ask(tag, ["SELECT", "1"], ["MSET", ...pairs.flat()]);
      await ask(tag, ["SELECT", "1"], ["FLUSHDB"]);
    },
    "index builds": async (ask, round) => {
      const prefix = `${MOVING}doc:`;
      const documents = Array.from(
        { length: megabytes * 100 },
        (_, i) => ["HSET", `${prefix}${i}`, "text", `document ${i} of round ${round}`],
      );
      await ask(prefix, ...documents);
      await ask(prefix, [
        "FT.CREATE",
        `i${round}`,
        "PREFIX",
        "1",
        prefix,
        "SCHEMA",
        "text",
        "TEXT",
      ]);
      if (round > 0) await ask(prefix, ["FT.DROPINDEX", `i${round - 1}`]);
    },
    "snapshots": async (ask, round) => {
      await ask(`${round}`, ["EXISTS", `${round}`]);
      await ask(`${round}`, ["SAVE"]);
    },
    "migrations": async (ask) => {
      const owner = async (): Promise<number> =>
        groupIn(await ask(MOVING, ["EXISTS", MOVING], ["INFO"]));
      const target = 3 - await owner();
      await ask(MOVING, ["CLUSTER", "GIVE", `${target}`, `${slotOfKey(MOVING)}`]);
      while (await owner() !== target) await pause(500);
    },
  };
}

function numberIn(info: Reply, field: string): number {
  return Number(new RegExp(`^${field}:(\\d+)`, "m").exec(info as string)![1]);
}

function groupIn(info: Reply): number {
  return numberIn(info, "master_replid");
}

async function askUntilServed(client: ChaosClient, ...request: Parameters<Ask>): Promise<Reply> {
  for (const endMs = performance.now() + REPLY_MS_MAX; performance.now() < endMs; await pause(20)) {
    const outcome = await client.ask(...request);
    if (outcome === UNKNOWN) throw new Error("the connection was lost");
    if (outcome !== REFUSED) return outcome.value;
  }
  throw new Error("no node has served the command");
}

async function sumOfEpochs(ports: readonly number[]): Promise<number> {
  const epochs = new Map<number, number>();
  for (const port of ports) {
    using connection = connectionTo(port);
    await connection.open();
    const info = await connection.ask(["INFO"]);
    const group = groupIn(info);
    epochs.set(group, Math.max(epochs.get(group) ?? 0, numberIn(info, "cluster_epoch")));
  }
  return epochs.values().reduce((sum, epoch) => sum + epoch);
}

/** Starts two groups of two nodes, and works on them. */
export async function runHardWork(
  processes: ClusterProcesses,
  { portBase, seconds, megabytes, restMs, checkout: root }: WorkOptions,
): Promise<WorkResult> {
  const ports = [0, 1, 2, 3].map((i) => portBase + i);
  for (let i = 0; i < LOGS; i++) processes.startLog(i);
  for (let i = 0; i < LOGS; i++) await processes.logIsReady(i);
  ports.forEach((port, i) => processes.startNode(port, 1 + (i >> 1), FLAGS, { root }));
  for (const port of ports) await processes.nodeIsReady(port);
  await processes.addGroups([2]);

  const epochs = await sumOfEpochs(ports);
  const endMs = performance.now() + seconds * 1000;
  const rounds: Record<string, number> = {};
  const failures: string[] = [];
  const forwarding = new ForwardingClients(ports, LIST_TAGS, FORWARDING_REST_MS);
  const jobs = Promise.all(
    Object.entries(createJobs(megabytes)).map(async ([name, job]) => {
      const client = new ChaosClient(ports, REPLY_MS_MAX);
      for (let round = 0; round === 0 || performance.now() < endMs; round++) {
        await job((...request) => askUntilServed(client, ...request), round)
          .catch(({ message }) => failures.push(`${name}, round ${round}: ${message}`));
        rounds[name] = round + 1;
        await pause(Math.max(0, Math.min(Math.random() * 2 * restMs, endMs - performance.now())));
      }
      client.close();
    }),
  );
  await Promise.all([forwarding.run(), jobs.finally(() => forwarding.end())]);
  const checks = forwarding.checks();
  for (const { name, violations } of checks) {
    if (violations.length > 0) failures.push(`${name}: ${violations[0]}`);
  }
  const failovers = await sumOfEpochs(ports) - epochs;
  return { rounds, failures, failovers, forwarded: forwarding.takeCounts(), checks };
}
