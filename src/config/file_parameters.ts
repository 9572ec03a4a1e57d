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
import type { Settings } from "./settings.ts";
import { normalizeWord } from "./typed_text.ts";

/** Settings that stop startup unless their value matches `harmless`, with the reason. */
const UNSUPPORTED: ReadonlyMap<string, { readonly harmless: RegExp; readonly reason: string }> =
  new Map(
    [
      ["cluster-enabled", {
        harmless: /^no$/i,
        reason: "Redis Cluster's config does not apply; start cluster nodes with --cluster",
      }],
      ["loadmodule", {
        harmless: /(?:^|\/)(?:redisbloom|redisearch|redistimeseries|rejson)\.so\b/,
        reason: "modules cannot be loaded; remove the line (search and JSON are built in)",
      }],
      ["tls-auth-clients-user", {
        harmless: /^off$/i,
        reason:
          "authenticating users by certificate is not supported; remove the line and use passwords",
      }],
      ["unixsocketgroup", {
        harmless: /^$/,
        reason: "not supported; remove the line and set the group of the socket's directory",
      }],
    ],
  );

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
    const value = normalizeWord(text);
    if (isIgnoredLine(name, value)) continue;
    const parameter = parameters.find((each) => each.name === name);
    const outcome = parameter === undefined ? false : apply(parameter, value);
    const unsupported = UNSUPPORTED.get(name);
    const problem = outcome !== false
      ? outcome
      : unsupported?.harmless.test(value) === false
      ? unsupported.reason
      : null;
    if (problem !== null) return { error: `line ${line}: ${name}: ${problem}` };
    if (outcome === false) idle.add(name);
  }
  return { idle: [...idle] };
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
