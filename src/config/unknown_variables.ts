// Reports of `MAYFLY_` variables that nothing reads, each with the name that was likely meant.
import type { Config } from "./config.ts";
import { environmentName, environmentSpellings, FLAG_NAMES } from "./flags.ts";
import { likelyFlag } from "./likely_flag.ts";
import { meaningOf } from "./redis_file.ts";
import { isServiceLink } from "./service_links.ts";
import { flagOfRedisName } from "./setting_names.ts";

const PREFIX = "MAYFLY_";
/** The variables that have no flag, but are no mistake. */
const OTHER_VARIABLES: readonly RegExp[] = [
  // Kubernetes, for each service whose name starts with `mayfly`
  /_(?:SERVICE_HOST|SERVICE_PORT(?:_\w+)?|PORT_\d+_(?:TCP|UDP|SCTP)(?:_PROTO|_PORT|_ADDR)?)$/,
  // The launchers, the runtime's fallbacks and `mayfly import`
  /^MAYFLY_(?:BUNDLE|RUNTIME|UNPACK_DIR|UNPACK_TRUST_PARENTS|PUBLIC_RUNTIME)$/,
  /^MAYFLY_SOURCE_(?:PASSWORD|PASSWORD_FILE|TLS_CA_CERT_FILE)$/,
  // Tests and benchmarks
  /^MAYFLY_(?:TEST|SIM|FUZZ|BENCH)_|_(?:RUNS|ROUNDS|SEEDS|CRASHES)$/,
  /^MAYFLY_(?:MODEL_SERVERS|PROXY_BATCHES|SWITCH_OVERS|TRAFFIC_SCALE|URL)$/,
];
/** A name that suggests a password, even if it resembles no flag. */
const SECRET_NAME = /PASS(?:WORD|WD|PHRASE)|(?:_|REQUIRE)(?:PASS|PWD|AUTH|SECRET|TOKEN)(?:_|$)/i;
/** A name that suggests the config file, which may hold the password. */
const CONFIG_NAME = /^MAYFLY_CONF(?:IG)?_?(?:FILE|PATH)?$/i;
/** A shorter name, such as MAYFLY_AUTHOR, may resemble a password's by chance. */
const MISSPELLING_LENGTH_MIN = 7;

type Logins = Pick<
  Config,
  | "configPath"
  | "requirepass"
  | "requirepassFile"
  | "userFile"
  | "proxyPort"
  | "proxyPassword"
  | "proxyPasswordFile"
>;

/** Returns a warning for each unknown variable. None shows a value, which may be a password. */
export function unknownVariableWarnings(environment: Readonly<Record<string, string>>): string[] {
  return unknownNames(environment).map((name) => reportOf(name, "is ignored"));
}

/**
 * Returns an error if an unknown variable seems to hold a password, an ACL file or a config file that
 * the server lacks, or else null. Beside the real setting, such a variable may be meant for clients.
 */
export function misnamedPasswordError(
  environment: Readonly<Record<string, string>>,
  config: Logins,
): string | null {
  const misnamed = unknownNames(environment).find((name) => {
    const flag = name.length >= PREFIX.length + MISSPELLING_LENGTH_MIN
      ? likelyFlag(name) ?? ""
      : "";
    if (CONFIG_NAME.test(name)) return config.configPath === null;
    if (flag === "aclfile" || name === "MAYFLY_ACL") return config.userFile === null;
    if (!SECRET_NAME.test(name) && !/^(?:requirepass|proxy-password)/.test(flag)) return false;
    return /PROXY/i.test(name) || flag.startsWith("proxy")
      ? config.proxyPort !== null && !config.proxyPassword && config.proxyPasswordFile === null
      : config.requirepass === "" && config.requirepassFile === null;
  });
  return misnamed === undefined
    ? null
    : reportOf(misnamed, "would protect nothing, so rename or remove it");
}

function unknownNames(environment: Readonly<Record<string, string>>): string[] {
  const known = new Set(FLAG_NAMES.flatMap(environmentSpellings));
  const isUnknown = (name: string): boolean =>
    name.startsWith(PREFIX) && !known.has(name) && !isServiceLink(name, environment[name]) &&
    !OTHER_VARIABLES.some((pattern) => pattern.test(name));
  return Object.keys(environment).filter(isUnknown).sort();
}

function reportOf(name: string, outcome: string): string {
  // After a mistyped `=`, the name includes the value.
  const [word] = name.split(/[^\w-]/, 1);
  const hint = hintFor(word.slice(PREFIX.length));
  return `${word}${word === name ? "" : "..."} is not a setting, and ${outcome}: ${hint}`;
}

function hintFor(typed: string): string {
  const directive = typed.toLowerCase().replaceAll("_", "-");
  const meaning = flagOfRedisName(typed) === null ? meaningOf(directive) : null;
  if (meaning !== null) {
    return "refusal" in meaning
      ? meaning.refusal
      : `set ${directive} in the config file (--config)`;
  }
  if (CONFIG_NAME.test(PREFIX + typed)) return `did you mean ${environmentName("config")}?`;
  const ofPassword = /PROXY/i.test(typed) ? "proxy-password" : "requirepass";
  const flag = likelyFlag(typed) ?? (SECRET_NAME.test(`_${typed}`) ? ofPassword : null);
  return flag === null ? "see mayfly --help" : `did you mean ${environmentName(flag)}?`;
}
