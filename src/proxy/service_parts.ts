// Creates and connects the objects that one worker's proxy shares.
import type { Engine } from "../engine/engine.ts";
import type { Logger } from "../process/logger.ts";
import type { SummaryMessage } from "../process/worker_messages.ts";
import type { EventLoop } from "../runtime/io/event_loop.ts";
import type { AnswerGate } from "../server/command_runner.ts";
import type { HandlerLog } from "../server/http/http_handler.ts";
import type { Turns } from "../server/loop_turns.ts";
import type { WorkerMetrics } from "../telemetry/metrics.ts";
import { RefusedClients } from "./admission/refused_clients.ts";
import type { ProxyParts } from "./calls/proxy_parts.ts";
import { CacheKeys } from "./keys/cache_key.ts";
import { ProxyLog } from "./outcomes/proxy_log.ts";
import { ProxyStatistics } from "./outcomes/proxy_statistics.ts";
import { MissExplainer } from "./policy/miss_explainer.ts";
import { ProvenPaths } from "./policy/proven_paths.ts";
import type { TextMask } from "./recordings/request_matcher.ts";
import { BufferBudget } from "./resources/buffer_budget.ts";
import { RequestPacer } from "./resources/request_pacer.ts";
import { SharedSet } from "./resources/shared_set.ts";
import { Sweep } from "./resources/sweep.ts";
import { AuditSchedule } from "./revalidation/audit_schedule.ts";
import { CheckRecords } from "./revalidation/check_records.ts";
import { SYSTEM_WARRANTY_CLOCK } from "./revalidation/warranty_clock.ts";
import { RecentWidths } from "./revalidation/recent_widths.ts";
import { Renewals } from "./revalidation/renewals.ts";
import { Retention } from "./revalidation/retention.ts";
import { TextOpenings } from "./revalidation/text_openings.ts";
import { StoreClient } from "./store/store_client.ts";
import { UpstreamClient } from "./upstream/upstream_client.ts";
import { ModelVersions } from "./versions/model_versions.ts";
import { type VersionFile, versionFileIn } from "./versions/version_file.ts";

export interface ProxyServiceOptions extends Pick<HandlerLog, "logError"> {
  readonly logger: Pick<Logger, "info" | "warning">;
  readonly engine: Engine;
  readonly metrics: WorkerMetrics;
  readonly gate: AnswerGate | null;
  readonly turns: Turns;
  /** The native event loop, if the worker has one. */
  readonly loop?: EventLoop | null;
  /** Whether the proxy's share of file descriptors allows this worker so many sockets. */
  hasFiles(socketCount: number): boolean;
  /** Reports large buffers that were freed, whose requests have also left garbage. */
  readonly onFreed?: (bytes: number) => void;
  /** Reports at shutdown what was recorded or replayed. */
  readonly onSummary?: (summary: SummaryMessage) => void;
  /** The compiled patterns of `--proxy-ignore-text`. */
  readonly ignoredText?: TextMask | null;
  /** Ends the process after a broken invariant. */
  fail(error: unknown): void;
  readonly replaced?: SimulatedParts;
}

interface SimulatedParts extends Pick<ProxyParts, "sweep" | "store" | "upstream"> {
  readonly file?: VersionFile;
  readonly random?: () => number;
}

/** The shared parts, and the clients that the service has to stop. */
export interface ServiceParts extends ProxyParts {
  readonly versions: ModelVersions;
  readonly refusedClients: RefusedClients;
  readonly storeClient: StoreClient;
  readonly callClient: UpstreamClient;
  readonly pollClient: UpstreamClient;
}

const READER_CUT =
  "a client that stopped reading was disconnected, because unread answers fill their memory: " +
  "raise the memory limit";

/** `servesHttp2` returns whether a request of HTTP/2 has arrived lately. */
export function createParts(
  options: ProxyServiceOptions,
  servesHttp2: () => boolean,
): ServiceParts {
  const { engine, metrics, gate, turns, fail, logError, onFreed, replaced } = options;
  const { config, settings, runId, cluster } = engine.services;
  const sweep = replaced?.sweep ?? new Sweep();
  const clock = SYSTEM_WARRANTY_CLOCK;
  const pacer = new RequestPacer(turns);
  const allMetrics = engine.services.metrics;
  const shared = allMetrics.memory.proxy;
  const log = new ProxyLog(options.logger, shared.logged);
  const statistics = new ProxyStatistics(metrics, log);
  const keys = new CacheKeys(() => settings.proxyIgnoredHeaders, config);
  const explainer = new MissExplainer(shared.misses, config.proxyKeptNames);
  const plan = settings.memoryPlan(config);
  const budget = new BufferBudget(
    metrics.counters,
    plan.proxyBuffersBytesMax,
    onFreed,
    allMetrics,
    sweep,
    plan.proxyOutputBytesMax,
  );
  budget.output.onCut = () => log.warnOnce(READER_CUT);
  budget.output.process = engine.services;
  const storeClient = new StoreClient({
    engine,
    gate,
    fail,
    sweep,
    budget,
    pause: () => pacer.wait(),
  });
  const upstreamOptions = {
    id: runId.slice(0, 12),
    routes: config.proxyRoutes,
    statistics,
    connectMsMax: config.proxyConnectTimeoutMs,
    reusesConnections: config.proxyReusesConnections,
    awaited: shared.awaited,
    logError,
    sweep,
  };
  const callClient = new UpstreamClient({
    ...upstreamOptions,
    // The runtime serves TLS and HTTP/2, and a token is cheapest if one loop serves both sides.
    loop: () => config.isProxyTls || servesHttp2() ? null : options.loop ?? null,
    isMemoryContended: () => budget.isContended,
  });
  // The proxy's own requests are neither counted nor a model's work.
  const pollClient = new UpstreamClient({
    ...upstreamOptions,
    statistics: { upstreamAnswered() {}, upstreamFailed() {} },
    awaited: new SharedArrayBuffer(4),
  });
  const store = replaced?.store ?? storeClient;
  const polls = replaced?.upstream ?? pollClient;
  const hasFile = config.isPersistent && cluster === null && replaced === undefined;
  const file = hasFile ? versionFileIn(config.dataDir, log) : replaced?.file ?? null;
  const versions = new ModelVersions({ store, upstream: polls, sweep, log, keys }, engine, file);
  engine.services.declareVersion = versions.declare.bind(versions);
  const upstream = new RefusedClients(
    replaced?.upstream ?? callClient,
    keys,
    new SharedSet(shared.refused),
  );
  return {
    storeClient,
    callClient,
    pollClient,
    store,
    versions,
    upstream,
    refusedClients: upstream,
    keys,
    budget,
    statistics,
    sweep,
    pacer,
    unsplitEndpoints: new Set(),
    provenPaths: new ProvenPaths(shared.proven),
    storedKeys: new SharedSet(shared.stored),
    clock,
    retention: new Retention(config),
    records: new CheckRecords(store),
    scopeWords: new Float64Array(shared.gates),
    renewals: new Renewals(store, sweep, clock),
    countedEntries: new SharedSet(shared.counted),
    openings: new TextOpenings(),
    audits: new AuditSchedule(
      config.proxyAuditPercent / 100,
      new SharedSet(shared.audits),
      replaced?.random ?? Math.random,
      clock,
    ),
    widths: new RecentWidths(shared.widths),
    ignoresNoStore: config.proxyIgnoresNoStore,
    isRecording: config.proxyTtlMs === 0,
    zeroesHitUsage: config.proxyZeroesHitUsage,
    graceMs: config.proxyGraceMs,
    // The requests of other nodes cannot be seen.
    hasOtherWork: (url) => cluster !== null || upstream.isAwaited(url),
    explain: (request) => explainer.explain(request, keys.headersOf(request)),
    log,
    logError,
  };
}
