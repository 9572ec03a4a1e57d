// The headline workloads and their targets. `bench:peers` measures them and `profile` profiles
// them.
import { pacedBenchmark } from "./paced_benchmark.ts";
import type { RunningServer, StartOptions } from "../servers/peers.ts";
import { findRedisBenchmark } from "../load/redis_benchmark.ts";
import { numberedKey, sendRequests } from "../load/request_loader.ts";
import type { Sample, Sizes } from "./workload.ts";

export interface Scenario {
  readonly name: string;
  /** `__rand_int__` is replaced by the number of a random key. */
  readonly words: readonly string[];
  /** The size of the stored strings, and of the value that SET appends to `words`. Default: 64. */
  readonly valueBytes?: number;
  /** The number of keys that requests choose from. By default, those that were stored. */
  readonly keyCount?: number;
  readonly clients?: number;
  readonly pipeline?: number;
  /** Each request has a connection of its own. */
  readonly reconnects?: boolean;
  /** Default: one thread, and no persistence. */
  readonly server?: Partial<StartOptions>;
  /**
   * The highest acceptable CPU time and p99 latency, as ratios to the better of Redis and Valkey.
   */
  readonly cpuTarget?: number;
  readonly p99Target?: number;
}

const KIB = 1024, MIB = KIB * KIB, DEFAULT_VALUE_BYTES = 64;
const KEY = "key:__rand_int__", GET = ["GET", KEY], SET = ["SET", KEY];
/**
 * The data set of a large-value scenario is DATA_FACTOR times `Sizes.largeBytes`, which far exceeds
 * the CPU caches.
 */
const DATA_FACTOR = 2, KEYS_MIN = 4;
/** As long as an embedding of 768 float32 values. */
const VECTOR = "v".repeat(3 * KIB);

const COUNTER_SCRIPT =
  "local n = redis.call('INCR', KEYS[1]) redis.call('EXPIRE', KEYS[1], 60) return n";
const CJSON_SCRIPT = "return #cjson.encode(cjson.decode(ARGV[1]))";
const DOCUMENT = JSON.stringify(
  Array.from({ length: 30 }, (_, id) => ({ id, name: `item${id}`, score: id / 8 })),
);

function getAndSet(suffix: string, rest: Omit<Scenario, "name" | "words">): Scenario[] {
  return [
    { name: `get${suffix}`, words: GET, ...rest },
    { name: `set${suffix}`, words: SET, ...rest },
  ];
}

function largeWrite(size: string, valueBytes: number): Scenario {
  const name: string = `set-${size}-everysec`;
  return { name, words: SET, valueBytes, clients: 8, server: { fsync: "everysec" } };
}

/** The scenarios that `bench:writes` compares per byte. */
export const LARGE_WRITES: readonly Scenario[] = [
  largeWrite("16kb", 16 * KIB),
  { ...largeWrite("100kb", 100 * KIB), cpuTarget: 1 },
  largeWrite("400kb", 400 * KIB),
  largeWrite("1mb", MIB),
];

export const SCENARIOS: readonly Scenario[] = [
  ...getAndSet("", { cpuTarget: 1 }),
  { name: "get-one-client", words: GET, clients: 1, cpuTarget: 1 },
  ...getAndSet("-pipeline", { pipeline: 16, cpuTarget: 0.7 }),
  { name: "mget-100", words: ["MGET", ...Array(100).fill(KEY)], cpuTarget: 0.7 },
  { name: "connect", words: GET, reconnects: true, cpuTarget: 1 },
  { name: "get-tls", words: GET, server: { hasTls: true }, cpuTarget: 1 },
  { name: "get-20kb-tls", words: GET, valueBytes: 20 * KIB, clients: 8, server: { hasTls: true } },
  { name: "connect-tls", words: GET, reconnects: true, server: { hasTls: true }, cpuTarget: 1.15 },
  {
    name: "hset-pipeline",
    words: ["HSET", "hash", "field:__rand_int__", "v".repeat(DEFAULT_VALUE_BYTES)],
    pipeline: 16,
    cpuTarget: 0.85,
  },
  {
    name: "zadd-pipeline",
    words: ["ZADD", "zset", "__rand_int__", "member:__rand_int__"],
    pipeline: 16,
    cpuTarget: 0.85,
  },
  {
    name: "eval-counter",
    words: ["EVAL", COUNTER_SCRIPT, "1", "counter:__rand_int__"],
    cpuTarget: 1.1,
  },
  { name: "eval-cjson", words: ["EVAL", CJSON_SCRIPT, "0", DOCUMENT], cpuTarget: 1 },
  ...getAndSet("-4kb", { valueBytes: 4 * KIB, cpuTarget: 0.95 }),
  ...getAndSet("-100kb", { valueBytes: 100 * KIB, clients: 8, cpuTarget: 1 }),
  ...getAndSet("-1mb", { valueBytes: MIB, clients: 8, cpuTarget: 1 }),
  ...getAndSet("-4mb", { valueBytes: 4 * MIB, clients: 4 }),
  {
    name: "set-4mb-full",
    words: SET,
    valueBytes: 4 * MIB,
    clients: 4,
    keyCount: 100_000,
    // Smaller than the keys that are stored beforehand.
    server: { maxmemoryBytes: 120 * MIB },
    cpuTarget: 1,
  },
  ...getAndSet("-32mb", { valueBytes: 32 * MIB, clients: 2 }),
  { name: "get-everysec", words: GET, server: { fsync: "everysec" }, p99Target: 1 },
  { name: "set-everysec", words: SET, server: { fsync: "everysec" }, cpuTarget: 1, p99Target: 1 },
  { name: "set-4kb-everysec", words: SET, valueBytes: 4 * KIB, server: { fsync: "everysec" } },
  ...LARGE_WRITES,
  {
    name: "mset-vectors-everysec",
    words: ["MSET", ...Array(100).fill([KEY, VECTOR]).flat()],
    valueBytes: VECTOR.length,
    clients: 8,
    server: { fsync: "everysec" },
    cpuTarget: 0.8,
  },
  {
    name: "hset-vector-everysec",
    words: ["HSET", "document:__rand_int__", "vector", VECTOR],
    valueBytes: VECTOR.length,
    pipeline: 16,
    server: { fsync: "everysec" },
    cpuTarget: 0.8,
  },
  { name: "set-always", words: SET, server: { fsync: "always" }, cpuTarget: 1 },
  ...getAndSet("-two-threads", { server: { workers: 2 } }),
];

export function startOptionsOf({ server }: Scenario): StartOptions {
  return { workers: 1, ...server };
}

export function valueBytesOf({ valueBytes }: Scenario): number {
  return valueBytes ?? DEFAULT_VALUE_BYTES;
}

export function keyCountOf({ valueBytes }: Scenario, { manyKeys, largeBytes }: Sizes): number {
  if (valueBytes === undefined) return manyKeys;
  return Math.max(KEYS_MIN, Math.floor(largeBytes * DATA_FACTOR / valueBytes));
}

/** Stores every string that the scenario reads or overwrites. */
export function fillFor(scenario: Scenario, { port }: RunningServer, sizes: Sizes): Promise<void> {
  const value = "v".repeat(valueBytesOf(scenario));
  return sendRequests(
    port,
    keyCountOf(scenario, sizes),
    (i) => ["SET", numberedKey("key", i), value],
  );
}

/** Warms the server up, and then measures it. */
export async function runScenario(
  scenario: Scenario,
  server: RunningServer,
  sizes: Sizes,
): Promise<Sample["figures"]> {
  const executable = await findRedisBenchmark(), valueBytes = valueBytesOf(scenario);
  if (executable === null) throw new Error("redis-benchmark is not installed");
  const movedBytes = Math.max(valueBytes, scenario.words.join("").length);
  const figures = await pacedBenchmark(executable, server, {
    clients: Math.min(scenario.clients ?? Infinity, sizes.clients),
    pipeline: scenario.pipeline ?? 1,
    keyCount: scenario.keyCount ?? keyCountOf(scenario, sizes),
    usesTls: server.tlsPort !== undefined,
    command: scenario.words,
    reconnects: scenario.reconnects === true,
    ...scenario.words === SET ? { lastArgumentBytes: valueBytes } : {},
  }, {
    firstOperations: Math.min(2000 * (scenario.pipeline ?? 1), sizes.largeBytes / movedBytes),
    warmSeconds: sizes.warmSeconds,
    seconds: sizes.seconds,
  });
  if (valueBytes < MIB) return figures;
  return { ...figures, gigabytesPerS: figures.throughputPerS! * valueBytes / 1e9 };
}
