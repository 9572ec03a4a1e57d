// Reads the configuration and the ACL users at startup, and implements CONFIG REWRITE.
import { readPasswordFile } from "./password_file.ts";
import { readConfigText, writeConfigText } from "./config_store.ts";
import { readUserFile } from "./user_file.ts";
import { SharedUsers } from "../acl/shared_users.ts";
import {
  digestOf,
  recordIn,
  withDefaultPassword,
  withNewerPassword,
  withRecord,
} from "../acl/configured_password.ts";
import { configuredRules } from "../acl/initial_rules.ts";
import { terminalColumns } from "./terminal.ts";
import { type LineTexts, readCommandLine } from "../config/command_line.ts";
import { type Config, parseConfig } from "../config/config.ts";
import { rewriteConfigFile, rewriteParameters, rewriteUsers } from "../config/config_rewrite.ts";
import type { FlagName } from "../config/flags.ts";
import { headerRefusal } from "../config/proxy_settings.ts";
import { listEnvironment, readEnvironment, readHostFacts, writeStdout } from "../process/host.ts";
import { misnamedPasswordError } from "../config/unknown_variables.ts";
import { Ring } from "../wal/ring.ts";
import { Logger } from "../process/logger.ts";
import { Settings } from "../config/settings.ts";
import { EXIT_ENVIRONMENT } from "../process/supervisor.ts";
import { EXIT_USAGE, refuse, setFatalLogFormat } from "./process_exit.ts";

/** The flags of this process. */
let texts: LineTexts = new Map();
/** The config file as it was at the start. */
let fileText = "";

/** Returns the configuration, including the passwords from their files. Exits on an error. */
export function readConfig(): Config {
  texts = readFlags();
  const environment = readEnvironment();
  setFatalLogFormat(texts.get("log-format") ?? environment.MAYFLY_LOG_FORMAT);
  const parsed = parseConfig(texts, environment, readHostFacts(), (path) => {
    const read = readConfigText(path);
    if ("ok" in read) fileText = read.ok;
    return read;
  });
  if ("error" in parsed) {
    refuse(parsed.error, parsed.isHostError === true ? EXIT_ENVIRONMENT : EXIT_USAGE);
  }
  setFatalLogFormat(parsed.ok.logFormat);
  const misnamed = misnamedPasswordError(listEnvironment(), parsed.ok);
  if (misnamed !== null) refuse(misnamed, EXIT_USAGE);
  const { requirepass, requirepassFile, proxyPassword, proxyPasswordFile } = parsed.ok;
  return {
    ...parsed.ok,
    requirepass: requirepassFile === null ? requirepass : passwordIn(requirepassFile),
    proxyPassword: proxyPasswordFile === null
      ? proxyPassword
      : passwordIn(proxyPasswordFile, "--proxy-password-file", headerRefusal),
  };
}

function passwordIn(...file: Parameters<typeof readPasswordFile>): string {
  const password = readPasswordFile(...file);
  if ("error" in password) refuse(password.error, EXIT_ENVIRONMENT);
  return password.ok;
}

/** Parses the command line. Exits after help or an error. */
function readFlags(): LineTexts {
  const line = readCommandLine(Deno.args, terminalColumns());
  if ("texts" in line) return line.texts;
  if ("error" in line) refuse(line.error, EXIT_USAGE);
  writeStdout(line.print);
  Deno.exit(0);
}

/**
 * Applies the config file's directives that exist only as CONFIG SET parameters. Exits on an error.
 */
export async function applyConfigFile(
  config: Config,
  settings: Settings,
  log: Ring | null,
  logger: Logger,
): Promise<void> {
  const { applyFileParameters } = await import(
    "../config/file_parameters.ts"
  );
  const applied = applyFileParameters(config, settings, log),
    path = JSON.stringify(config.configPath);
  if ("error" in applied) refuse(`${path}, ${applied.error}`, EXIT_USAGE);
  if (applied.idle.length > 0) {
    logger.info(`ignored directives in ${path}: ${applied.idle.join(", ")}`);
  }
}

/**
 * Returns the rules of the ACL file or of the config file's `user` lines, or null. Exits if the
 * file cannot be read.
 */
export function readUsers(
  { userFile: path, fileUsers, requirepass, isPasswordOverriding }: Config,
): string | null {
  if (fileUsers.length > 0) {
    const rules = configuredRules(fileUsers);
    const record = recordIn(fileText);
    return isPasswordOverriding && record === null
      ? withDefaultPassword(rules, requirepass)
      : withNewerPassword(rules, record, requirepass);
  }
  if (path === null) return null;
  const read = readUserFile(path, requirepass);
  if ("error" in read) refuse(read.error, EXIT_ENVIRONMENT);
  return read.ok;
}

/** Implements CONFIG REWRITE. Throws on failure. */
export function rewriteConfig(
  config: Config,
  values: ReadonlyMap<FlagName, string>,
  settings: Settings,
  log: Ring | null,
  users: SharedUsers,
  logger: Logger,
): void {
  if (config.configPath === null) {
    throw new Error("The server is running without a config file");
  }
  const read = readConfigText(config.configPath);
  if ("error" in read) throw new Error(`Rewriting config file: ${read.error}`);
  const withFlags = rewriteConfigFile(read.ok, values, String(config.maxmemoryDefaultBytes));
  const withParameters = rewriteParameters(withFlags, config, settings, log);
  const passwordHash = config.requirepass === "" ? null : digestOf(config.requirepass);
  // The file may still have a password that the configured one has replaced.
  const isOutdated = config.fileUsers.length > 0 &&
    readUsers(config) !== configuredRules(config.fileUsers);
  const hasUsers = config.userFile === null && (users.isChanged || isOutdated);
  const lines = users.read().text.split("\n").filter((line) => line !== "");
  const text = hasUsers
    ? withRecord(
      rewriteUsers(withParameters, lines, passwordHash),
      config.requirepass,
    )
    : withParameters;
  const restarted = parseConfig(texts, readEnvironment(), readHostFacts(), () => ({ ok: text }));
  if ("error" in restarted) {
    throw new Error(`Rewriting config file: the next start would fail: ${restarted.error}`);
  }
  writeConfigText(config.configPath, text);
  logger.info("the config file was rewritten");
}
