// Maps the directives of `redis.conf` and `valkey.conf` to flags and parameters.
import { type FlagName, VALUE_BYTES_BOUND } from "./flags.ts";
import { parseMemorySize } from "./memory_size.ts";
import { WITHOUT_FLAG } from "./plain_parameters.ts";
import { redisParameters } from "./redis_parameters.ts";
import { flagOfRedisName } from "./setting_names.ts";

/** A config file line that sets a parameter that has no flag. */
export interface FileParameter {
  readonly name: string;
  readonly text: string;
  readonly line: number;
}

/**
 * What a directive maps to: a flag of another name, a parameter, or an error that stops startup.
 */
type Meaning =
  | { readonly flag: FlagName }
  | { readonly parameter: string }
  | { readonly refusal: string };

const NO_REPLICA = "Redis replication is not supported; copy the data with mayfly import";
/** Directives that stop startup, because ignoring them would change what the server is. */
const REFUSALS: ReadonlyMap<string, string> = new Map([
  ["include", "includes are not supported; copy that file's lines into this one"],
  ["rename-command", "not supported; deny the commands with ACL rules instead"],
  ["replicaof", NO_REPLICA],
  ["slaveof", NO_REPLICA],
  ["primaryof", NO_REPLICA],
]);

/** Valkey's names for settings of Redis. */
const VALKEY_ALIASES: ReadonlyMap<string, string> = new Map([
  ["commandlog-execution-slower-than", "slowlog-log-slower-than"],
  ["commandlog-slow-execution-max-len", "slowlog-max-len"],
]);

/** The parameters without a flag that take effect in mayfly, and so may be in its own files. */
const OWN_PARAMETERS: ReadonlySet<string> = new Set([
  ...Object.values(WITHOUT_FLAG).flatMap<string>(({ names }) => names),
  "auto-aof-rewrite-min-size",
  "auto-aof-rewrite-percentage",
  "client-output-buffer-limit",
]);

/** Returns whether a parameter is accepted only for the sake of Redis's files. */
export function isRedisOnly(parameter: string): boolean {
  return !OWN_PARAMETERS.has(parameter);
}

/** The other directives of Redis up to 8.12 and Valkey up to 9.2. */
const OTHER_PARAMETERS: readonly string[] = [
  "appendfilename appendonly databases dbfilename",
  "latency-tracking latency-tracking-info-percentiles",
  "loadmodule save user",
  "active-defrag-cycle-us availability-zone cluster-announce-client-ipv4 cluster-announce-client-ipv6",
  "cluster-announce-client-port cluster-announce-client-tls-port cluster-blacklist-ttl",
  "cluster-config-save-behavior cluster-databases cluster-manual-failover-timeout",
  "cluster-slot-migration-log-max-len commandlog-large-reply-max-len commandlog-large-request-max-len",
  "commandlog-reply-larger-than commandlog-request-larger-than dual-channel-replication-enabled",
  "events-per-io-thread extended-redis-compatibility hash-seed import-mode log-timestamp-format",
  "min-io-threads-avoid-copy-reply mptcp prefetch-batch-max-size primaryauth primaryuser",
  "rdb-version-check rdma-bind rdma-completion-vector rdma-port rdma-rx-size repl-mptcp",
  "slot-migration-max-failover-repl-bytes tls-auto-reload-interval unixsocketgroup",
  "backup-sealed-ttl backupdirname bitmap-default-roaring cluster-bus-port-protected-mode",
  "hash-max-template-entries hash-min-template-entries hash-rdb-load-max-template-entries",
  "hash-rdb-load-min-template-entries hash-rdb-load-template-disassembly-threshold",
  "io-threads-client-types off-cpu-tracking preload-file repl-compression",
  "repl-compression-max-latency stream-stats tls-expected-peer-name tls-groups",
  "cluster-replica-priority forkless-infrastructure-enabled forkless-policy",
  "hotkeys-sampling-percentage hotkeys-top-k hotkeys-window-seconds maxclients-reserved",
  "maxmemory-scripts priority-preemptive-poll-interval-us priority-subnets repl-throttling-enabled",
  "tls-alt-cert-file tls-alt-key-file tls-alt-key-file-pass",
].flatMap((line) => line.split(" "));

/** The settings of the modules that Redis 8 ships with. */
const MODULE_PARAMETER = /^(?:search|ts|bf|cf)-[a-z]/;

/**
 * Replaces a Redis value that mayfly does not support with the closest supported value. No
 * replacement affects security.
 */
export function nearestValue(name: FlagName, text: string): string {
  if (name === "max-value-bytes" && (parseMemorySize(text) ?? 0) > VALUE_BYTES_BOUND) {
    return "512mb";
  }
  if (name === "maxmemory-policy") return text.replace(/-lrm$/i, "-lru");
  if (name === "log-level" && text.toLowerCase() === "nothing") return "error";
  if (name === "log-format" && /^(?:legacy|logfmt)$/i.test(text)) return "text";
  return text;
}

let known: ReadonlySet<string> | null = null;

function parameterNames(): ReadonlySet<string> {
  const nothing = { remembered: () => 0n, remember: () => {} };
  return new Set([
    ...OWN_PARAMETERS,
    ...redisParameters(nothing).map(({ name }) => name),
    ...OTHER_PARAMETERS,
  ]);
}

/** Returns the meaning of a directive that is not a flag, or null if it is unknown. */
export function meaningOf(typed: string): Meaning | null {
  const name = VALKEY_ALIASES.get(typed.toLowerCase()) ?? typed.toLowerCase(),
    refusal = REFUSALS.get(name);
  if (refusal !== undefined) return { refusal };
  if ((known ??= parameterNames()).has(name) || MODULE_PARAMETER.test(name)) {
    return { parameter: name };
  }
  const flag = flagOfRedisName(typed);
  return flag === null ? null : { flag };
}

/**
 * Returns the flags that a Redis config file sets indirectly, through other directives or through
 * Redis's defaults. Each comes with the line that causes it. `textOf` returns a flag's explicit
 * value in the file.
 */
export function impliedSettings(
  parameters: readonly FileParameter[],
  textOf: (name: FlagName) => { readonly text: string; readonly line: number } | undefined,
): ReadonlyMap<FlagName, { readonly text: string; readonly line: number }> {
  const implied = new Map<FlagName, { readonly text: string; readonly line: number }>();
  const tls = textOf("tls-port");
  if (tls?.text === "0") implied.set("tls-port", { ...tls, text: "off" });
  if (tls !== undefined && tls.text !== "0" && textOf("tls-auth-clients") === undefined) {
    implied.set("tls-auth-clients", { text: "yes", line: tls.line });
  }
  // Persistence is off only if the file disables both snapshots and the AOF.
  const last = (name: string) => parameters.findLast((parameter) => parameter.name === name);
  const save = last("save"), log = last("appendonly");
  const isPersistent = save?.text !== "" || log?.text.toLowerCase() === "yes";
  if (!isPersistent && textOf("persistence") === undefined) {
    implied.set("persistence", { text: "off", line: save!.line });
  }
  return implied;
}
