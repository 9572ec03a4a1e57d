// The errors for settings that would leave data unprotected if they were silently without effect.
import { CacheRules, parseCacheRules } from "./cache_rules.ts";
import { environmentName, type FlagName, type FlagValues } from "./flags.ts";
import type { FlagOrigin } from "./idle_flags.ts";
import { quoted } from "./typed_text.ts";

/** Each of these can give the default user a password. */
const LOGIN_FLAGS: readonly FlagName[] = ["requirepass", "requirepass-file", "aclfile"];

/** `given` has the flags that were set. `environment` has the variables, including empty ones. */
export function lostProtectionError(
  values: FlagValues,
  given: ReadonlyMap<FlagName, FlagOrigin>,
  environment: Readonly<Record<string, string | undefined>>,
): string | null {
  return emptyVariableError(given, environment) ?? idleTlsError(values, given) ??
    allowedPathsError(values);
}

/** A secret that is missing in a deployment often arrives as an empty variable. */
function emptyVariableError(
  given: ReadonlyMap<FlagName, FlagOrigin>,
  environment: Readonly<Record<string, string | undefined>>,
): string | null {
  if (given.has("requirepass") || given.has("requirepass-file")) return null;
  const empty = LOGIN_FLAGS.find((flag) =>
    !given.has(flag) && environment[environmentName(flag)] === ""
  );
  if (empty === undefined) return null;
  return `${environmentName(empty)} is empty: set it, or remove it for a server without ${
    empty === "aclfile" ? "an ACL file" : "a password"
  }`;
}

function idleTlsError(values: FlagValues, given: ReadonlyMap<FlagName, FlagOrigin>): string | null {
  const { tlsPort, httpsPort, isProxyTls, tlsAuthClients } = values;
  const hasTls = (tlsPort ?? httpsPort) !== null || isProxyTls;
  const keyFlag = (["tls-cert-file", "tls-key-file"] as const).find((flag) => given.has(flag));
  if (!hasTls && keyFlag !== undefined) {
    return `${keyFlag} is set, but no port uses TLS: set --tls-port, --https-port or --proxy-tls, ` +
      "or remove it";
  }
  // `yes` is the default of Redis, which its files may spell out.
  if (!hasTls && tlsAuthClients !== "no" && given.get("tls-auth-clients") !== "file") {
    return "tls-auth-clients is set, but no port checks certificates: set --tls-port, or remove it";
  }
  // The variable also tells `mayfly ping` and the other tools whom to trust.
  const hasAuthority = (given.get("tls-ca-cert-file") ?? "environment") !== "environment";
  if (hasAuthority && !given.has("tls-auth-clients")) {
    return "tls-ca-cert-file is set, but clients need no certificate: set --tls-auth-clients to " +
      "yes, or to no if that is intended";
  }
  return null;
}

function allowedPathsError(values: FlagValues): string | null {
  const { proxyRoutes, proxyAllowedPaths, proxyPassesOtherPaths } = values;
  return proxyRoutes.length > 0 && proxyAllowedPaths.length > 0 && proxyPassesOtherPaths
    ? "proxy-allow-path is set, but the proxy passes all paths: set --proxy-other-paths no, or " +
      "remove it"
    : null;
}

/**
 * Returns an error if the rules `inForce` lack a `persist=no` or an `evict=no` of the config file's
 * rules, which they replace.
 */
export function lostRuleError(fileText: string, inForce: string): string | null {
  const [replaced, rules] = [fileText, inForce].map(parseCacheRules);
  if (!(replaced instanceof CacheRules && rules instanceof CacheRules)) return null;
  const lost = replaced.all.find(({ prefix, persists, evicts }) => {
    const bytes = new TextEncoder().encode(prefix);
    const rule = rules.find(bytes, 0, bytes.length);
    return !persists && rule?.persists !== false || evicts === false && rule?.evicts !== false;
  });
  return lost === undefined
    ? null
    : `replaces the config file's rule ${quoted(lost.text)}: put all rules in one place`;
}
