// Applies the config file's parameters that have no flag.
import type { Config } from "./config.ts";
import type { Parameter } from "./parameter_kinds.ts";
import {
  isIgnoredLine,
  listParameters,
  type LogSettings,
  PERSISTENCE_OFF,
  withRedisParameters,
} from "./parameters.ts";
import { ANY_REPLICA, BY_CONSISTENCY } from "./redis_parameters.ts";
import type { Settings } from "./settings.ts";

interface Unsupported {
  /** The values that may be ignored. */
  readonly harmless: RegExp;
  readonly reason: string;
  /** Set if a standalone server, which has no replicas, may ignore any value. */
  readonly isOfReplicas?: true;
}

const WRITE_QUORUM: Unsupported = {
  harmless: /^0$/,
  reason: `${BY_CONSISTENCY}, and remove the line`,
};
const STALE_READS: Unsupported = { ...WRITE_QUORUM, harmless: /^yes$/i, isOfReplicas: true };
const NO_FAILOVER: Unsupported = {
  harmless: /^no$/i,
  reason: `${ANY_REPLICA}, so remove the line`,
  isOfReplicas: true,
};

/** Settings that stop startup unless their value is harmless. */
const UNSUPPORTED: ReadonlyMap<string, Unsupported> = new Map([
  ["cluster-enabled", {
    harmless: /^no$/i,
    reason: "Redis Cluster's config does not apply; start cluster nodes with --cluster",
  }],
  ["loadmodule", {
    harmless: /(?:^|\/)(?:redisbloom|redisearch|redistimeseries|rejson)\.so\b/,
    reason: "modules cannot be loaded; remove the line (search and JSON are built in)",
  }],
  ["preload-file", {
    harmless: /^$/,
    reason: "not supported; remove the line and load that file with mayfly import",
  }],
  ["tls-auth-clients-user", {
    harmless: /^off$/i,
    reason:
      "authenticating users by certificate is not supported; remove the line and use passwords",
  }],
  ["tls-protocols", {
    harmless: /TLSv1\.2/i,
    reason: "TLS 1.2 cannot be turned off; remove the line, or end TLS in a reverse proxy",
  }],
  ["unixsocketgroup", {
    harmless: /^$/,
    reason: "not supported; remove the line and set the group of the socket's directory",
  }],
  ["min-replicas-to-write", WRITE_QUORUM],
  ["min-slaves-to-write", WRITE_QUORUM],
  ["replica-serve-stale-data", STALE_READS],
  ["slave-serve-stale-data", STALE_READS],
  ["cluster-replica-no-failover", NO_FAILOVER],
  ["cluster-slave-no-failover", NO_FAILOVER],
]);

/**
 * Applies the parameters. Returns the names of those that have no effect, or an error with its line
 * number. `log` is null without a WAL.
 */
export function applyFileParameters(
  config: Config,
  settings: Settings,
  log: LogSettings | null,
): { readonly idle: readonly string[] } | { readonly error: string } {
  const own = listParameters(settings, config, config.maxmemoryBytes, log);
  const parameters = withRedisParameters(own, settings), idle = new Set<string>();
  for (const { name, text, line } of config.fileParameters) {
    const value = text.trim();
    if (isIgnoredLine(name, value)) continue;
    const parameter = parameters.find((each) => each.name === name);
    const outcome = parameter === undefined ? false : apply(parameter, value);
    const problem = outcome === false ? refusalOf(name, value, config) : outcome;
    if (problem !== null) return { error: `line ${line}: ${name}: ${problem}` };
    if (outcome === false) idle.add(name);
  }
  return { idle: [...idle] };
}

/** Returns why a line that has no effect must not be ignored, or null. */
function refusalOf(name: string, value: string, { cluster }: Config): string | null {
  const unsupported = UNSUPPORTED.get(name);
  if (unsupported === undefined || unsupported.isOfReplicas && cluster === null) return null;
  return unsupported.harmless.test(value) ? null : unsupported.reason;
}

/**
 * Sets a parameter. Returns null on success, false if it cannot be changed, or an error message.
 */
function apply(parameter: Parameter, value: string): string | false | null {
  const { get, set, hasOneValue } = parameter;
  if (get() === value) return null;
  if (set === undefined || hasOneValue === true) return false;
  const reason = set(value);
  return reason === PERSISTENCE_OFF ? false : reason;
}
