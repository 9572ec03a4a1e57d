// The parameters of CONFIG GET and CONFIG SET, with Redis's names and error texts.

import { COMPACT_BYTES_MIN, COMPACT_PERCENT, DATABASE_COUNT } from "../limits.ts";
import { clientBufferLimits } from "./client_buffer_limits.ts";
import type { Config } from "./config.ts";
import { diskCacheConflict } from "./eviction_policies.ts";
import { EVENT_CLASSES } from "./event_classes.ts";
import { flagParameters } from "./flag_parameters.ts";
import { FLAGS, MAXMEMORY_BYTES_MAX } from "./flags.ts";
import { LIVE_SETTINGS } from "./live_settings.ts";
import { liveChoice, liveMemory, liveNumber, type LiveValue, LONG_MAX } from "./value_kinds.ts";
import { CACHE_BYTES_MIN } from "./memory_budget.ts";
import { changeable, fixed, only, type Parameter } from "./parameter_kinds.ts";
import { ignoredHeaders } from "./proxy_settings.ts";
import { redisParameters } from "./redis_parameters.ts";
import type { Settings } from "./settings.ts";

export const PERSISTENCE_OFF = "the server was started with --persistence off";

/** The WAL settings that can change at run time. */
export interface LogSettings {
  fsync: number;
  intervalMs: number;
  compactBytesMin: number;
  compactPercent: number;
}

const FSYNC_NAMES = ["always", "interval", "never"];
/**
 * The values of `appendfsync`, in the order of FSYNC_NAMES. mayfly's own names are accepted too.
 */
const FSYNC = liveChoice(["always", "everysec", "no"], { interval: "everysec", never: "no" });
const FSYNC_NEVER = 2;

/**
 * Returns mayfly's parameters, in no particular order. A maxmemory above `maxmemoryBytesCeiling`,
 * which is what the memory reserved at startup can hold, is rejected. `log` is null without
 * persistence. `clientsAllowed` clamps a client count to the limit of open files.
 */
export function listParameters(
  settings: Settings,
  config: Config,
  maxmemoryBytesCeiling: number,
  log: LogSettings | null,
  clientsAllowed: (count: number) => number = (count) => count,
): readonly Parameter[] {
  const live = LIVE_SETTINGS.flatMap(({ cell, names, flag, live }) =>
    names.map((name): Parameter => ({
      ...changeable(name, live, () => settings[cell], (value) => void (settings[cell] = value)),
      aliases: names,
      ...flag === undefined ? {} : { flag },
    }))
  );
  const own: Readonly<Record<string, Partial<Parameter>>> = {
    "maxmemory": maxmemory(settings, config, maxmemoryBytesCeiling),
    "maxclients": maxclients(settings, clientsAllowed),
    "notify-keyspace-events": {
      flagText: () => EVENT_CLASSES.write(settings.eventClasses) || "none",
    },
    // The store is sized for the limit at startup, so the limit cannot be raised above that.
    "proto-max-bulk-len": changeable(
      "proto-max-bulk-len",
      liveMemory(1, config.valueBytesMax),
      () => settings.valueBytesMax,
      (bytes) => void (settings.valueBytesMax = bytes),
    ),
  };
  const listed: Parameter[] = [
    ...live.map((parameter) => ({ ...parameter, ...own[parameter.name] })).map((parameter) =>
      config.diskCacheBytes === 0 ? parameter : fitDiskCache(parameter)
    ),
    {
      name: "cache-rule",
      flag: "cache-rule",
      isFree: true,
      get: () => settings.cacheRules.text,
      flagText: () => settings.cacheRules.all.map(({ text }) => text).join("\n"),
      set: (text) => settings.setCacheRules(text),
    },
    {
      name: "proxy-ignore-header",
      flag: "proxy-ignore-header",
      get: () => settings.proxyIgnoredHeaders,
      flagText: () => settings.proxyIgnoredHeaders.replaceAll(" ", "\n"),
      set: (text) => {
        const names = text === "" ? [] : ignoredHeaders.parse(text);
        if (names === undefined) return `each word must be ${ignoredHeaders.accepts}`;
        settings.proxyIgnoredHeaders = names.join(" ");
        return null;
      },
    },
    // Latency tracking is always on, because it has no measurable cost.
    only("latency-tracking", "yes", "argument(s) must be one of the following: yes"),
    only(
      "latency-tracking-info-percentiles",
      "50 99 99.9",
      "this build reports only the percentiles 50 99 99.9",
    ),
    fixed("bind", config.hosts.join(" ")),
    fixed("databases", DATABASE_COUNT),
    // Snapshots are triggered by the WAL's size, not by a schedule.
    only(
      "save",
      "",
      "snapshots are triggered by WAL size and snapshot-age: use BGSAVE to take one now",
    ),
    log === null
      ? only("appendonly", "no", PERSISTENCE_OFF)
      : only("appendonly", "yes", "persistence can only be set at startup: use --persistence off"),
    ...logParameters(config, log),
    fixed("dir", config.absoluteDataDir ?? config.dataDir),
    fixed("dbfilename", "snapshot"),
    fixed("appendfilename", "wal"),
    fixed("io-threads", config.workerCount),
    fixed("unixsocket", config.unixSocket ?? ""),
    fixed("unixsocketperm", config.unixSocketMode?.toString(8) ?? "0"),
  ];
  return [...listed, ...flagParameters(config, listed)];
}

/**
 * Makes the parameter reject the policies and admission filters that the disk cache cannot work
 * with.
 */
function fitDiskCache(parameter: Parameter): Parameter {
  const { flag, set } = parameter;
  if (flag !== "maxmemory-policy" && flag !== "admission") return parameter;
  return {
    ...parameter,
    set: (text) => {
      const word = text.toLowerCase();
      const conflict = flag === "admission"
        ? diskCacheConflict("allkeys-lru", word)
        : diskCacheConflict(word, "none");
      return conflict === null ? set!(text) : `the disk cache is on: ${conflict}`;
    },
  };
}

function maxmemory(settings: Settings, config: Config, ceilingBytes: number): Parameter {
  // Even a server started with a tiny maxmemory has reserved CACHE_BYTES_MIN.
  const bytesMax = Math.min(MAXMEMORY_BYTES_MAX, Math.max(ceilingBytes, CACHE_BYTES_MIN));
  const set = (requestedBytes: number): string | undefined => {
    // By convention, tests of Redis's clients set 1 to make all writes fail.
    const tooSmall = requestedBytes === 1 ? null : FLAGS.maxmemory.refusal(requestedBytes);
    if (tooSmall !== null) return `argument ${tooSmall}`;
    if (requestedBytes > bytesMax) {
      return `the server has reserved memory for at most ${bytesMax} bytes: restart it with a ` +
        "higher --maxmemory";
    }
    // In Redis 0 means no limit. Here it means the default, as on the command line.
    const bytes = Math.min(
      requestedBytes === 0 ? config.maxmemoryDefaultBytes : requestedBytes,
      bytesMax,
    );
    settings.maxmemoryBytes = bytes;
    settings.maxmemoryRequestedBytes = requestedBytes;
  };
  return {
    ...changeable(
      "maxmemory",
      liveMemory(0, LONG_MAX),
      () => settings.maxmemoryRequestedBytes,
      set,
    ),
    flagText: () => String(settings.maxmemoryBytes),
  };
}

function maxclients(settings: Settings, clientsAllowed: (count: number) => number): Parameter {
  return changeable(
    "maxclients",
    FLAGS["max-clients"].live!,
    () => settings.clientsMax,
    (count) => {
      const allowed = clientsAllowed(count);
      if (allowed < count) {
        return "The operating system is not able to handle the specified number of clients, " +
          `try with ${allowed}`;
      }
      settings.clientsMax = count;
    },
  );
}

/** The parameters that are stored in the WAL's shared state. */
function logParameters(config: Config, log: LogSettings | null): Parameter[] {
  const shown: LogSettings = log ?? {
    fsync: FSYNC_NEVER,
    intervalMs: config.fsyncIntervalMs,
    compactBytesMin: COMPACT_BYTES_MIN,
    compactPercent: COMPACT_PERCENT,
  };
  const row = (name: string, live: LiveValue, field: keyof LogSettings) =>
    changeable(name, live, () => shown[field], (value) => {
      if (log === null) return PERSISTENCE_OFF;
      log[field] = value;
    });
  return [
    {
      ...row("appendfsync", FSYNC, "fsync"),
      flag: "fsync",
      flagText: () => log === null ? config.fsync : FSYNC_NAMES[log.fsync],
    },
    {
      ...row("fsync-interval-ms", FLAGS["fsync-interval-ms"].live!, "intervalMs"),
      flag: "fsync-interval-ms",
    },
    row("auto-aof-rewrite-percentage", liveNumber(0, 1_000_000), "compactPercent"),
    row("auto-aof-rewrite-min-size", liveMemory(0, 2 ** 50), "compactBytesMin"),
  ];
}

/**
 * Returns whether a config file line must not be applied as a parameter. `appendonly` and `save`
 * only decide `--persistence`. The output buffer limit `normal 0 0 0` is in Redis's stock config
 * file, so it is not a deliberate choice of unlimited output. Valkey may name a codec for its files.
 */
export function isIgnoredLine(name: string, value: string): boolean {
  return name === "appendonly" || name === "save" ||
    name === "rdbcompression" && /^(?:lzf|lz4|zstd)$/i.test(value) ||
    name === "client-output-buffer-limit" && value === "normal 0 0 0";
}

/** Adds the parameters that exist only for compatibility with Redis. */
export function withRedisParameters(
  parameters: readonly Parameter[],
  settings: Settings,
): readonly Parameter[] {
  let all = combined.get(parameters);
  if (all?.settings !== settings) {
    const list = [...parameters, clientBufferLimits(settings), ...redisParameters(settings)];
    combined.set(parameters, all = { settings, list });
  }
  return all.list;
}

/**
 * The cached results of `withRedisParameters()`. Building a list takes longer than all the rest of
 * INFO or CONFIG GET.
 */
const combined = new WeakMap<readonly Parameter[], { settings: Settings; list: Parameter[] }>();

const indexes = new WeakMap<readonly Parameter[], ReadonlyMap<string, Parameter>>();

/** Returns the first parameter with this lower-case name. */
export function findParameter(
  parameters: readonly Parameter[],
  name: string,
): Parameter | undefined {
  const build = () => new Map(parameters.toReversed().map((each) => [each.name, each]));
  return indexes.getOrInsertComputed(parameters, build).get(name);
}

/**
 * Applies all pairs or none, for CONFIG SET. Names are case-insensitive. Returns null, or Redis's
 * error text without its leading `ERR`.
 */
export function setParameters(
  parameters: readonly Parameter[],
  pairs: readonly (readonly [name: string, value: string])[],
): string | null {
  const chosen: Parameter[] = [], earlier: string[] = [];
  for (let i = 0; i < pairs.length; i++) {
    const name = pairs[i]![0];
    const parameter = findParameter(parameters, name) ??
      findParameter(parameters, name.toLowerCase());
    if (parameter === undefined) {
      return `Unknown option or number of arguments for CONFIG SET - '${name}'`;
    }
    if (parameter.set === undefined) return failed(name, "can't set immutable config");
    if (i > 0 && chosen.includes(parameter)) return failed(name, "duplicate parameter");
    chosen.push(parameter);
  }
  // The last parameter never has to be restored.
  for (let i = 0; i < chosen.length - 1; i++) earlier.push(chosen[i]!.get());
  for (let i = 0; i < chosen.length; i++) {
    const text = pairs[i]![1],
      reason = chosen[i]!.set!(chosen[i]!.isFree ? text : text.trim());
    if (reason === null) continue;
    for (let done = i - 1; done >= 0; done--) chosen[done]!.set!(earlier[done]!);
    return failed(pairs[i]![0], reason);
  }
  return null;
}

/** Redis's error text for a rejected value, without `ERR`. */
export function failed(name: string, reason: string): string {
  return `CONFIG SET failed (possibly related to argument '${name}') - ${reason}`;
}
