// CONFIG and its subcommands, which use Redis's parameter names.
import { latin1Bytes } from "../../bytes/latin1.ts";
import { CACHE_RULES_BYTES_MAX } from "../../config/cache_rules.ts";
import { isPassword } from "../../config/flags.ts";
import type { Parameter } from "../../config/parameter_kinds.ts";
import {
  failed,
  findParameter,
  setParameters,
  withRedisParameters,
} from "../../config/parameters.ts";
import { TABLES_MEMORY_SHARE } from "../../limits.ts";
import { MAXMEMORY_WHILE_LOADING, NO_CONFIG_FILE, SYNTAX } from "../../protocol/error_replies.ts";
import { ProcessState } from "../../config/settings.ts";
import { NODE_PRIMARY } from "../../process/shared_cluster_state.ts";
import { DEFAULT_USER } from "../../acl/users.ts";
import { type CommandRow, defineCommands, type Invocation, isWord } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import { globMatches, PATTERN_BYTES_MAX } from "../../bytes/glob.ts";
import { replyAfterUsersChange, settingUser, userChangeRefusal } from "./user_changes.ts";
import { askWorkers } from "../context/worker_answers.ts";

const PASSWORD_PARAMETER = "requirepass";

const NOT_PERSISTED_WARNING =
  "the password was changed by CONFIG SET, which lasts until the next restart: put it in " +
  "--requirepass-file or MAYFLY_REQUIREPASS, or run ACL SAVE or CONFIG REWRITE";

const PASSWORD_IN_TRANSACTION =
  "ERR no user was changed: in a cluster, set requirepass outside MULTI, or use ACL SETUSER default";

const SECRET_PARAMETERS = [
  "REQUIREPASS",
  "MASTERAUTH",
  "MASTERUSER",
  "PRIMARYAUTH",
  "TLS-KEY-FILE-PASS",
  "TLS-CLIENT-KEY-FILE-PASS",
];
/** The most arguments of CONFIG GET and CONFIG SET: several times the number of parameters. */
const ARGUMENTS_MAX = 4096;
const TOO_MANY_ARGUMENTS = `ERR CONFIG takes at most ${ARGUMENTS_MAX} arguments`;
/**
 * The longest parameter name or value, except for cache rules. The longest valid value is a
 * password of 512 characters.
 */
const ARGUMENT_BYTES_MAX = 4096;

/**
 * CONFIG GET pattern [pattern ...]. A name without wildcards is echoed in the client's spelling.
 */
function get(c: CommandContext): void {
  if (c.argCount - 2 > ARGUMENTS_MAX) return c.reply.error(TOO_MANY_ARGUMENTS);
  const patterns: Uint8Array[] = [], named: Parameter[] = [], spellings: string[] = [];
  const all = withRedisParameters(c.services.parameters, c.services.settings);
  for (let i = 2; i < c.argCount; i++) {
    if (c.argLength(i) > PATTERN_BYTES_MAX) continue;
    const text = c.argText(i), parameter = findParameter(all, text.toLowerCase());
    if (parameter !== undefined) {
      if (!named.includes(parameter)) named.push(parameter);
      spellings[named.indexOf(parameter)] = text;
    } else if (/[*?[]/.test(text)) patterns.push(c.argBytes(i));
  }
  // Several parameters are listed in the order of the table.
  const matching = patterns.length === 0 && named.length < 2
    ? named
    : all.filter((each) =>
      named.includes(each) || patterns.length > 0 && matchesAny(patterns, latin1Bytes(each.name))
    );
  c.reply.map(matching.length);
  for (const parameter of matching) {
    const at = named.indexOf(parameter);
    c.reply.bulkText(at < 0 ? parameter.name : spellings[at]);
    c.reply.bulkText(parameter.get());
  }
}

function matchesAny(patterns: readonly Uint8Array[], name: Uint8Array): boolean {
  return patterns.some((pattern) => globMatches(pattern, name, true));
}

/** CONFIG SET parameter value [parameter value ...]. Sets all or none. */
function set(c: CommandContext): void {
  if ((c.argCount & 1) !== 0) return c.reply.error(SYNTAX);
  const sizeProblem = sizeError(c);
  if (sizeProblem !== null) return c.reply.error(sizeProblem);
  const pairs: [string, string][] = [];
  let setsPassword = false, setsMaxmemory = false, setsEvents = false;
  for (let i = 2; i < c.argCount; i += 2) {
    const spelling = c.argText(i), name = spelling.toLowerCase();
    pairs.push([spelling, c.argText(i + 1)]);
    setsPassword ||= name === PASSWORD_PARAMETER;
    setsMaxmemory ||= name === "maxmemory";
    setsEvents ||= name === "notify-keyspace-events";
  }
  const refusal = setsPassword ? userChangeRefusal(c) : null;
  if (refusal !== null) return c.reply.error(refusal);
  if (setsPassword && c.isInTransaction && c.services.cluster !== null) {
    return c.reply.error(PASSWORD_IN_TRANSACTION);
  }
  // The password is set last, because it could not be restored if a later pair were rejected.
  if (setsPassword) pairs.sort((a, b) => Number(isPasswordPair(a)) - Number(isPasswordPair(b)));
  const { parameters, settings, cluster } = c.services;
  // Reject a change of maxmemory during loading. The store has no limit then, because the data may
  // exceed maxmemory until loading ends.
  if (setsMaxmemory && settings.state === ProcessState.STARTING) {
    return c.reply.error(MAXMEMORY_WHILE_LOADING);
  }
  const all = withRedisParameters(parameters, settings);
  // The first parameter with a name is the one that is set.
  const known = setsPassword ? [passwordParameter(c), ...all] : all;
  const reason = setParameters(known, pairs);
  if (reason !== null) return c.reply.error(`ERR ${reason}`);
  // The store gets its copy of the limit only now, because evictions could not be rolled back. A
  // replica must hold all of its primary's data, so it applies the limit when it is promoted.
  if (setsMaxmemory && (cluster === null || cluster.role === NODE_PRIMARY)) {
    const { account } = c.store;
    if (settings.maxmemoryBytes < account.limitBytes) {
      account.isAsLoaded = false;
      // Otherwise keys would be evicted for tables that cannot stay.
      const residentBytesMax = TABLES_MEMORY_SHARE * settings.maxmemoryBytes;
      account.releaseResidentUntil(() => account.residentBytes <= residentBytesMax);
    }
    account.limitBytes = settings.maxmemoryBytes;
  }
  if (setsEvents) c.services.messages.countInterest();
  c.runners.announceSettings();
  if (!setsPassword) return c.reply.ok();
  if (!c.isInTransaction) {
    const [, password] = pairs.at(-1)!;
    return replyAfterUsersChange(c, settingUser(DEFAULT_USER, passwordRules(password)));
  }
  // EXEC cannot wait, so other workers apply the new password a few milliseconds later.
  void c.services.bus.ask("users-changed", c.session.id).catch(() => {});
  c.reply.ok();
}

function passwordRules(password: string): string[] {
  return password === "" ? ["nopass"] : ["resetpass", `>${password}`];
}

function isPasswordPair([name]: [string, string]): boolean {
  return name.toLowerCase() === PASSWORD_PARAMETER;
}

/**
 * Returns the parameter `requirepass`. Setting it changes the default user's password as ACL
 * SETUSER does, and an empty value removes the password, as in Redis. CONFIG GET reports it as
 * empty.
 */
function passwordParameter({ services }: CommandContext): Parameter {
  return {
    name: PASSWORD_PARAMETER,
    isFree: true,
    get: () => "",
    set: (text) => {
      if (text !== "" && (!isPassword(text) || text.includes("\ufffd"))) {
        return "the password must be 1 to 512 characters of UTF-8 on one line";
      }
      const problem = services.users.set(DEFAULT_USER, passwordRules(text));
      if (problem === null && services.cluster === null) {
        services.log("warning", NOT_PERSISTED_WARNING);
      }
      return problem;
    },
  };
}

/**
 * Checks the number and sizes of CONFIG SET's arguments before any is decoded. Returns the error,
 * or null.
 */
function sizeError(c: CommandContext): string | null {
  if (c.argCount - 2 > ARGUMENTS_MAX) return TOO_MANY_ARGUMENTS;
  let rulesBytesMax = CACHE_RULES_BYTES_MAX;
  for (let i = 2; i < c.argCount; i += 2) {
    if (c.argLength(i) > ARGUMENT_BYTES_MAX) {
      return `ERR CONFIG SET failed - a parameter's name is longer than ${ARGUMENT_BYTES_MAX} bytes`;
    }
    const isRules = c.argIs(i, "CACHE-RULE");
    const bytesMax = isRules ? rulesBytesMax : ARGUMENT_BYTES_MAX;
    if (c.argLength(i + 1) > bytesMax) {
      return `ERR ${failed(c.argText(i), `the value is longer than ${bytesMax} bytes`)}`;
    }
    // Only the first `cache-rule` may be large, because a second one is rejected anyway.
    if (isRules) rulesBytesMax = ARGUMENT_BYTES_MAX;
  }
  return null;
}

/** CONFIG RESETSTAT */
function resetStatistics(c: CommandContext): void {
  c.services.metrics.resetStoreCounters(c.store.totals());
  c.store.disk.resetCounters();
  c.services.ring?.noteReset();
  askWorkers(c, "reset-statistics", null, (reply) => reply.ok());
}

/** CONFIG REWRITE. Writes the settings that can change at run time to the file of `--config`. */
function rewrite(c: CommandContext): void {
  const { config, parameters, bus } = c.services;
  if (config.configPath === null) return c.reply.error(NO_CONFIG_FILE);
  const values = new Map<string, string>();
  for (const { flag, get, flagText = get } of parameters) {
    if (flag !== undefined) values.set(flag, flagText());
  }
  c.park(
    bus.ask("rewrite-config", values).then(
      () => (reply) => reply.ok(),
      (error: Error) => (reply) => reply.error(`ERR ${error.message}`),
    ),
  );
}

/** Returns the positions of CONFIG SET's arguments that follow the name of a secret parameter. */
function secretValues({ batch, first, argCount }: Invocation): number[] {
  const positions: number[] = [];
  for (let position = 2; position < argCount; position++) {
    if (SECRET_PARAMETERS.some((name) => isWord(batch, first + position, name))) {
      positions.push(position + 1);
    }
  }
  return positions;
}

const CONFIG_SUBCOMMANDS: readonly CommandRow[] = [
  {
    name: "config|resetstat",
    flags: ["admin", "noscript", "loading", "stale", "slow", "asks_workers"],
    complexity: "O(1)",
    tips: "request_policy:all_nodes response_policy:all_succeeded",
    summary: "Reset the statistics of INFO",
    run: resetStatistics,
  },
  {
    name: "config|rewrite",
    flags: ["admin", "noscript", "loading", "stale", "slow", "asks_workers"],
    since: "2.8.0",
    complexity: "O(1)",
    tips: "request_policy:all_nodes response_policy:all_succeeded",
    summary: "Write the current settings to the config file",
    run: rewrite,
  },
  {
    name: "config|get",
    syntax: "parameter(parameter)...",
    flags: ["admin", "noscript", "loading", "stale", "slow"],
    complexity: "O(N)",
    summary: "Return the parameters that match patterns",
    run: get,
  },
  {
    name: "config|set",
    syntax: "parameter_value(parameter value)...",
    secrets: secretValues,
    flags: ["admin", "noscript", "loading", "stale", "slow"],
    complexity: "O(N)",
    tips: "request_policy:all_nodes response_policy:all_succeeded",
    summary: "Change parameters at run time",
    run: set,
  },
];

export const CONFIG_COMMANDS = defineCommands("server", [
  {
    name: "config",
    since: "2.0.0",
    summary: "Configuration commands",
    subcommands: CONFIG_SUBCOMMANDS,
  },
]);
