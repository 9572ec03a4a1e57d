// Warnings about flags that have no effect, given the other settings.
import { type Flag, type FlagName, FLAGS, type FlagValues } from "./flags.ts";

export type FlagOrigin = "line" | "environment" | "file";

/** The flags that match have no effect if `applies`. */
type Rule = readonly [flags: RegExp, applies: boolean, reason: string];

/** Images and deployment templates set these for every server, whether or not it needs them. */
const PROVIDED_IN_ADVANCE = /^(?:data-dir|cluster-forward|proxy-password(?:-file)?)$/;
/** The flags of the proxy's cache, which recordings replace. */
const OF_PROXY_CACHE = new RegExp(
  "^proxy-(?:ttl|revalidate|vector-tolerance|cache-sampled|bypass-path|model-version|" +
    "audit-share|stale-if-error|learn-versions|ollama|ignore-no-store|hit-usage)$",
);
const OF_UPSTREAM_CALLS = /^proxy-(?:connect-timeout|reuse-connections|grace-time)$/;

/** Returns one warning for each reason. `given` has the flags that were set. */
export function idleFlagWarnings(
  values: FlagValues,
  given: ReadonlyMap<FlagName, FlagOrigin>,
): string[] {
  const rules = rulesFor(values).filter(([, applies]) => applies);
  const byReason = new Map<string, string[]>();
  for (const [name, origin] of given) {
    if (origin !== "line" && PROVIDED_IN_ADVANCE.test(name)) continue;
    // A stock config file spells out the defaults.
    if (origin === "file" && isDefault(name, values)) continue;
    const reason = rules.find(([flags]) => flags.test(name))?.[2];
    if (reason !== undefined) byReason.getOrInsert(reason, []).push(`--${name}`);
  }
  return [...byReason].map(([reason, flags]) =>
    `${flags.join(", ")} ${flags.length === 1 ? "has" : "have"} no effect ${reason}`
  );
}

function isDefault(name: FlagName, values: FlagValues): boolean {
  const { fallback, parse } = FLAGS[name] as Flag<unknown>;
  return fallback !== null && parse(fallback) === values[FLAGS[name].field];
}

/** Returns the rules. The first one that applies to a flag gives the reason. */
function rulesFor(values: FlagValues): Rule[] {
  const { evictionPolicy: policy, isPersistent } = values;
  const isNode = values.cluster !== null;
  const hasProxy = values.proxyRoutes.length > 0 && values.proxyPort !== null;
  const isReplaying = values.proxyReplayDir !== null;
  const hasRecordings = isReplaying || (values.proxyRecordDir ?? values.proxyRerecordDir) !== null;
  const hasHttp = (values.httpPort ?? values.httpsPort) !== null;
  const hasTcp = (values.port ?? values.tlsPort) !== null;
  const hasCacheFile = values.diskCacheBytes > 0 && values.diskCacheDir === null;
  const isAdmitting = values.admission !== "none";
  const mayDeclareCache = hasProxy || values.cacheRules !== "";
  // deno-fmt-ignore
  return [
    [/^host$/, !hasTcp && !hasHttp && !hasProxy, "without a TCP port"],
    [/^unix-socket-perm$/, values.unixSocket === null, "without --unix-socket"],
    [/^dashboard-readonly$/, !hasHttp, "with --http-port off"],
    [/^http-cors$/, !hasHttp && !hasProxy, "with --http-port off"],
    [/^proxy-/, values.proxyRoutes.length === 0, "without --proxy"],
    [/^proxy(?!-port)/, values.proxyRoutes.length > 0 && !hasProxy, "with --proxy-port off"],
    [/^proxy-(?:ignore-text|miss-status|record-header)$/, !hasRecordings, "without --proxy-record or --proxy-replay"],
    [OF_PROXY_CACHE, hasRecordings, "on recordings"],
    [OF_UPSTREAM_CALLS, isReplaying, "with --proxy-replay"],
    [/^admission$/, isAdmitting && policy === "volatile-ttl", `with --maxmemory-policy ${policy}`],
    [/^admission$/, isAdmitting && policy === "noeviction" && !mayDeclareCache, "with --maxmemory-policy noeviction and no declared cache"],
    [/^lfu-/, !policy.endsWith("-lfu"), `with --maxmemory-policy ${policy}`],
    [/^disk-cache-/, values.diskCacheBytes === 0, "without --disk-cache"],
    [/^(?:fsync|persistence$)/, isNode, "with --cluster, where NATS stores the data"],
    [/^fsync/, !isPersistent, "with --persistence off"],
    [/^snapshot-age$/, !isPersistent && !isNode, "with --persistence off"],
    [/^data-dir$/, !isPersistent && !isNode && !hasCacheFile, "with --persistence off"],
    [/^fsync-interval-ms$/, values.fsync !== "interval", `with --fsync ${values.fsync}`],
    [/^(?:cluster-|consistency$)/, !isNode, "without --cluster"],
    [/^cluster-announce-tls$/, values.tlsPort === null, "without --tls-port"],
    [/^tls-(?:auth-clients|ca-cert-file)$/, values.tlsPort === null, "without --tls-port"],
    [/^tls-ca-cert-file$/, values.tlsAuthClients === "no", "without --tls-auth-clients"],
  ];
}
