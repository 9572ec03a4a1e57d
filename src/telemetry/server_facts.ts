// The parts of the running server that telemetry reads, in addition to the store.
import type { Config } from "../config/config.ts";
import type { Settings } from "../config/settings.ts";
import type { SharedClusterState } from "../process/shared_cluster_state.ts";
import type { DocumentIndexes } from "../store/store.ts";
import type { Ring } from "../wal/ring.ts";
import type { Family } from "./history.ts";
import type { Metrics } from "./metrics.ts";

export interface MessageNumbers {
  readonly channels: number;
  readonly patterns: number;
  readonly shardChannels: number;
  /** The clients, keys and prefixes that are tracked for client-side caching. */
  readonly trackers: number;
  readonly trackedKeys: number;
  readonly trackedPrefixes: number;
}

export interface SearchIndexNumbers {
  readonly name: string;
  readonly database: number;
  /** Documents, whether hashes or JSON. */
  readonly hashes: number;
  readonly bytes: number;
  readonly searches: number;
  /** The total time of all searches. */
  readonly searchTimeUs: number;
  /** Writes of documents that did not fit the schema. */
  readonly failures: number;
}

export interface ServerFacts {
  readonly config: Pick<Config, "proxyPort" | "proxyRoutes" | "workerCount">;
  readonly settings: Settings;
  /** The WAL ring, or null without persistence. */
  readonly ring: Ring | null;
  /** The cluster's shared state, or null on a standalone server. */
  readonly cluster: SharedClusterState | null;
  readonly metrics: Metrics;
  readonly messages: { numbers(): MessageNumbers };
  readonly searches: DocumentIndexes & { numbers(): readonly SearchIndexNumbers[] };
  /** By command number: names such as `get` and `config|get`, and the dashboard's families. */
  readonly commandNames: readonly string[];
  readonly commandFamilies: readonly Family[];
  readonly startedAtMs: number;
  readonly runId: string;
  residentBytes(): number;
  /** The CPU time of the process. */
  cpuSeconds(): { readonly user: number; readonly system: number };
}
