// Warnings about `MAYFLY_` variables that nothing reads, each with the name that was likely meant.
import { isNear } from "./edit_distance.ts";
import { spellingKey } from "./flag_spelling.ts";
import { environmentName, environmentSpellings, FLAG_NAMES, type FlagName } from "./flags.ts";
import { isServiceLink } from "./service_links.ts";
import { flagOfRedisName } from "./setting_names.ts";

const PREFIX = "MAYFLY_";
/** The variables that have no flag, but are no mistake. */
const OTHER_VARIABLES: readonly RegExp[] = [
  // Kubernetes, for each service whose name starts with `mayfly`
  /_(?:SERVICE_HOST|SERVICE_PORT(?:_\w+)?|PORT_\d+_(?:TCP|UDP|SCTP)(?:_PROTO|_PORT|_ADDR)?)$/,
  // The launchers, the runtime's fallbacks and `mayfly import`
  /^MAYFLY_(?:BUNDLE|UNPACK_DIR|UNPACK_TRUST_PARENTS|PUBLIC_RUNTIME)$/,
  /^MAYFLY_SOURCE_(?:PASSWORD|PASSWORD_FILE|TLS_CA_CERT_FILE)$/,
  // Tests and benchmarks
  /^MAYFLY_(?:TEST|SIM|FUZZ|BENCH)_|_(?:RUNS|ROUNDS|SEEDS|CRASHES)$/,
  /^MAYFLY_(?:MODEL_SERVERS|PROXY_BATCHES|SWITCH_OVERS|TRAFFIC_SCALE|URL)$/,
];
/** Common names that do not resemble their flag. */
const SYNONYMS: readonly (readonly [string, FlagName])[] = [
  ["password", "requirepass"],
  ["pass", "requirepass"],
  ["auth", "requirepass"],
  ["passwordfile", "requirepass-file"],
  ["proxypass", "proxy-password"],
  ["configfile", "config"],
  ["memory", "maxmemory"],
  ["threads", "workers"],
  ["upstream", "proxy"],
  ["proxyurl", "proxy"],
];
const EDITS_MAX = 2;

/** Returns a warning for each unknown variable. None shows a value, which may be a password. */
export function unknownVariableWarnings(environment: Readonly<Record<string, string>>): string[] {
  const known = new Set(FLAG_NAMES.flatMap(environmentSpellings));
  const isUnknown = (name: string): boolean =>
    name.startsWith(PREFIX) && !known.has(name) && !isServiceLink(name, environment[name]) &&
    !OTHER_VARIABLES.some((pattern) => pattern.test(name));
  return Object.keys(environment).filter(isUnknown).sort().map((name) => {
    // After a mistyped `=`, the name includes the value.
    const [word] = name.split(/[^\w-]/, 1);
    const flag = likelyFlag(spellingKey(word.slice(PREFIX.length)));
    const hint = flag === null ? "see mayfly --help" : `did you mean ${environmentName(flag)}?`;
    return `${word}${word === name ? "" : "..."} is not a setting, and is ignored: ${hint}`;
  });
}

function likelyFlag(key: string): FlagName | null {
  const renamed = flagOfRedisName(key);
  if (renamed !== null) return renamed;
  const names = [...FLAG_NAMES.map((flag) => [spellingKey(flag), flag] as const), ...SYNONYMS];
  for (let edits = 0; edits <= Math.min(EDITS_MAX, key.length / 3); edits++) {
    const near = names.find(([name]) => isNear(name, key, edits));
    if (near !== undefined) return near[1];
  }
  // The first word may be missing, as in MAYFLY_MODEL_VERSION.
  return FLAG_NAMES.find((flag) => spellingKey(flag.replace(/^\w+-/, "")) === key) ?? null;
}
