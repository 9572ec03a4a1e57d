// The table of settings. Each row has a flag's default, valid values, help, and names in `Config`
// and CONFIG SET. Environment variables, the config file, the shared settings and the manual are
// derived from it.

import {
  ADMISSIONS,
  EVICTION_POLICIES,
  LFU_DECAY_AUTO,
  LFU_DECAY_BY_TURNOVER,
  LFU_LOG_FACTOR_START,
} from "./eviction_policies.ts";
import { EVENT_CLASSES } from "./event_classes.ts";
import { COMPRESS_BYTES_MAX, COMPRESS_BYTES_MIN, GROUPS_MAX, KEY_BYTES_BOUND } from "../limits.ts";
import {
  duration,
  either,
  hostList,
  memorySize,
  natsServers,
  OFF,
  oneOf,
  originList,
  path,
  type Shape,
  socketPath,
  wholeNumber,
} from "./flag_shapes.ts";
import { LIVE_SWITCH, liveChoice } from "./value_kinds.ts";
import { parseCacheRules } from "./cache_rules.ts";
import {
  type AllowedPath,
  allowedPaths,
  cachePaths,
  cacheRows,
  connectTimeout,
  credentialsDoubt,
  type DeclaredVersion,
  drainTime,
  graceTime,
  headerRefusal,
  ignoredFields,
  ignoredHeaders,
  ignoredTexts,
  keptNames,
  modelVersions,
  ollamaPrefixes,
  type ProxyRoute,
  proxyRoutes,
  proxyTtl,
  recordedHeaders,
  revalidateTime,
  type RowRule,
  staleTime,
  vectorPercentage,
} from "./proxy_settings.ts";
import { formatTtlRules, parseTtlRules, TTL_RULES_MAX, type TtlRule } from "./ttl_rules.ts";
import { REDIS_VERSION } from "../version.ts";

const MIB = 1024 ** 2;
/** The hash table and the first page of keys need this much. */
const MAXMEMORY_BYTES_MIN = 100 * 1024;
export const MAXMEMORY_BYTES_MAX = 1024 ** 4;
const DISK_CACHE_BYTES_MAX = 64 * 1024 ** 4;
const CLIENTS_MAX_BOUND = 1_000_000;
const SECONDS_MAX = 2 ** 31 - 1;
export { KEY_BYTES_BOUND };
export const VALUE_BYTES_BOUND = 512 * MIB; // Redis's limit for a string.
export const CLIENT_OUTPUT_BYTES_MIN = MIB;
/** The most worker threads. A higher count is more likely a typo than a real machine. */
export const WORKERS_MAX = 128;
const PASSWORD_CHARACTERS_MAX = 512;

export const LOG_LEVELS = ["debug", "info", "warning", "error"] as const;
export type LogLevel = typeof LOG_LEVELS[number];

/** The headings of `--help` and of the manual's table, in order. */
export const FLAG_GROUPS = [
  "Network",
  "HTTP",
  "Model proxy",
  "Memory",
  "Expiry",
  "Durability",
  "Cluster",
  "Security",
  "Logging",
  "Other",
] as const;

export interface Flag<Value> extends Shape<Value> {
  /** The name of the flag's value in `Config`. */
  readonly field: string;
  /** The flag's name in CONFIG SET. Absent if it is not one of the shared run-time settings. */
  readonly parameter?: string;
  /** The flag's name in `Settings`, if it differs from `field`. */
  readonly cell?: string;
  readonly group: typeof FLAG_GROUPS[number];
  /** The text to use if the flag has no value. Absent if a value is required. */
  readonly alone?: string;
  /** The text to use for an empty quoted value in the config file. */
  readonly empty?: string;
  /** Set if an empty value must not count as unset, because that would leave a port open. */
  readonly isEmptyRefused?: true;
  /** The default, as text. Null if there is none. */
  readonly fallback: string | null;
  /** The value if `fallback` is null and the setting is not given. */
  readonly absent?: Value | null;
  /** How the help describes the default if `fallback` is null. */
  readonly byDefault?: string;
  readonly help: string;
  /** Whether it may be given several times. The texts are joined with `separator`, or a space. */
  readonly isRepeatable?: boolean;
  readonly separator?: "\n";
  /** Set if the value may hold a credential, which errors and CONFIG GET must not show. */
  readonly isSecret?: true;
  /** The error for a setting that is not allowed on the command line, which all users can see. */
  readonly commandLineRefusal?: string;
  /** Returns a notice if a valid text is probably a mistake, or else null. */
  readonly doubt?: (text: string) => string | null;
}

/** Redis's maximum for `lfu-log-factor` and `lfu-decay-time`. */
const LFU_NUMBER_MAX = 2 ** 31 - 1;
const DECAY_TIME = duration("m", 0, LFU_NUMBER_MAX);

/** Parses minutes as Redis's `lfu-decay-time` does, and also accepts `auto`. */
function parseDecayTime(text: string): number | undefined {
  if (text.toLowerCase() === LFU_DECAY_AUTO) return LFU_DECAY_BY_TURNOVER;
  return DECAY_TIME.parse(text);
}

const portOrOff = {
  placeholder: "<port>",
  accepts: "an integer from 0 to 65535, or off",
  parse: (text: string) => OFF.test(text) ? null : wholeNumber("<port>", 0, 65_535).parse(text),
  // As in Redis, where port 0 is off.
  unsetText: "0",
} as const;

const announcedAddress = {
  placeholder: "<host:port>",
  accepts: "a host and a port, such as 10.0.0.5:6379",
  parse: (text: string) => /^\S{1,253}:\d{1,5}$/.test(text) ? text : undefined,
};

const password = {
  placeholder: "<password>",
  accepts: `1 to ${PASSWORD_CHARACTERS_MAX} characters on one line`,
  parse: (text: string) => isPassword(text) ? text : undefined,
  isFree: true,
  doubt: (text: string) =>
    /^(["']).*\1$/.test(text) ? "is in quotes, which count as part of the password" : null,
  isSecret: true,
} as const;

export const FLAGS = {
  host: {
    ...hostList,
    field: "hosts",
    group: "Network",
    fallback: "127.0.0.1,::1",
    help: "addresses to listen on",
  },
  port: {
    ...portOrOff,
    field: "port",
    group: "Network",
    fallback: "6379",
    help: "TCP port; 0 picks a free one, off disables it",
  },
  "unix-socket": {
    ...socketPath,
    field: "unixSocket",
    group: "Network",
    fallback: null,
    absent: null,
    help: "also listen on this Unix socket",
  },
  "unix-socket-perm": {
    placeholder: "<mode>",
    accepts: "an octal mode such as 700",
    parse: (text: string) => /^[0-7]{3,4}$/.test(text) ? parseInt(text, 8) : undefined,
    format: (mode: number) => mode.toString(8).padStart(3, "0"),
    field: "unixSocketMode",
    group: "Network",
    fallback: null,
    absent: null,
    byDefault: "from the umask",
    help: "permissions of the Unix socket, such as 700",
  },
  workers: {
    ...wholeNumber("<count>", 1, WORKERS_MAX),
    field: "workerCount",
    group: "Network",
    fallback: null,
    absent: null,
    byDefault: "cores - 1, at most 8, fewer below 1,320 MiB of memory",
    help: "number of worker threads",
  },
  "max-clients": {
    ...wholeNumber("<count>", 1, CLIENTS_MAX_BOUND),
    field: "clientsMax",
    parameter: "maxclients",
    group: "Network",
    fallback: "10000",
    help: "maximum number of connections",
  },
  "idle-timeout": {
    ...duration("s", 0, SECONDS_MAX),
    field: "idleTimeoutS",
    parameter: "timeout",
    group: "Network",
    fallback: "0",
    help: "close connections that are idle this long; 0 disables",
  },
  "tcp-keepalive": {
    ...duration("s", 0, SECONDS_MAX),
    field: "tcpKeepaliveS",
    parameter: "tcp-keepalive",
    group: "Network",
    fallback: "300",
    help: "send TCP keepalive probes after this idle time; 0 disables",
  },
  "write-timeout": {
    ...duration("s", 1, 86_400),
    field: "writeTimeoutS",
    parameter: "write-timeout",
    group: "Network",
    fallback: "60",
    help: "disconnect a client that reads no output for this long",
  },
  "client-output-bytes-max": {
    ...memorySize(CLIENT_OUTPUT_BYTES_MIN, 1024 ** 4, "from 1mb to 1024gb"),
    field: "clientOutputBytesMax",
    parameter: "client-output-bytes-max",
    group: "Network",
    fallback: "256mb",
    help: "maximum buffered requests and replies per client",
  },
  io: {
    ...oneOf(["auto", "uring", "epoll", "runtime"], "<backend>"),
    field: "ioBackend",
    group: "Network",
    fallback: "auto",
    help: "I/O back end for plain TCP and Unix sockets; auto takes the first that works",
  },
  "inline-reply": {
    ...oneOf(["auto", "resp", "text"], "<format>"),
    field: "inlineReply",
    parameter: "inline-reply",
    group: "Network",
    fallback: "auto",
    help: "reply format for inline commands: resp, text, or auto (by line ending)",
  },
  "text-dialect": {
    ...oneOf(["mem-kv", "hld"], "<name>"),
    field: "textDialect",
    group: "Network",
    fallback: "mem-kv",
    help:
      "wording of misses and errors in the text protocol: mem-kv, or hld (keys and values up to 256 bytes)",
  },
  "http-port": {
    ...portOrOff,
    field: "httpPort",
    group: "HTTP",
    fallback: "7171",
    help: "port for HTTP and WebSocket; 0 picks a free one, off disables it",
  },
  "http-cors": {
    ...originList,
    field: "httpOrigins",
    group: "HTTP",
    fallback: null,
    absent: [] as readonly string[],
    byDefault: "same origin only",
    help: "origins allowed to make cross-origin requests, or * for any",
  },
  "dashboard-readonly": {
    ...either(["no", "yes"], "yes"),
    placeholder: "[yes|no]",
    alone: "yes",
    field: "isDashboardReadonly",
    group: "HTTP",
    fallback: "no",
    help: "hide the dashboard's Keys page and reject writes in its console",
  },
  proxy: {
    ...proxyRoutes,
    field: "proxyRoutes",
    group: "Model proxy",
    fallback: null,
    absent: [] as readonly ProxyRoute[],
    byDefault: "off",
    empty: "",
    isRepeatable: true,
    isSecret: true,
    help: "cache the answers of this model server; the longest prefix wins; repeatable",
  },
  "proxy-port": {
    ...portOrOff,
    field: "proxyPort",
    group: "Model proxy",
    fallback: "7272",
    help: "port for the proxy's clients; 0 picks a free one",
  },
  "proxy-tls": {
    ...either(["no", "yes"], "yes"),
    placeholder: "[yes|no]",
    alone: "yes",
    field: "isProxyTls",
    group: "Model proxy",
    fallback: "no",
    help: "serve that port with TLS, using --tls-cert-file and --tls-key-file",
  },
  "proxy-password": {
    ...password,
    refusal: headerRefusal,
    isEmptyRefused: true,
    field: "proxyPassword",
    group: "Model proxy",
    fallback: null,
    absent: "",
    help: "password that the proxy's clients must send; ps shows it if it is given as a flag",
  },
  "proxy-password-file": {
    ...path("the path of a password file"),
    isEmptyRefused: true,
    field: "proxyPasswordFile",
    group: "Model proxy",
    fallback: null,
    absent: null,
    help: "file with that password; - reads standard input",
  },
  "proxy-other-paths": {
    ...either(["no", "yes"], "yes"),
    placeholder: "[yes|no]",
    alone: "yes",
    field: "proxyPassesOtherPaths",
    group: "Model proxy",
    fallback: "yes",
    help: "forward any request; no allows only inference, model lists and health checks",
  },
  "proxy-allow-path": {
    ...allowedPaths,
    field: "proxyAllowedPaths",
    group: "Model proxy",
    fallback: null,
    absent: [] as readonly AllowedPath[],
    isRepeatable: true,
    help: "forward these requests despite --proxy-other-paths no; repeatable",
  },
  "proxy-drain-time": {
    ...drainTime,
    field: "proxyDrainMs",
    group: "Model proxy",
    fallback: "25s",
    help: "how long a stopping server waits for running answers; 0 does not wait",
  },
  "proxy-grace-time": {
    ...graceTime,
    field: "proxyGraceMs",
    group: "Model proxy",
    fallback: "10s",
    help:
      "how long a call continues after its last client has left, so that a retry can use it; 5m while recording, and 0 if hits report no usage",
  },
  "proxy-connect-timeout": {
    ...connectTimeout,
    field: "proxyConnectTimeoutMs",
    group: "Model proxy",
    fallback: "10s",
    help: "how long a model server may take to accept a connection",
  },
  "proxy-reuse-connections": {
    ...either(["no", "yes"], "yes"),
    placeholder: "[yes|no]",
    alone: "yes",
    field: "proxyReusesConnections",
    group: "Model proxy",
    fallback: "yes",
    help: "keep connections to model servers; no opens one for each call",
  },
  "proxy-ttl": {
    ...proxyTtl,
    field: "proxyTtlMs",
    group: "Model proxy",
    fallback: null,
    absent: null,
    byDefault: "1d; embeddings 30d from last use",
    help: "TTL of cached answers, in seconds or with a unit; 0 sets none",
  },
  "proxy-revalidate": {
    ...revalidateTime,
    field: "proxyRevalidateMs",
    group: "Model proxy",
    fallback: null,
    absent: null,
    byDefault: "1m, or 0 with --proxy-ttl",
    help: "age from which an entry hits only while checks confirm its model; 0 checks none",
  },
  "proxy-stale-if-error": {
    ...staleTime,
    field: "proxyStaleIfErrorMs",
    group: "Model proxy",
    fallback: "0",
    help: "how long after the end of its warranty an entry is served if the model fails",
  },
  "proxy-audit-share": {
    ...vectorPercentage,
    field: "proxyAuditPercent",
    group: "Model proxy",
    fallback: "2",
    help: "percentage of old entries that are computed again at random; 0 leaves only the checks",
  },
  "proxy-vector-tolerance": {
    ...vectorPercentage,
    field: "proxyTolerancePercent",
    group: "Model proxy",
    fallback: null,
    absent: null,
    byDefault: "3, or more for a noisy model",
    help: "percentage by which an embedding may differ from its check",
  },
  "proxy-cache-sampled": {
    ...either(["no", "yes"], "yes"),
    placeholder: "[yes|no]",
    alone: "yes",
    field: "proxyCachesSampled",
    group: "Model proxy",
    fallback: "no",
    help: "also cache the answers to requests that do not set temperature to 0",
  },
  "proxy-cache-path": {
    ...cachePaths,
    field: "proxyCachePaths",
    group: "Model proxy",
    fallback: null,
    absent: [] as readonly string[],
    isRepeatable: true,
    help: "also cache POST requests whose path ends like this; * is one segment; repeatable",
  },
  "proxy-cache-rows": {
    ...cacheRows,
    field: "proxyRowRules",
    group: "Model proxy",
    fallback: null,
    absent: [] as readonly RowRule[],
    isRepeatable: true,
    help: "cache the independent rows of this path's requests one by one; repeatable",
  },
  "proxy-bypass-path": {
    ...cachePaths,
    field: "proxyBypassedPaths",
    group: "Model proxy",
    fallback: null,
    absent: [] as readonly string[],
    isRepeatable: true,
    help: "never cache this path, even if its API is built in; repeatable",
  },
  "proxy-model-version": {
    ...modelVersions,
    field: "proxyModelVersions",
    group: "Model proxy",
    fallback: null,
    absent: [] as readonly DeclaredVersion[],
    isRepeatable: true,
    help:
      "version of an upstream's models, as 7 or /prefix=7; a new one makes their answers miss; repeatable",
  },
  "proxy-learn-versions": {
    ...either(["no", "yes"], "yes"),
    placeholder: "[yes|no]",
    alone: "yes",
    field: "proxyLearnsVersions",
    group: "Model proxy",
    fallback: "yes",
    help: "stop serving a model version that vLLM's list no longer names",
  },
  "proxy-ollama": {
    ...ollamaPrefixes,
    alone: "/",
    field: "proxyOllamaPrefixes",
    group: "Model proxy",
    fallback: null,
    absent: [] as readonly string[],
    isRepeatable: true,
    help: "this upstream is Ollama, so watch its models' digests; repeatable",
  },
  "proxy-log": {
    ...either(["no", "yes"], "yes"),
    placeholder: "[yes|no]",
    alone: "yes",
    field: "logsProxyRequests",
    parameter: "proxy-log",
    live: LIVE_SWITCH,
    group: "Model proxy",
    fallback: "no",
    help: "log one line for each request, without its prompt",
  },
  "proxy-ignore-header": {
    ...ignoredHeaders,
    doubt: credentialsDoubt,
    field: "proxyIgnoredHeaders",
    group: "Model proxy",
    fallback: null,
    absent: [] as readonly string[],
    isRepeatable: true,
    help: "a request header, or x-name-*, that is forwarded but not hashed; repeatable",
  },
  "proxy-ignore-field": {
    ...ignoredFields,
    field: "proxyIgnoredFields",
    group: "Model proxy",
    fallback: null,
    absent: [] as readonly string[],
    isRepeatable: true,
    help: "a JSON field, such as metadata.run_id, that is forwarded but not hashed; repeatable",
  },
  "proxy-keep-in-key": {
    ...keptNames,
    field: "proxyKeptNames",
    group: "Model proxy",
    fallback: null,
    absent: [] as readonly string[],
    isRepeatable: true,
    help: "hash this header, cookie or field, although it is ignored by default; repeatable",
  },
  "proxy-ignore-no-store": {
    ...either(["no", "yes"], "yes"),
    placeholder: "[yes|no]",
    alone: "yes",
    field: "proxyIgnoresNoStore",
    group: "Model proxy",
    fallback: null,
    absent: null,
    byDefault: "only for Cohere and Groq",
    help: "store answers although the model server sends Cache-Control: no-store or private",
  },
  "proxy-hit-usage": {
    ...either(["original", "zero"], "zero"),
    field: "proxyZeroesHitUsage",
    group: "Model proxy",
    fallback: "original",
    help: "the tokens and cost that a cached answer reports",
  },
  "proxy-record": {
    ...path("the path of a folder"),
    isEmptyRefused: true,
    field: "proxyRecordDir",
    group: "Model proxy",
    fallback: null,
    absent: null,
    help: "instead of caching, replay the requests in this folder, and record all others as files",
  },
  "proxy-rerecord": {
    ...path("the path of a folder"),
    isEmptyRefused: true,
    field: "proxyRerecordDir",
    group: "Model proxy",
    fallback: null,
    absent: null,
    help: "record this run's requests again, and replace their files in this folder",
  },
  "proxy-replay": {
    ...path("the path of a folder"),
    isEmptyRefused: true,
    field: "proxyReplayDir",
    group: "Model proxy",
    fallback: null,
    absent: null,
    help: "answer only from this folder's recordings, and exit with 1 after any miss",
  },
  "proxy-record-header": {
    ...recordedHeaders,
    field: "proxyRecordedHeaders",
    group: "Model proxy",
    fallback: null,
    absent: [] as readonly string[],
    isRepeatable: true,
    help: "a further header to write to recordings, and to match; repeatable",
  },
  "proxy-ignore-text": {
    ...ignoredTexts,
    field: "proxyIgnoredTexts",
    group: "Model proxy",
    fallback: null,
    absent: [] as readonly string[],
    isRepeatable: true,
    separator: "\n",
    help: "in recordings, treat all matches in a request, such as dates, as equal; repeatable",
  },
  "proxy-miss-status": {
    ...wholeNumber("<status>", 400, 599),
    field: "proxyMissStatus",
    group: "Model proxy",
    fallback: null,
    absent: null,
    byDefault: "424, or 400 for LangChain.js",
    help: "status of a request that has no usable recording",
  },
  maxmemory: {
    ...memorySize(1, MAXMEMORY_BYTES_MAX, "from 100kb to 1024gb", true),
    refusal: (bytes: number) =>
      bytes === 0 || bytes >= MAXMEMORY_BYTES_MIN
        ? null
        : `must be at least 100kb to hold a key: a size without a unit is in bytes, so for ` +
          `megabytes write ${bytes}mb`,
    field: "maxmemoryBytes",
    parameter: "maxmemory",
    group: "Memory",
    fallback: "0",
    help: "memory limit for data; 0 uses up to half of the available memory",
  },
  "memory-limit": {
    ...memorySize(1, Number.MAX_SAFE_INTEGER, "of at least 1"),
    field: "memoryLimitBytes",
    group: "Memory",
    fallback: null,
    absent: null,
    byDefault: "detected",
    help: "memory available to the process, if a container's limit cannot be detected",
  },
  "maxmemory-policy": {
    ...oneOf(EVICTION_POLICIES, "<policy>"),
    field: "evictionPolicy",
    parameter: "maxmemory-policy",
    group: "Memory",
    fallback: null,
    absent: "noeviction",
    byDefault: "noeviction, unless other settings imply one",
    help: `eviction policy: ${EVICTION_POLICIES.slice(1).join(", ")}; ` +
      "noeviction evicts only declared caches, and then rejects writes",
  },
  admission: {
    ...oneOf(ADMISSIONS, "<filter>"),
    field: "admission",
    parameter: "admission",
    group: "Memory",
    fallback: "none",
    help:
      "tinylfu admits a new key only if it is used more often than the eviction victim; none admits all",
  },
  "lfu-log-factor": {
    ...wholeNumber("<factor>", 0, LFU_NUMBER_MAX),
    field: "lfuLogFactor",
    parameter: "lfu-log-factor",
    group: "Memory",
    fallback: String(LFU_LOG_FACTOR_START),
    help: "how slowly LFU counters grow",
  },
  "lfu-decay-time": {
    placeholder: "<minutes>",
    accepts: `${DECAY_TIME.accepts}, or ${LFU_DECAY_AUTO}`,
    parse: parseDecayTime,
    live: {
      isWide: false,
      read: (text: string) =>
        parseDecayTime(text) ??
          `argument must be between 0 and ${LFU_NUMBER_MAX} inclusive, or ${LFU_DECAY_AUTO}`,
      write: (minutes: number | bigint) =>
        minutes === LFU_DECAY_BY_TURNOVER ? LFU_DECAY_AUTO : String(minutes),
    },
    field: "lfuDecayMinutes",
    parameter: "lfu-decay-time",
    group: "Memory",
    fallback: LFU_DECAY_AUTO,
    help:
      "idle time after which an LFU counter is decremented; 0 disables, auto adapts to turnover",
  },
  "compress-min-bytes": {
    ...memorySize(COMPRESS_BYTES_MIN, COMPRESS_BYTES_MAX, "from 512 to 64kb", true),
    field: "compressMinBytes",
    parameter: "compress-min-bytes",
    group: "Memory",
    fallback: "0",
    help: "compress strings from this size up to 64kb if that saves an eighth; 0 disables",
  },
  "hash-share-names": {
    ...either(["yes", "no"], "yes"),
    field: "sharesHashNames",
    group: "Memory",
    fallback: "yes",
    help: "store equal lists of field names once; a cluster always does",
  },
  "disk-cache": {
    ...memorySize(MIB, DISK_CACHE_BYTES_MAX, "from 1mb to 64tb", true),
    field: "diskCacheBytes",
    group: "Memory",
    fallback: "0",
    help: "move strings that would be evicted to a file of this size; 0 disables",
  },
  "disk-cache-dir": {
    ...path("the path of a directory"),
    field: "diskCacheDir",
    group: "Memory",
    fallback: null,
    absent: null,
    byDefault: "the data directory",
    help: "directory for the disk cache's file",
  },
  "disk-cache-min-bytes": {
    ...memorySize(256, VALUE_BYTES_BOUND, "from 256 to 512mb"),
    field: "diskCacheValueBytesMin",
    group: "Memory",
    fallback: "1kb",
    help: "smaller strings are evicted instead of moved to the disk cache",
  },
  "disk-cache-write-limit": {
    ...memorySize(MIB, 1024 ** 5, "of at least 1mb", true),
    field: "diskCacheBytesPerDayMax",
    group: "Memory",
    fallback: "0",
    help: "bytes per day that the disk cache may write, to limit the drive's wear; 0 is no limit",
  },
  "disk-cache-wait-ms": {
    ...duration("ms", 0, 60_000),
    field: "diskCacheWaitMs",
    group: "Memory",
    fallback: "500",
    help:
      "at full memory, writes wait for the disk cache while it writes each batch within this time; 0 evicts at once",
  },
  "table-disk-limit": {
    ...memorySize(MIB, 1024 ** 5, "of at least 1mb", true),
    field: "tableBytesMax",
    group: "Memory",
    fallback: "0",
    help: "disk space that the files of all tables may take; 0 is no limit",
  },
  "search-graph-min-vectors": {
    ...wholeNumber("<count>", 0, 1_000_000_000),
    field: "searchGraphVectorsMin",
    parameter: "search-graph-min-vectors",
    group: "Memory",
    fallback: "10000",
    help: "HNSW fields are searched exactly below this many vectors; 0 keeps all exact",
  },
  "search-query-memory": {
    ...memorySize(1024 ** 2, 4 * 1024 ** 3, "from 1mb to 4gb", true),
    field: "searchQueryBytes",
    parameter: "search-query-memory",
    group: "Memory",
    fallback: "0",
    help: "memory for search queries and cursors; 0 is half of maxmemory, from 128mb to 2gb",
  },
  "max-key-bytes": {
    ...wholeNumber("<bytes>", 1, KEY_BYTES_BOUND),
    field: "keyBytesMax",
    group: "Memory",
    fallback: "32768",
    help: `maximum key size, at most ${KEY_BYTES_BOUND}`,
  },
  "max-value-bytes": {
    ...memorySize(1, VALUE_BYTES_BOUND, "from 1 to 512mb"),
    field: "valueBytesMax",
    parameter: "proto-max-bulk-len",
    group: "Memory",
    fallback: "512mb",
    help: "maximum value size, at most 512mb",
  },
  "default-ttl": {
    ...duration("s", 0, SECONDS_MAX),
    field: "defaultTtlS",
    parameter: "default-ttl",
    group: "Expiry",
    fallback: "0",
    help: "TTL for keys stored without one, such as 90 or 1h; 0 disables",
  },
  "ttl-rule": {
    placeholder: "<prefix*=seconds>",
    accepts: `up to ${TTL_RULES_MAX} rules such as features:*=3600 or llm:*=1h, each prefix once`,
    parse: parseTtlRules,
    format: formatTtlRules,
    isFree: true,
    field: "ttlRules",
    group: "Expiry",
    fallback: null,
    absent: [] as readonly TtlRule[],
    isRepeatable: true,
    help: "default TTL for keys with a prefix; the longest match wins; repeatable",
  },
  "cache-rule": {
    placeholder: "<prefix* option...>",
    accepts: "a prefix and options, such as 'llm:* coalesce=3s max-age=1h'",
    parse: (text: string) => text,
    refusal: (text: string) => {
      const rules = parseCacheRules(text);
      return typeof rules === "string" ? `is invalid: ${rules}` : null;
    },
    isFree: true,
    field: "cacheRules",
    group: "Expiry",
    fallback: null,
    absent: "",
    isRepeatable: true,
    help:
      "options for keys with a prefix: coalesce, soft-ttl, max-age, field-ttl (times such as 3s), pooled=yes, persist=no, evict=no, evict=yes, sampled=yes; repeatable",
  },
  "ttl-jitter": {
    ...wholeNumber("<percent>", 0, 100),
    field: "ttlJitterPercent",
    parameter: "ttl-jitter",
    group: "Expiry",
    fallback: "0",
    help: "shorten each TTL randomly by up to this percentage",
  },
  "active-expire-effort": {
    ...wholeNumber("<effort>", 1, 10),
    field: "activeExpireEffort",
    parameter: "active-expire-effort",
    group: "Expiry",
    fallback: "1",
    help: "CPU effort for deleting expired keys, from 1 to 10",
  },
  persistence: {
    ...either(["on", "off"], "on"),
    field: "isPersistent",
    group: "Durability",
    fallback: "on",
    help: "keep data across restarts",
  },
  "data-dir": {
    ...path("the path of a directory"),
    field: "dataDir",
    group: "Durability",
    fallback: "./data",
    help: "directory for the WAL and snapshots",
  },
  fsync: {
    ...oneOf(["always", "interval", "never"], "<when>"),
    field: "fsync",
    group: "Durability",
    fallback: "interval",
    help: "when to sync the WAL: always (before each reply), interval, or never",
  },
  "fsync-interval-ms": {
    ...duration("ms", 1, 10_000),
    field: "fsyncIntervalMs",
    group: "Durability",
    fallback: "100",
    help: "time between syncs, which a power failure can lose",
  },
  "snapshot-age": {
    ...duration("s", 0, SECONDS_MAX),
    field: "snapshotAgeS",
    parameter: "snapshot-age",
    group: "Durability",
    fallback: "1h",
    help: "age of a change from which a snapshot removes deleted data from the disk; 0 disables",
  },
  cluster: {
    ...natsServers,
    field: "cluster",
    group: "Cluster",
    fallback: null,
    absent: null,
    byDefault: "standalone",
    help: "NATS servers that store the replication log; enables cluster mode; tls:// turns on TLS",
  },
  "cluster-name": {
    placeholder: "<name>",
    accepts: "1 to 32 letters, digits, - or _",
    parse: (text: string) => /^[\w-]{1,32}$/.test(text) ? text : undefined,
    field: "clusterName",
    group: "Cluster",
    fallback: "main",
    help: "name shared by all nodes of a cluster",
  },
  "cluster-group": {
    ...wholeNumber("<number>", 1, GROUPS_MAX),
    field: "clusterGroup",
    group: "Cluster",
    fallback: "1",
    help: "this node's shard group; group 1 initially owns all slots",
  },
  "cluster-announce": {
    ...announcedAddress,
    field: "clusterAnnounce",
    group: "Cluster",
    fallback: null,
    absent: null,
    byDefault: "--host and --port",
    help: "address at which clients reach this node",
  },
  "cluster-announce-tls": {
    ...announcedAddress,
    field: "clusterAnnounceTls",
    group: "Cluster",
    fallback: null,
    absent: null,
    byDefault: "the announced host and --tls-port",
    help: "address at which TLS clients reach this node",
  },
  "cluster-forward": {
    ...oneOf(["no", "text", "yes"]),
    field: "clusterForward",
    group: "Cluster",
    fallback: "text",
    help:
      "forward commands instead of redirecting; text forwards the text protocol, HSETROWS, HMATRIX and HROWS",
  },
  "cluster-replica-reply": {
    ...oneOf(["moved", "readonly"], "<reply>"),
    field: "clusterReplicaReply",
    group: "Cluster",
    fallback: "moved",
    help: "how a replica of the only shard group rejects a write: moved or readonly",
  },
  "cluster-credentials": {
    ...path("the path of a file"),
    field: "clusterCredentials",
    group: "Cluster",
    fallback: null,
    absent: null,
    help: "NATS credentials file (.creds), reread for each connection attempt",
  },
  "cluster-tls-ca-cert-file": {
    ...path("the path of a file"),
    field: "clusterTlsCaFile",
    group: "Cluster",
    fallback: null,
    absent: null,
    help: "PEM certificates of the CA that signed the NATS servers' certificates",
  },
  "cluster-tls-cert-file": {
    ...path("the path of a file"),
    field: "clusterTlsCertFile",
    group: "Cluster",
    fallback: null,
    absent: null,
    help: "PEM client certificate for the NATS servers",
  },
  "cluster-tls-key-file": {
    ...path("the path of a file"),
    field: "clusterTlsKeyFile",
    group: "Cluster",
    fallback: null,
    absent: null,
    help: "PEM private key of that certificate",
  },
  "cluster-domain": {
    placeholder: "<name>",
    accepts: "1 to 64 letters, digits, - or _",
    parse: (text: string) => /^[\w-]{1,64}$/.test(text) ? text : undefined,
    field: "clusterDomain",
    group: "Cluster",
    fallback: null,
    absent: null,
    help: "JetStream domain that stores the streams",
  },
  "cluster-max-bytes": {
    ...memorySize(2 ** 24, Number.MAX_SAFE_INTEGER, "of at least 16mb"),
    field: "clusterMaxBytes",
    group: "Cluster",
    fallback: null,
    absent: null,
    byDefault: "no limit",
    help: "JetStream storage to reserve for the shard group's log and snapshots",
  },
  consistency: {
    ...oneOf(["one", "quorum", "all", "strong"]),
    field: "consistency",
    group: "Cluster",
    fallback: "quorum",
    help: "default consistency level in a cluster",
  },
  requirepass: {
    ...password,
    field: "requirepass",
    group: "Security",
    fallback: null,
    absent: "",
    help: "password of the default user; not a flag, because ps would show it",
    commandLineRefusal:
      "is not allowed on the command line, where ps shows it to all users: use MAYFLY_REQUIREPASS or --requirepass-file",
  },
  "requirepass-file": {
    ...path("the path of a password file"),
    field: "requirepassFile",
    group: "Security",
    fallback: null,
    absent: null,
    help: "file with the password of the default user; - reads standard input",
  },
  aclfile: {
    ...path("the path of a file"),
    field: "userFile",
    group: "Security",
    fallback: null,
    absent: null,
    help: "ACL file with users and their rules",
  },
  "tls-port": {
    ...portOrOff,
    field: "tlsPort",
    group: "Security",
    fallback: "off",
    help: "TLS port; 0 picks a free one",
  },
  "https-port": {
    ...portOrOff,
    field: "httpsPort",
    group: "Security",
    fallback: "off",
    help: "port for HTTPS and secure WebSocket; 0 picks a free one",
  },
  "tls-cert-file": {
    ...path("the path of a file"),
    field: "tlsCertFile",
    group: "Security",
    fallback: null,
    absent: null,
    help: "PEM certificate chain; reloaded when it changes",
  },
  "tls-key-file": {
    ...path("the path of a file"),
    field: "tlsKeyFile",
    group: "Security",
    fallback: null,
    absent: null,
    help: "PEM private key",
  },
  "tls-ca-cert-file": {
    ...path("the path of a file"),
    field: "tlsCaFile",
    group: "Security",
    fallback: null,
    absent: null,
    help: "PEM CA certificates for verifying clients",
  },
  "tls-auth-clients": {
    ...oneOf(["no", "optional", "yes"], "<when>"),
    field: "tlsAuthClients",
    group: "Security",
    fallback: "no",
    help: "require client certificates on --tls-port: no, optional, or yes",
  },
  "protected-mode": {
    ...either(["yes", "no"], "yes"),
    field: "protectedMode",
    parameter: "protected-mode",
    cell: "protectedModeNumber",
    live: LIVE_SWITCH,
    group: "Security",
    fallback: "yes",
    help: "reject remote clients while no password is set",
  },
  "enable-debug-command": {
    ...oneOf(["no", "local", "yes"], "<who>"),
    field: "enablesDebug",
    group: "Security",
    fallback: "no",
    help: "allow DEBUG: no, local (loopback clients only), or yes",
  },
  "log-level": {
    ...oneOf(LOG_LEVELS, "<level>"),
    live: liveChoice(
      LOG_LEVELS,
      { verbose: "info", notice: "info" },
      ["debug", "verbose", "info", "notice", "warning", "error"],
    ),
    field: "logLevel",
    parameter: "loglevel",
    cell: "logLevelNumber",
    group: "Logging",
    fallback: "info",
    help: `minimum log level: ${LOG_LEVELS.join(", ")}`,
  },
  "log-format": {
    ...oneOf(["text", "json"]),
    field: "logFormat",
    group: "Logging",
    fallback: "text",
    help: "format of the server log on standard error",
  },
  "notify-keyspace-events": {
    placeholder: "<classes>",
    accepts: "letters of Ag$lshzxetdKE, or none",
    parse: (text: string) => {
      const letters = text === "none" ? "" : text;
      return typeof EVENT_CLASSES.read(letters) === "string" ? undefined : letters;
    },
    live: EVENT_CLASSES,
    field: "eventClasses",
    parameter: "notify-keyspace-events",
    group: "Other",
    empty: "none",
    fallback: "none",
    help: "keyspace notification classes, as Redis's letters (KEA is all), or none",
  },
  "preload-lua": {
    ...oneOf(["auto", "yes", "no"], "<when>"),
    field: "luaPreload",
    group: "Other",
    fallback: "auto",
    help: "load Lua before the first script: yes, no, or auto (unless memory is tight)",
  },
  "search-default-dialect": {
    ...wholeNumber("<number>", 0, 4),
    field: "searchDialect",
    parameter: "search-default-dialect",
    group: "Other",
    fallback: "0",
    help:
      "dialect of search queries without DIALECT, 1 to 4; with 0, a query that dialects 1 and 2 read differently gets an error",
  },
  "redis-version": {
    placeholder: "<x.y.z>",
    accepts: "a version such as 7.2.4, each part at most 255",
    parse: (text: string) =>
      /^\d{1,3}\.\d{1,3}\.\d{1,3}$/.test(text) &&
        text.split(".").every((part) => Number(part) <= 255)
        ? text
        : undefined,
    field: "redisVersion",
    group: "Other",
    fallback: REDIS_VERSION,
    help: "Redis version reported by INFO, HELLO and scripts; it changes no behavior",
  },
  config: {
    ...path("the path of a file"),
    field: "configPath",
    group: "Other",
    fallback: null,
    absent: null,
    help: "config file; redis.conf and valkey.conf are accepted",
  },
} as const;

export type FlagRows = typeof FLAGS;
export type FlagName = keyof FlagRows;

type ValueOf<Row> =
  | (Row extends { readonly parse: (text: string) => infer Value } ? Exclude<Value, undefined>
    : never)
  | (Row extends { readonly absent: infer Absent } ? Absent : never);

/** The parsed value of each flag, by its `field` name. */
export type FlagValues = {
  readonly [Name in FlagName as FlagRows[Name]["field"]]: ValueOf<FlagRows[Name]>;
};

/** Appends a text of a repeatable flag. */
export function joinedTexts(name: FlagName, before: string, text: string): string {
  return before + ((FLAGS[name] as Flag<unknown>).separator ?? " ") + text;
}

export const FLAG_NAMES = Object.keys(FLAGS) as readonly FlagName[];

/**
 * Returns a flag with its placeholder, or its variable if it is not allowed on the command line.
 */
export function flagTerm(name: FlagName): string {
  const { placeholder, commandLineRefusal } = FLAGS[name] as Flag<unknown>;
  return commandLineRefusal === undefined ? `--${name} ${placeholder}` : environmentName(name);
}

/** Returns a flag's environment variable: `MAYFLY_MAX_KEY_BYTES` for `max-key-bytes`. */
export function environmentName(flagName: FlagName): string {
  return `MAYFLY_${flagName.toUpperCase().replaceAll("-", "_")}`;
}

/**
 * Returns a flag's variable, followed by variants such as `MAYFLY_MAXCLIENTS` and
 * `MAYFLY_MAX_MEMORY`. The password has no variants, because health checks read it too. The
 * server may not be allowed to list its variables, so it could not report these as unknown.
 */
export function environmentSpellings(flagName: FlagName): readonly string[] {
  const name = environmentName(flagName);
  if (flagName.startsWith("requirepass")) return [name];
  const joined = `MAYFLY_${name.slice("MAYFLY_".length).replaceAll("_", "")}`;
  const separated = name.replace("_MAXMEMORY", "_MAX_MEMORY").replace("_ACLFILE", "_ACL_FILE");
  return [...new Set([name, joined, separated])];
}

/** Returns whether a text is a valid password: 1 to 512 characters, without line breaks or NUL. */
export function isPassword(text: string): boolean {
  return text.length >= 1 && text.length <= PASSWORD_CHARACTERS_MAX && !/[\r\n\0]/.test(text);
}
