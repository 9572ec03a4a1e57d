// The first lines of the server log: version, persistence, eviction, and what the platform lacks.
import type { Config } from "../config/config.ts";
import type { EvictionPolicy } from "../config/eviction_policies.ts";

/**
 * Settings as they are in effect: the config file may have changed some of them after the flags
 * were read.
 */
export interface StartupFacts {
  readonly version: string;
  /** The runtime and platform, such as `Deno 2.9.9, linux-x86_64`. */
  readonly runtime: string;
  readonly processId: number;
  /** The absolute path of the data directory. */
  readonly dataDir: string;
  readonly fsync: Config["fsync"];
  readonly fsyncIntervalMs: number;
  readonly evictionPolicy: EvictionPolicy;
  /**
   * Whether workers other than the first accept plain RESP connections, and HTTP and TLS
   * connections.
   */
  readonly sharesTcp: boolean;
  readonly sharesHttpAndTls: boolean;
  /** OTEL_DENO asks for tracing, but this executable was compiled without it. */
  readonly lacksTracing: boolean;
}

const EVICTION: Readonly<Record<EvictionPolicy, string>> = {
  "noeviction": "only declared caches are evicted, and then writes are rejected",
  "allkeys-lru": "the least recently used keys are evicted",
  "volatile-lru": "the least recently used keys with a TTL are evicted",
  "allkeys-lfu": "the least frequently used keys are evicted",
  "volatile-lfu": "the least frequently used keys with a TTL are evicted",
  "allkeys-random": "random keys are evicted",
  "volatile-random": "random keys with a TTL are evicted",
  "volatile-ttl": "the keys that expire soonest are evicted",
  "allkeys-sieve": "keys not used since the last SIEVE pass are evicted",
};

export function startupLines(config: Config, facts: StartupFacts): string[] {
  const { version, runtime, processId, evictionPolicy } = facts;
  return [
    `mayfly ${version} (${runtime}), pid ${processId}`,
    persistenceLine(config, facts),
    `eviction policy ${evictionPolicy}, ${config.policyReason}: at maxmemory, ${
      EVICTION[evictionPolicy]
    }`,
    ...degradations(config, facts),
  ];
}

function persistenceLine(
  config: Config,
  { dataDir, fsync, fsyncIntervalMs }: StartupFacts,
): string {
  if (config.cluster !== null) {
    return `data directory ${dataDir}; writes are stored in the cluster's replication log`;
  }
  if (!config.isPersistent) return "persistence is off: all data is lost when the server stops";
  const policy = {
    always: "every write is on disk before its reply",
    interval: `writes are synced to disk every ${fsyncIntervalMs} ms`,
    never: "the operating system decides when writes reach the disk",
  }[fsync];
  return `data directory ${dataDir}, fsync policy ${fsync}: ${policy}`;
}

function degradations(config: Config, facts: StartupFacts): string[] {
  const lines: string[] = [];
  const hasHttpOrTls = (config.httpPort ?? config.httpsPort ?? config.tlsPort) !== null;
  if (config.workerCount > 1 && (!facts.sharesTcp || (hasHttpOrTls && !facts.sharesHttpAndTls))) {
    const what = facts.sharesTcp ? "HTTP and TLS" : "all";
    lines.push(`this platform has no SO_REUSEPORT: one worker serves ${what} connections`);
  }
  if (facts.lacksTracing) {
    lines.push(
      "OTEL_DENO is ignored: an executable traces only if it was compiled with OTEL_DENO=true",
    );
  }
  return lines;
}
