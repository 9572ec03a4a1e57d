// Redis 8.8's settings that have no effect here. Tools read and set them, so each is validated as
// in Redis and reported as it was set. A value that would enable a missing feature is rejected.
import {
  INT_MAX,
  LIVE_SWITCH,
  liveChoice,
  liveMemory,
  liveNumber,
  type LiveValue,
  LONG_MAX,
} from "./value_kinds.ts";
import { exactlyChangeable, fixed, only, type Parameter } from "./parameter_kinds.ts";

/** Shared storage for the values, indexed by their row in ROWS. */
interface RememberedValues {
  remembered(index: number): bigint;
  remember(index: number, value: bigint): void;
}

interface Row {
  /** The name and its older aliases, separated by spaces. */
  readonly names: string;
  readonly start: number;
  readonly live: LiveValue;
}

function number(names: string, start: number, min = 0, max: number | bigint = INT_MAX): Row {
  return { names, start, live: liveNumber(min, max) };
}

function memory(names: string, start: number, min = 0): Row {
  return { names, start, live: liveMemory(min, LONG_MAX) };
}

/** Creates the row of a setting with fixed choices. The first choice is the default. */
function choice(names: string, choices: readonly string[]): Row {
  return { names, start: 0, live: liveChoice(choices) };
}

const yes = (names: string): Row => ({ names, start: 1, live: LIVE_SWITCH });
const no = (names: string): Row => ({ names, start: 0, live: LIVE_SWITCH });

const ANY_COUNT = liveNumber(0, INT_MAX);
/** The value of `hz`. Redis accepts any frequency, and clamps it. */
const HERTZ: LiveValue = {
  ...ANY_COUNT,
  read: (text) => {
    const value = ANY_COUNT.read(text);
    return typeof value === "string" ? value : Math.min(500, Math.max(1, Number(value)));
  },
};

const ROWS: readonly Row[] = [
  // Eviction, expiry and memory.
  number("maxmemory-samples", 5, 1, 64),
  number("maxmemory-eviction-tenacity", 10, 0, 100),
  { names: "hz", start: 10, live: HERTZ },
  yes("dynamic-hz"),
  yes("activerehashing"),
  no("lazyfree-lazy-eviction"),
  no("lazyfree-lazy-expire"),
  no("lazyfree-lazy-server-del"),
  no("lazyfree-lazy-user-del"),
  no("lazyfree-lazy-user-flush"),
  yes("jemalloc-bg-thread"),
  number("active-defrag-cycle-min", 1, 1, 99),
  number("active-defrag-cycle-max", 25, 1, 99),
  number("active-defrag-threshold-lower", 10, 0, 1000),
  number("active-defrag-threshold-upper", 100, 0, 1000),
  memory("active-defrag-ignore-bytes", 100 * 1024 ** 2, 1),
  number("active-defrag-max-scan-fields", 1000, 1, LONG_MAX),
  // The encodings of lists and streams.
  number("list-max-listpack-size list-max-ziplist-size", -2, -(2 ** 31)),
  number("list-compress-depth", 0),
  memory("stream-node-max-bytes", 4096),
  number("stream-node-max-entries", 100, 0, LONG_MAX),
  // RDB and AOF files.
  yes("stop-writes-on-bgsave-error"),
  yes("rdbcompression"),
  yes("rdb-save-incremental-fsync"),
  yes("aof-rewrite-incremental-fsync"),
  yes("aof-load-truncated"),
  yes("aof-use-rdb-preamble"),
  no("no-appendfsync-on-rewrite"),
  choice("sanitize-dump-payload", ["no", "yes", "clients"]),
  // Crash reports and miscellaneous.
  memory("client-query-buffer-limit", 1024 ** 3, 1024 ** 2),
  yes("crash-log-enabled"),
  yes("crash-memcheck-enabled"),
  choice("propagation-error-behavior", ["ignore", "panic", "panic-on-replicas"]),
  number("shutdown-timeout", 10),
  // Replication.
  memory("repl-backlog-size", 1024 ** 2, 1),
  number("repl-backlog-ttl", 3600, 0, LONG_MAX),
  number("repl-timeout", 60, 1),
  number("repl-ping-replica-period repl-ping-slave-period", 10, 1),
  no("repl-disable-tcp-nodelay"),
  yes("repl-diskless-sync"),
  number("repl-diskless-sync-delay", 5),
  number("repl-diskless-sync-max-replicas", 0),
  choice("repl-diskless-load", ["disabled", "on-empty-db", "swapdb", "flushdb"]),
  no("rdb-del-sync-files"),
  number("min-replicas-max-lag min-slaves-max-lag", 10),
  number("replica-priority slave-priority", 100),
  number("replica-announce-port slave-announce-port", 0, 0, 65_535),
  yes("replica-announced"),
  yes("replica-read-only slave-read-only"),
  yes("replica-ignore-maxmemory slave-ignore-maxmemory"),
  no("replica-lazy-flush slave-lazy-flush"),
  no("replica-ignore-disk-write-errors"),
  // Redis Cluster.
  number("cluster-node-timeout", 15_000, 0, LONG_MAX),
  number("cluster-migration-barrier", 1),
  number("cluster-replica-validity-factor cluster-slave-validity-factor", 10),
  number("cluster-announce-port", 0, 0, 65_535),
  number("cluster-announce-bus-port", 0, 0, 65_535),
  number("cluster-announce-tls-port", 0, 0, 65_535),
  memory("cluster-link-sendbuf-limit", 0),
  choice("cluster-preferred-endpoint-type", ["ip", "hostname", "unknown-endpoint"]),
  yes("cluster-require-full-coverage"),
  yes("cluster-allow-replica-migration"),
  yes("cluster-allow-pubsubshard-when-down"),
  no("cluster-allow-reads-when-down"),
  number("cluster-compatibility-sample-ratio", 0, 0, 100),
  memory("cluster-slot-migration-handoff-max-lag-bytes", 1024 ** 2),
  number("cluster-slot-migration-write-pause-timeout", 10_000, 0, LONG_MAX),
  // Miscellaneous, since Redis 7.2.
  no("hide-user-data-from-log"),
  no("vset-force-single-threaded-execution"),
  number("aof-load-corrupt-tail-max-size", 0, 0, LONG_MAX),
  number("lookahead", 16, 1),
  number("max-new-connections-per-cycle", 10, 1, 1000),
  number("max-new-tls-connections-per-cycle", 1, 1, 1000),
  memory("replica-full-sync-buffer-limit", 0),
  // TLS.
  no("tls-prefer-server-ciphers"),
  yes("tls-session-caching"),
  number("tls-session-cache-size", 20_480),
  number("tls-session-cache-timeout", 300),
];

/**
 * Redis's default output limits for replicas: hard and soft bytes, and seconds above the soft
 * limit.
 */
const REPLICA_LIMITS = [268_435_456n, 67_108_864n, 60n];
/** The index of the first replica limit among the stored values. They follow the values of ROWS. */
export const REPLICA_LIMITS_AT: number = ROWS.length;

/** The initial stored values. */
export const REMEMBERED_START: readonly bigint[] = [
  ...ROWS.map(({ start }) => BigInt(start)),
  ...REPLICA_LIMITS,
];

const NO_REPLICATION = "Redis replication is not supported";
const NO_CLUSTER = "the Redis Cluster bus is not supported";
export const BY_CONSISTENCY =
  "it is not supported; in a cluster, choose a level with --consistency";
export const ANY_REPLICA = "it is not supported; any replica of a cluster may become primary";
const NO_TLS = "these TLS settings are not supported";
const NO_ARRAYS = "arrays are not supported";
const FIXED_SLOW_LOG = "the size of slow log entries is fixed";
const NO_DEFRAG = "memory is always defragmented automatically";
const BY_SYSTEM = "it is determined by the system and cannot be changed";

/** Settings that accept only the empty value, grouped by the error for other values. */
const EMPTY_ONLY: readonly (readonly [refusal: string, names: string])[] = [
  [NO_REPLICATION, "masterauth masteruser replica-announce-ip slave-announce-ip"],
  [NO_CLUSTER, "cluster-announce-ip cluster-announce-hostname cluster-announce-human-nodename"],
  [
    NO_TLS,
    "tls-ca-cert-dir tls-ciphers tls-ciphersuites tls-client-cert-file " +
    "tls-client-key-file tls-client-key-file-pass tls-dh-params-file tls-key-file-pass tls-protocols",
  ],
  [BY_SYSTEM, "bind-source-addr ignore-warnings"],
  ["locales are not supported: SORT compares bytes", "locale-collate"],
];

const SINGLE_VALUES: readonly (readonly [name: string, value: string, refusal: string])[] = [
  ["min-replicas-to-write", "0", NO_REPLICATION],
  ["min-slaves-to-write", "0", NO_REPLICATION],
  ["replica-serve-stale-data", "yes", BY_CONSISTENCY],
  ["slave-serve-stale-data", "yes", BY_CONSISTENCY],
  ["cluster-replica-no-failover", "no", ANY_REPLICA],
  ["cluster-slave-no-failover", "no", ANY_REPLICA],
  ["cluster-slot-stats-enabled", "no", "per-slot statistics are not supported"],
  ["key-memory-histograms", "no", "key size histograms are not supported"],
  ["tls-auth-clients-user", "off", NO_TLS],
  ["array-slice-size", "4096", NO_ARRAYS],
  ["array-sparse-kmax", "10", NO_ARRAYS],
  ["array-sparse-kmin", "5", NO_ARRAYS],
  ["slowlog-entry-max-argc", "32", FIXED_SLOW_LOG],
  ["slowlog-entry-max-string-len", "128", FIXED_SLOW_LOG],
  ["tls-cluster", "no", NO_TLS],
  ["tls-replication", "no", NO_TLS],
  ["activedefrag", "no", NO_DEFRAG],
  [
    "maxmemory-clients",
    "0",
    "client buffers are always limited to a quarter of maxmemory",
  ],
  ["aof-timestamp-enabled", "no", "the WAL has no timestamps"],
  ["aof-disable-auto-gc", "no", "obsolete files are always removed after a snapshot"],
  ["oom-score-adj", "no", BY_SYSTEM],
  ["oom-score-adj-values", "0 200 800", BY_SYSTEM],
  ["proc-title-template", "{title} {listen-addr} {server-mode}", BY_SYSTEM],
  [
    "shutdown-on-sigint",
    "default",
    "a signal always causes a graceful shutdown that keeps all writes",
  ],
  [
    "shutdown-on-sigterm",
    "default",
    "a signal always causes a graceful shutdown that keeps all writes",
  ],
];

/** Settings that are immutable in Redis too. */
const IMMUTABLE: Readonly<Record<string, string>> = {
  "always-show-logo": "no",
  "aof_rewrite_cpulist": "",
  "aof-rewrite-cpulist": "",
  "appenddirname": "",
  "bgsave-cpulist": "",
  "bio-cpulist": "",
  "bgsave_cpulist": "",
  "bio_cpulist": "",
  "cluster-config-file": "",
  "cluster-enabled": "no",
  "cluster-port": "0",
  "daemonize": "no",
  "disable-thp": "no",
  "enable-module-command": "no",
  "enable-protected-configs": "no",
  "io-threads-do-reads": "no",
  "logfile": "",
  "pidfile": "",
  "rdbchecksum": "yes",
  "replicaof": "",
  "server-cpulist": "",
  "server_cpulist": "",
  "set-proc-title": "no",
  "slaveof": "",
  "socket-mark-id": "0",
  "supervised": "no",
  "syslog-enabled": "no",
  "syslog-facility": "local0",
  "syslog-ident": "",
  "tcp-backlog": "511",
};

/** Returns these parameters, with one entry for each alias. */
export function redisParameters(values: RememberedValues): readonly Parameter[] {
  return [
    ...ROWS.flatMap(({ names, live }, index) => {
      const aliases = names.split(" ");
      const set = (value: number | bigint) => values.remember(index, BigInt(value));
      return aliases.map((name) => ({
        ...exactlyChangeable(name, live, () => values.remembered(index), set),
        aliases,
      }));
    }),
    ...EMPTY_ONLY.flatMap(([refusal, names]) =>
      names.split(" ").map((name) => only(name, "", refusal))
    ),
    ...SINGLE_VALUES.map(([name, value, refusal]) => only(name, value, refusal)),
    ...Object.entries(IMMUTABLE).map(([name, value]) => fixed(name, value)),
  ];
}
