// mayfly's performance targets, called bars in the report, and the check of results against them.
import { median, pairedRatio } from "./statistics.ts";
import type { Metric, Sample } from "../workloads/workload.ts";
import { SCENARIOS } from "../workloads/scenarios.ts";

/**
 * A bound on a metric. It applies to the ratio to another server (`against`) or to another workload
 * on the same server (`beside`), paired by run. With neither, it applies to the metric itself.
 */
export interface Condition {
  readonly metric: Metric;
  readonly against?: string;
  readonly beside?: string;
  readonly atMost?: number;
  readonly atLeast?: number;
}

/** A target for one workload. It is met if any one of its conditions holds. */
export interface Bar {
  readonly group: string;
  readonly workload: string;
  readonly text: string;
  readonly anyOf: readonly Condition[];
}

const KIB = 1024;
/** A value for `against` that selects, in each run, the server of BEST_OF with the lower figure. */
const BEST = "best", BEST_OF = ["redis", "valkey"];

function ratioToRedis(
  group: string,
  workload: string,
  text: string,
  metric: Metric,
  bound: { atMost: number } | { atLeast: number },
): Bar {
  return { group, workload, text, anyOf: [{ metric, against: "redis", ...bound }] };
}

function ratioToBest(group: string, workload: string, metric: Metric, atMost?: number): Bar[] {
  const text = `${metric} to the better of Redis and Valkey`;
  return atMost === undefined
    ? []
    : [{ group, workload, text, anyOf: [{ metric, against: BEST, atMost }] }];
}

function absoluteBar(
  group: string,
  workload: string,
  text: string,
  metric: Metric,
  atMost: number,
): Bar {
  return { group, workload, text, anyOf: [{ metric, atMost }] };
}

/**
 * A target for an inference command's CPU time, relative to the simpler command that it extends.
 */
function ratioToBaseline(command: string, older: string, atMost: number): Bar {
  return {
    group: "inference",
    workload: `inference ${command}`,
    text: `CPU per ${command.toUpperCase()} to ${older.toUpperCase()}'s`,
    anyOf: [{ metric: "cpuUsPerOp", beside: `inference ${older}`, atMost }],
  };
}

/** Targets for HMATRIX: how many times faster it is than Redis's usual client, and a tuned one. */
function matrixBars(shape: string, usualFactor: number, byHandFactor: number): Bar[] {
  const factors = { "redis": usualFactor, "redis-by-hand": byHandFactor };
  return Object.entries(factors).map(([against, factor]) => ({
    group: "matrix",
    workload: `matrix ${shape}`,
    text: `time to that of ${against}`,
    anyOf: [{ metric: "latencyUsP50", against, atMost: Number((1 / factor).toPrecision(3)) }],
  }));
}

/** Targets for a table of floats. Redis has one packed string per row. */
function tableBars(width: number, load: number, read: number, bytes: readonly number[]): Bar[] {
  const workload = (name: string): string => `tables ${width} ${name}`;
  return [
    ratioToRedis("tables", workload("load"), "rows per second to Redis's", "throughputPerS", {
      atLeast: load,
    }),
    ratioToRedis("tables", workload("read"), "time to Redis's", "latencyUsP50", { atMost: read }),
    ...["memory", "snapshot", "snapshot after HSET"].map((name, i) =>
      absoluteBar("tables", workload(name), "bytes per row", "bytesPerKey", bytes[i])
    ),
  ];
}

/** Targets for a versioned table: how many times faster than Redis it is, and its share of the memory. */
function versionedBars(shape: string, factors: Record<string, number>, memory: number): Bar[] {
  const bar = (
    name: string,
    text: string,
    metric: Metric,
    bound: Parameters<typeof ratioToRedis>[4],
  ) => ratioToRedis("versioned", `versioned ${shape} ${name}`, `${text} to Redis's`, metric, bound);
  return [
    ...Object.entries(factors).map(([name, factor]) =>
      name === "load"
        ? bar(name, "rows per second", "throughputPerS", { atLeast: factor })
        : bar(name, "time", "latencyUsP50", { atMost: Number((1 / factor).toPrecision(3)) })
    ),
    bar("memory", "bytes per row", "bytesPerKey", { atMost: memory }),
  ];
}

export const BARS: readonly Bar[] = [
  ...SCENARIOS.flatMap(({ name, cpuTarget, p99Target }) => [
    ...ratioToBest("headline", name, "cpuUsPerOp", cpuTarget),
    ...ratioToBest("headline", name, "latencyUsP99", p99Target),
  ]),
  ...ratioToBest("lifecycle", "restart", "restartMs", 1),
  absoluteBar("idle", "idle", "CPU in percent of a core", "idleCpuPercent", 0.3),
  absoluteBar("idle", "idle", "RSS, bytes", "emptyRssBytes", 85 * KIB * KIB),
  absoluteBar("idle", "idle", "RSS after one write, bytes", "writtenRssBytes", 100 * KIB * KIB),
  ratioToRedis("cold", "cold", "throughput to Redis's", "throughputPerS", { atLeast: 0.85 }),
  ratioToRedis("cold", "cold", "p99 to Redis's", "latencyUsP99", { atMost: 2 }),
  ratioToRedis("full", "full", "p99 to Redis's", "latencyUsP99", { atMost: 0.8 }),
  ratioToRedis("full", "full", "slowest reply to Redis's", "latencyUsMax", { atMost: 0.3 }),
  absoluteBar("lifecycle", "flush", "RSS above the empty server's, bytes", "keptBytes", 40e6),
  ratioToRedis("two_workers", "two_workers get", "GET throughput to Redis's", "throughputPerS", {
    atLeast: 1.4,
  }),
  ratioToRedis("two_workers", "two_workers set", "SET throughput to Redis's", "throughputPerS", {
    atLeast: 1.4,
  }),
  ratioToRedis("memory", "memory", "memory per key to Redis's", "bytesPerKey", { atMost: 0.75 }),
  absoluteBar("memory", "memory", "empty server, bytes", "emptyRssBytes", 120 * KIB * KIB),
  absoluteBar("memory", "memory", "refilled growth to fresh growth", "refillGrowthRatio", 1.25),
  ...["incr", "mset", "getrange", "setbit", "expire"].map((command) =>
    ratioToRedis(
      "commands",
      `commands ${command}`,
      `CPU per ${command.toUpperCase()} to Redis's`,
      "cpuUsPerOp",
      {
        atMost: 0.8,
      },
    )
  ),
  ...[["hset", 0.8], ["hget", 0.8], ["hmget", 0.7], ["hgetall", 0.8]].map(([command, atMost]) =>
    ratioToRedis(
      "hashes",
      `hashes ${command}`,
      `CPU per ${String(command).toUpperCase()} to Redis's`,
      "cpuUsPerOp",
      { atMost: Number(atMost) },
    )
  ),
  ...[[10, 180], [50, 450], [200, 1500]].flatMap(([features, atMost]) => [
    absoluteBar(
      "features",
      `features memory ${features}`,
      `bytes per row of ${features} features`,
      "bytesPerKey",
      atMost,
    ),
    ...["hset", "hmget"].map((command) =>
      ratioToRedis(
        "features",
        `features ${command} ${features}`,
        `CPU per ${command.toUpperCase()} of ${features} features to Redis's`,
        "cpuUsPerOp",
        { atMost: 1 },
      )
    ),
  ]),
  absoluteBar(
    "field_ttls",
    "field_ttls memory 50",
    "bytes per row with field TTLs",
    "bytesPerKey",
    480,
  ),
  ratioToRedis(
    "field_ttls",
    "field_ttls hsetex ten of 50",
    "CPU per HSETEX to Redis's",
    "cpuUsPerOp",
    { atMost: 1 },
  ),
  ...matrixBars("100x50", 7, 2.5),
  ...matrixBars("1000x50", 11, 4),
  ...matrixBars("1000x200", 15, 5),
  ...matrixBars("feast 100x50", 60, 3),
  ...tableBars(10, 0.8, 1.1, [105, 60, 130]),
  ...tableBars(50, 0.6, 1.3, [320, 230, 560]),
  ...versionedBars("10", { "read 1000": 2.2, "read 100": 1.2, "load": 3.3 }, 0.65),
  ...versionedBars("50", { "read 1000": 1.6, "read 100": 1.1, "load": 1.7 }, 0.9),
  ...versionedBars("mixed", { "read 1000": 2, "read 100": 1.3, "load": 2.1 }, 0.9),
  ratioToRedis(
    "hashes",
    "hashes memory",
    "memory per hash of 20 fields to Redis's",
    "bytesPerKey",
    {
      atMost: 1,
    },
  ),
  absoluteBar(
    "connections",
    "connections beside idle",
    "bytes per idle connection",
    "bytesPerConnection",
    12 * KIB,
  ),
  {
    group: "connections",
    workload: "connections beside idle",
    text: "GET p99 beside idle ones to that without, or µs above it",
    anyOf: [
      { metric: "p99RatioToAlone", atMost: 1.5 },
      { metric: "p99UsAboveAlone", atMost: 200 },
    ],
  },
  absoluteBar(
    "connections",
    "connections once a second",
    "errors at one command a second each",
    "errors",
    0,
  ),
  ...["expiry storm", "expiry storm again"].flatMap((workload) => [
    absoluteBar(
      "expiry",
      workload,
      "GET p99 while a million keys expire to that before",
      "p99RatioToAlone",
      1.5,
    ),
    absoluteBar("expiry", workload, "all of them removed within, ms", "expiredWithinMs", 3000),
  ]),
  ratioToBaseline("getlease", "get", 1.2),
  ratioToBaseline("increx", "incr", 1.1),
  ratioToBaseline("msetex", "mset", 1.1),
  ratioToBaseline("mgetx", "mget", 1.3),
  absoluteBar("large", "large", "GET p99 beside 64 MiB values, µs", "latencyUsP99", 5000),
];

/**
 * The verdict on one target for one server. `missing` means that its workload did not run or
 * failed.
 */
export interface Judgement {
  readonly server: string;
  readonly bar: Bar;
  readonly verdict: "met" | "missed" | "missing";
  /** The measured value for each condition, in order. */
  readonly figures: readonly number[];
}

/** Returns the values of one metric, by run. */
export function figuresByRun(
  samples: readonly Sample[],
  server: string,
  workload: string,
  metric: Metric,
): Map<number, number> {
  const figures = new Map<number, number>(), servers = server === BEST ? BEST_OF : [server];
  for (const sample of samples) {
    const figure = sample.figures[metric];
    if (servers.includes(sample.server) && sample.workload === workload && figure !== undefined) {
      figures.set(sample.run, Math.min(figure, figures.get(sample.run) ?? Infinity));
    }
  }
  return figures;
}

/**
 * Checks a server against the targets of the groups that ran. Error counts are judged by their
 * maximum over the runs, and other metrics by their median.
 */
export function judge(
  samples: readonly Sample[],
  server: string,
  groups: readonly string[],
): Judgement[] {
  return BARS.filter((bar) => groups.includes(bar.group)).map((bar) => {
    const figures = bar.anyOf.map((condition) => {
      const { against, beside, metric } = condition;
      const ours = figuresByRun(samples, server, bar.workload, metric);
      if (against !== undefined || beside !== undefined) {
        const theirs = figuresByRun(samples, against ?? server, beside ?? bar.workload, metric);
        return pairedRatio(ours, theirs);
      }
      if (condition.metric === "errors") return ours.size === 0 ? NaN : Math.max(...ours.values());
      return median([...ours.values()]);
    });
    const met = bar.anyOf.some((condition, i) => holds(condition, figures[i]));
    const verdict = figures.every(Number.isNaN) ? "missing" : met ? "met" : "missed";
    return { server, bar, verdict, figures };
  });
}

function holds(condition: Condition, figure: number): boolean {
  if (Number.isNaN(figure)) return false;
  return figure <= (condition.atMost ?? Infinity) && figure >= (condition.atLeast ?? -Infinity);
}

/** Formats a target as `≤ 0.7` or `≤ 1.5 or ≤ 200`. */
export function boundText(bar: Bar): string {
  return bar.anyOf.map(({ atMost, atLeast }) =>
    atMost !== undefined ? `≤ ${atMost}` : `≥ ${atLeast}`
  ).join(" or ");
}
