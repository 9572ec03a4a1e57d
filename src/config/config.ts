// Builds a validated `Config` from the command line, the environment and the config file. It does
// no I/O, and reports any error as one line.

import { type Platform, platform } from "../runtime/platform.ts";
import { diskCacheConflict } from "./eviction_policies.ts";
import { defaultPolicy } from "./default_policy.ts";
import { counted } from "./counted.ts";
import {
  environmentName,
  type Flag,
  FLAG_NAMES,
  type FlagName,
  FLAGS,
  type FlagValues,
  MAXMEMORY_BYTES_MAX,
} from "./flags.ts";
import { type FileSettings, type FileUser, parseConfigFile } from "./config_file.ts";
import { lostProtectionError, lostRuleError } from "./lost_protection.ts";
import { isLoopback } from "./loopback.ts";
import type { LineTexts } from "./command_line.ts";
import type { FileParameter } from "./redis_file.ts";
import { withoutServiceLinks } from "./service_links.ts";
import { formatMemorySize } from "./memory_size.ts";
import {
  CACHE_BYTES_MIN,
  defaultMaxmemory,
  defaultWorkers,
  LUA_BYTES,
  processBytes,
} from "./memory_budget.ts";
import { invisibleTextError, quoted } from "./typed_text.ts";
import {
  namedRoute,
  RECORDING_GRACE_MS,
  type Recordings,
  unknownPrefix,
} from "./proxy_settings.ts";
import { type FlagOrigin, idleFlagWarnings } from "./idle_flags.ts";

/**
 * Facts about the machine. `memoryBytes` is the cgroup's limit if there is one, or else all memory.
 */
export interface HostFacts {
  readonly coreCount: number;
  readonly memoryBytes: number;
  /** True in a container whose memory limit is unset or unreadable, as with cgroup v1. */
  readonly isLimitUnknown?: boolean;
  /** The platform, which tests override. The default is that of this process. */
  readonly platform?: Platform;
}

const CLUSTER_CREDENTIALS_ERROR =
  "has credentials on the command line, where ps shows them to all users: use MAYFLY_CLUSTER or --cluster-credentials";

const PROXY_PASSWORD_WARNING =
  "--proxy-password is on the command line, where ps shows it to all users: use MAYFLY_PROXY_PASSWORD or --proxy-password-file";

const PROXY_CLOSED =
  "the proxy has no password, so it rejects remote clients (protected mode): set MAYFLY_PROXY_PASSWORD or --proxy-password-file to admit them";
const PROXY_OPEN =
  "the proxy has no password and protected mode is off: any client that can reach its port can use the model server; set MAYFLY_PROXY_PASSWORD or --proxy-password-file";

const PROXY_PASSWORD_FLAGS: readonly FlagName[] = ["proxy-password", "proxy-password-file"];

const ALL_PORTS_OFF = "all ports are off: no client could connect";

/** All settings as of startup. Plain data, because it is sent to the workers. */
export interface Config extends Omit<ResolvedFlags, "workerCount"> {
  readonly workerCount: number;
  readonly recordings: Recordings | null;
  /** Why `evictionPolicy` applies, for the server log. */
  readonly policyReason: string;
  /** The memory of the machine or container, or `--memory-limit` if that is less. */
  readonly grantedBytes: number;
  /** Whether each worker loads Lua as soon as the server is ready. */
  readonly preloadsLua: boolean;
  /** The value that a maxmemory of 0 stands for. */
  readonly maxmemoryDefaultBytes: number;
  /** True if maxmemory was not set. */
  readonly isMaxmemoryDefault: boolean;
  /** True if any of the hosts is not a loopback address. */
  readonly listensBeyondLoopback: boolean;
  /** Startup log messages about settings that may not work as the user expects. */
  readonly notices: readonly string[];
  /** Like `notices`, but logged as warnings. */
  readonly warnings: readonly string[];
  readonly fileUsers: readonly FileUser[];
  /**
   * True if the password comes from a flag or a variable, and so overrides a `user default` line
   * that CONFIG REWRITE has not saved.
   */
  readonly isPasswordOverriding: boolean;
  /** `dataDir` as an absolute path, set by the main thread. */
  readonly absoluteDataDir?: string;
  /** The config file's parameters that have no flag. */
  readonly fileParameters: readonly FileParameter[];
}

/**
 * The config, or a one-line error without a prefix. `isHostError` marks settings that are valid,
 * but that this machine cannot satisfy.
 */
type ParsedConfig =
  | { readonly ok: Config }
  | { readonly error: string; readonly isHostError?: true };

/** Returns the text of the file that `--config` names. */
type ReadFile = (
  path: string,
) => { readonly ok: string } | { readonly error: string; readonly isHostError?: true };

/**
 * Merges the settings. Flags override variables, which override the file, which overrides the
 * defaults. An empty variable counts as unset, unless it is the only source of a password.
 */
export function parseConfig(
  line: LineTexts,
  environment: Readonly<Record<string, string | undefined>>,
  facts: HostFacts,
  readFile: ReadFile = () => ({ error: "--config cannot be read here" }),
): ParsedConfig {
  const { own, notices } = withoutServiceLinks(environment);
  const path = line.get("config") ?? own[environmentName("config")] ?? "";
  let file: FileSettings = new Map(), fileParameters: readonly FileParameter[] = [];
  let fileUsers: readonly FileUser[] = [];
  let redisDirective: string | null = null;
  const warnings: string[] = [];
  if (path !== "") {
    const read = readFile(path);
    if ("error" in read) return read;
    const parsed = parseConfigFile(read.ok);
    if ("error" in parsed) return { error: `${quoted(path)}, ${parsed.error}` };
    ({ ok: file, parameters: fileParameters, users: fileUsers, redisDirective } = parsed);
    warnings.push(...parsed.notices.map((notice) => `${quoted(path)}, ${notice}`));
  }

  const values: Record<string, unknown> = {};
  const explicit = new Map<FlagName, FlagOrigin>();
  for (const name of FLAG_NAMES) {
    const flag: Flag<unknown> = FLAGS[name] as Flag<unknown>;
    const fromLine = line.get(name);
    const variable = environmentName(name);
    const fromEnvironment = own[variable] || undefined;
    let fromFile = file.get(name);
    // Of a repeated setting, report the first line that is wrong.
    const isWrong = ({ text }: { text: string }) => "error" in readValue(flag, text);
    while (fromFile?.before !== undefined && isWrong(fromFile.before) && isWrong(fromFile)) {
      fromFile = fromFile.before;
    }
    const text = fromLine ?? fromEnvironment ?? fromFile?.text ?? flag.fallback;
    if (text === null) {
      values[flag.field] = flag.absent;
      continue;
    }
    const source = fromLine !== undefined
      ? `--${name}`
      : fromEnvironment !== undefined || fromFile === undefined
      ? variable
      : `${quoted(path)}, line ${fromFile.line}: ${name}`;
    if (fromLine ?? fromEnvironment ?? fromFile) {
      explicit.set(name, fromLine ? "line" : fromEnvironment ? "environment" : "file");
    }
    if (fromLine !== undefined && flag.commandLineRefusal !== undefined) {
      return { error: `--${name} ${flag.commandLineRefusal}` };
    }
    if (name === "cluster" && fromLine?.includes("@")) {
      return { error: `--cluster ${CLUSTER_CREDENTIALS_ERROR}` };
    }
    const read = readValue(flag, text);
    if ("error" in read) return { error: `${source} ${read.error}` };
    values[flag.field] = read.ok;
    if (flag.isRepeatable === true && fromFile !== undefined && (fromLine ?? fromEnvironment)) {
      const lost = name === "cache-rule" ? lostRuleError(fromFile.text, text) : null;
      if (lost !== null) return { error: `${source} ${lost}` };
      warnings.push(`${source} replaces all ${name} lines of ${quoted(path)}`);
    }
    if (name === "proxy-password" && fromLine !== undefined) warnings.push(PROXY_PASSWORD_WARNING);
    const doubt = flag.doubt?.(textFor(flag, text)) ?? null;
    if (doubt !== null) notices.push(`${source} ${doubt}`);
  }
  if (explicit.has("requirepass") && explicit.has("requirepass-file")) {
    return { error: "MAYFLY_REQUIREPASS and --requirepass-file are both set: use only one" };
  }
  if (PROXY_PASSWORD_FLAGS.every((name) => explicit.has(name))) {
    return { error: "proxy-password and proxy-password-file are both set: use only one" };
  }
  if (fileUsers.length > 0 && explicit.has("aclfile")) {
    return {
      error: `${quoted(path)}, line ${
        fileUsers[0].line
      }: user lines cannot be combined with an ACL file`,
    };
  }
  // Port 0 turns the listener off in Redis, but picks a free port here.
  const isPortZero = explicit.get("port") === "file" && values.port === 0;
  if (isPortZero && (redisDirective ?? values.unixSocket ?? values.tlsPort) !== null) {
    values.port = null;
    if (!explicit.has("http-port")) values.httpPort = null;
  }
  const { policy, reason: policyReason } = explicit.has("maxmemory-policy")
    ? { policy: values.evictionPolicy, reason: "as configured" }
    : defaultPolicy(values as FlagValues, redisDirective);
  values.evictionPolicy = policy;
  const isPasswordOverriding = explicit.has("requirepass-file") ||
    Boolean(own[environmentName("requirepass")]);
  const { memoryLimitBytes, proxyRecordDir, proxyRerecordDir, proxyReplayDir, ...settings } =
    values as FlagValues;
  const [recordings = null, rival] = [
    { mode: "record", dir: proxyRecordDir },
    { mode: "rerecord", dir: proxyRerecordDir },
    { mode: "replay", dir: proxyReplayDir },
  ].filter(({ dir }) => dir !== null) as Recordings[];
  if (rival !== undefined) {
    return {
      error: `proxy-${recordings!.mode} and proxy-${rival.mode} are both set: use only one`,
    };
  }
  warnings.push(...idleFlagWarnings(values as FlagValues, explicit));
  if (!explicit.has("proxy-grace-time")) {
    if (recordings !== null) settings.proxyGraceMs = RECORDING_GRACE_MS;
    // An answer that is completed without a client would be a free hit, which nobody has paid for.
    else if (settings.proxyZeroesHitUsage) settings.proxyGraceMs = 0;
  }
  const listensBeyondLoopback = !settings.hosts.every(isLoopback);
  const prefixesByFlag = {
    "proxy-model-version": settings.proxyModelVersions.map(({ prefix }) => prefix),
    "proxy-ollama": settings.proxyOllamaPrefixes,
  };
  for (const [flag, prefixes] of Object.entries(prefixesByFlag)) {
    const routes = settings.proxyRoutes;
    if (routes.length > 0 && !prefixes.every((prefix) => namedRoute(routes, prefix))) {
      return { error: `--${flag} ${unknownPrefix(routes)}` };
    }
  }
  if (settings.proxyRoutes.length === 0 || settings.proxyPort === null) {
    if (recordings !== null) {
      return { error: `--proxy-${recordings.mode} needs --proxy and a --proxy-port` };
    }
    settings.proxyPort = null;
    settings.isProxyTls = false;
    settings.proxyPasswordFile = null;
  } else if (!PROXY_PASSWORD_FLAGS.some((name) => explicit.has(name))) {
    const empty = PROXY_PASSWORD_FLAGS.map(environmentName).find((name) => own[name] === "");
    if (empty !== undefined) {
      return { error: `${empty} is empty: set it, or remove it for a proxy without a password` };
    }
    if (listensBeyondLoopback) warnings.push(settings.protectedMode ? PROXY_CLOSED : PROXY_OPEN);
  }
  if (settings.unixSocket !== null && !(facts.platform ?? platform).hasUnixSockets) {
    const unsupported = "--unix-socket is not supported on this platform";
    settings.unixSocket = null;
    if (portError(settings) === ALL_PORTS_OFF) return { error: unsupported, isHostError: true };
    notices.push(`${unsupported} and is ignored`);
  }
  const conflictError = portError(settings) ?? tlsError(settings) ?? clusterError(settings) ??
    diskCacheError(settings, policyReason) ??
    lostProtectionError(values as FlagValues, explicit, own);
  if (conflictError !== null) return { error: conflictError };
  const sizes = sizesFor(settings, memoryLimitBytes, facts, notices);
  // A cluster node persists to the replication log instead of a local WAL.
  const isPersistent = settings.isPersistent && settings.cluster === null;
  return {
    ok: {
      ...settings,
      ...sizes,
      recordings,
      policyReason,
      isPersistent,
      listensBeyondLoopback,
      notices,
      warnings,
      fileParameters,
      fileUsers,
      isPasswordOverriding,
    },
  };
}

type ResolvedFlags = Omit<
  FlagValues,
  "memoryLimitBytes" | "proxyRecordDir" | "proxyRerecordDir" | "proxyReplayDir"
>;

/** Returns the error if two ports are equal or all are off, or else null. */
function portError(
  { port, httpPort, tlsPort, httpsPort, proxyPort, unixSocket }: ResolvedFlags,
): string | null {
  const ports: [FlagName, number | null][] = [
    ["port", port],
    ["http-port", httpPort],
    ["tls-port", tlsPort],
    ["https-port", httpsPort],
    ["proxy-port", proxyPort],
  ];
  for (const [i, [flag, number]] of ports.entries()) {
    const other = ports.slice(0, i).find(([, each]) => each === number);
    if (other === undefined || !number) continue;
    return `--${other[0]} and --${flag} are both ${number}: use different ports`;
  }
  const isReachable = unixSocket !== null || ports.some(([, number]) => number !== null);
  return isReachable ? null : ALL_PORTS_OFF;
}

function clusterError({ clusterTlsCertFile, clusterTlsKeyFile }: ResolvedFlags): string | null {
  return (clusterTlsCertFile === null) === (clusterTlsKeyFile === null)
    ? null
    : "--cluster-tls-cert-file and --cluster-tls-key-file must be given together";
}

function diskCacheError(
  { diskCacheBytes, cluster, evictionPolicy, admission }: ResolvedFlags,
  policyReason: string,
): string | null {
  if (diskCacheBytes === 0) return null;
  if (cluster !== null) {
    return "--disk-cache cannot be combined with --cluster: replicas could not read this node's file";
  }
  const conflict = diskCacheConflict(evictionPolicy, admission);
  const flag = admission === "none"
    ? `--maxmemory-policy ${evictionPolicy} (${policyReason})`
    : `--admission ${admission}`;
  return conflict === null ? null : `--disk-cache cannot be combined with ${flag}: ${conflict}`;
}

function tlsError(
  { tlsPort, httpsPort, isProxyTls, tlsCertFile, tlsKeyFile, tlsCaFile, tlsAuthClients }:
    ResolvedFlags,
): string | null {
  if (tlsPort === null && httpsPort === null && !isProxyTls) return null;
  const flag = tlsPort !== null
    ? "--tls-port"
    : httpsPort !== null
    ? "--https-port"
    : "--proxy-tls";
  if (tlsCertFile === null || tlsKeyFile === null) {
    return `${flag} needs --tls-cert-file and --tls-key-file`;
  }
  if (tlsAuthClients === "no") return null;
  if (tlsCaFile === null) return `--tls-auth-clients ${tlsAuthClients} needs --tls-ca-cert-file`;
  if (isProxyTls) return "--tls-auth-clients applies only to --tls-port: turn --proxy-tls off";
  return httpsPort === null
    ? null
    : "--tls-auth-clients applies only to --tls-port: turn --https-port off, or verify HTTPS clients in a reverse proxy";
}

/** A list may span several lines of a variable. */
function textFor({ isFree }: Flag<unknown>, text: string): string {
  return isFree === true ? text : text.trim().replace(/\s+/g, " ");
}

/** Parses and validates a flag's text. An error is worded to follow the setting's name. */
function readValue(flag: Flag<unknown>, text: string): { ok: unknown } | { error: string } {
  const normalized = textFor(flag, text);
  const hidden = invisibleTextError(normalized.replaceAll(flag.separator ?? "", ""));
  if (hidden !== null) return { error: hidden };
  const value = normalized === "" ? undefined : flag.parse(normalized);
  if (value === undefined) {
    const detail = flag.isSecret === true ? flag.mistake?.(normalized) : `received ${quoted(text)}`;
    const hint = /^(["']).+\1$/.test(normalized) && !flag.isSecret ? "; remove its quotes" : "";
    return { error: `must be ${flag.accepts}${detail === undefined ? "" : `: ${detail}`}${hint}` };
  }
  const refusal = flag.refusal?.(value) ?? null;
  return refusal === null ? { ok: value } : { error: refusal };
}

type Sizes = Pick<
  Config,
  | "workerCount"
  | "maxmemoryBytes"
  | "maxmemoryDefaultBytes"
  | "isMaxmemoryDefault"
  | "grantedBytes"
  | "preloadsLua"
>;

/** Returns the worker count and maxmemory, with defaults that fit the machine. */
function sizesFor(
  explicit: Pick<FlagValues, "workerCount" | "maxmemoryBytes" | "luaPreload">,
  limitBytes: number | null,
  facts: HostFacts,
  notices: string[],
): Sizes {
  const isDefault = explicit.maxmemoryBytes === 0;
  const granted = Math.min(facts.memoryBytes, limitBytes ?? Infinity);
  const workerCount = explicit.workerCount ?? defaultWorkers(facts.coreCount, granted);
  const fitting = defaultMaxmemory(granted, workerCount);
  const maxmemoryDefaultBytes = Math.min(MAXMEMORY_BYTES_MAX, Math.max(CACHE_BYTES_MIN, fitting));
  const maxmemoryBytes = isDefault ? maxmemoryDefaultBytes : explicit.maxmemoryBytes;
  const needed = processBytes(maxmemoryBytes, workerCount);
  const grant = formatMemorySize(granted), need = formatMemorySize(needed);
  const workers = counted(workerCount, "worker");
  if (needed > granted) {
    notices.push(
      `with a maxmemory of ${
        formatMemorySize(maxmemoryBytes)
      } and ${workers} the process may use ` +
        `${need}, but the machine or container has only ${grant}: it may be killed when memory runs out`,
    );
  }
  if (isDefault && limitBytes === null && facts.isLimitUnknown === true) {
    notices.push(
      `this container reports no memory limit, so maxmemory is based on the machine's ${grant}: ` +
        "if it has one, pass --memory-limit",
    );
  }
  return {
    workerCount,
    maxmemoryBytes,
    maxmemoryDefaultBytes,
    isMaxmemoryDefault: isDefault,
    grantedBytes: granted,
    preloadsLua: explicit.luaPreload === "auto"
      ? needed + workerCount * LUA_BYTES <= granted
      : explicit.luaPreload === "yes",
  };
}
