// The dashboard's data as JSON: constant facts, the history, and the current state. It is read from
// shared memory without commands, so it does not affect the metrics.
import { slotCount } from "../bytes/slots.ts";
import { fromWallMs } from "../clock.ts";
import { type GroupFacts, isLeading } from "../process/shared_cluster_state.ts";
import { DayHistory } from "../telemetry/day_history.ts";
import { modelNumbers } from "../telemetry/inference_rates.ts";
import { MetricSource } from "../telemetry/metric_source.ts";
import { dashboardValues } from "../telemetry/metric_table.ts";
import { ProxyRequests } from "../telemetry/proxy_requests.ts";
import type { Services } from "../commands/services.ts";
import { mergeSlowLogs, type SlowLogAnswer, type SlowLogQuestion } from "../telemetry/slow_log.ts";
import {
  FAMILIES,
  HEAT_EXPONENT_FIRST,
  History,
  type Sample,
  SAMPLE_FIELDS,
} from "../telemetry/history.ts";
import {
  DASHBOARD_SAMPLES_PER_MESSAGE,
  DAY_SAMPLES,
  DAY_STEP_MS,
  HISTORY_SAMPLES,
} from "../limits.ts";
import type { Store } from "../store/store.ts";
import { VERSION } from "../version.ts";
import type { Config } from "../config/config.ts";
import { missingApiVersion, shownUrl } from "../config/proxy_settings.ts";

/** The number of slow commands that a dashboard shows. */
const DASHBOARD_SLOW_COMMANDS = 25;

const decoder = new TextDecoder();

export class DashboardFeed {
  readonly #services: Services;
  readonly #store: Store;
  readonly #history: History;
  readonly #day: DayHistory;

  constructor(services: Services, store: Store) {
    this.#services = services;
    this.#store = store;
    this.#history = new History(services.metrics.memory.history);
    this.#day = new DayHistory(services.metrics.memory.dayHistory);
  }

  /** Returns what is constant while the server runs. */
  facts(): string {
    const { cluster, config, runId, startedAtMs, ring } = this.#services;
    return JSON.stringify({
      version: VERSION,
      runId,
      startedAtMs,
      workerCount: config.workerCount,
      isClusterNode: cluster !== null,
      hasLog: ring !== null,
      hasProxy: config.proxyPort !== null,
      upstreams: upstreamsOf(config),
      hasKeyBrowser: !config.isDashboardReadonly,
      isReadOnly: config.isDashboardReadonly,
      families: FAMILIES,
      heatExponentFirst: HEAT_EXPONENT_FIRST,
      samplesMax: HISTORY_SAMPLES,
      daySamplesMax: DAY_SAMPLES,
      dayStepS: DAY_STEP_MS / 1000,
    });
  }

  /** Returns the first samples after `afterMs`, as many as fit in one message. */
  samplesAfter(afterMs: number): Sample[] {
    return this.#history.since(afterMs, DASHBOARD_SAMPLES_PER_MESSAGE);
  }

  /** Returns the day's first minutes that end at `fromMs` or later, as many as fit in a message. */
  minutesFrom(fromMs: number): Sample[] {
    return this.#day.from(fromMs, DASHBOARD_SAMPLES_PER_MESSAGE);
  }

  /** Returns `[name, value]` for every parameter, as CONFIG GET does. */
  parameters(): string {
    return JSON.stringify(this.#services.parameters.map(({ name, get }) => [name, get()]));
  }

  /**
   * Returns the latest slow commands of all workers, newest first. Rejects if they cannot be
   * queried.
   */
  async slowCommands(): Promise<string> {
    const { bus, metrics, settings } = this.#services;
    const question: SlowLogQuestion = {
      before: metrics.nextSlowLogNumber,
      newest: DASHBOARD_SLOW_COMMANDS,
      resets: false,
    };
    const answers = await bus.ask<SlowLogAnswer>("slow-log", question);
    const { count, entries } = mergeSlowLogs(
      answers,
      DASHBOARD_SLOW_COMMANDS,
      settings.slowLogEntriesMax,
    );
    return JSON.stringify({
      count,
      slowerThanUs: settings.slowLogSlowerThanUs,
      entries: entries.map(({ number, atS, durationUs, args, address, clientName }) => ({
        number,
        atS,
        durationUs,
        args: args.map((bytes) => decoder.decode(bytes)),
        argsBase64: args.map((bytes) => bytes.toBase64()),
        address,
        clientName,
      })),
    });
  }

  /** Returns the current totals and state. The page computes rates from the totals. */
  now(nowMs: number, notReadyReason: string | null): string {
    const { cluster, metrics } = this.#services,
      source = new MetricSource(this.#services, this.#store, nowMs);
    return JSON.stringify({
      atMs: nowMs,
      clockSteppedBackMs: fromWallMs(0),
      notReadyReason,
      errors: source.counter("errors"),
      loadedKeys: source.wal("loadedEntries"),
      usersVersion: this.#services.users.version,
      nodes: cluster === null ? null : nodesOf(cluster.facts),
      indexes: null,
      namespaces: [],
      log: null,
      models: modelNumbers(source),
      reasons: [],
      routes: [],
      requests: new ProxyRequests(metrics.memory.proxy.requests).latest(),
      ...dashboardValues(source),
    });
  }
}

/** Returns the rows of the page's table of upstreams. Only the browser knows this server's name. */
function upstreamsOf({ proxyRoutes, proxyPort, isProxyTls, recordings }: Config): object[] {
  return proxyPort === null ? [] : proxyRoutes.map(({ prefix, url }) => {
    const shown = shownUrl(url);
    return {
      target: recordings?.mode === "replay" ? `recordings of ${shown}` : shown,
      scheme: isProxyTls ? "https" : "http",
      port: proxyPort,
      prefix,
      apiVersion: missingApiVersion(url),
    };
  });
}

/** Returns the rows of the page's table of cluster nodes. */
function nodesOf(facts: GroupFacts | null) {
  return (facts?.groups ?? []).flatMap(({ number, slots, members }) => {
    const primary = members.find(isLeading);
    return members.map((member) => ({
      address: member.address,
      state: member.health.toUpperCase(),
      role: member.role,
      group: number,
      slots: member === primary ? slotCount(slots) : 0,
      behind: Math.max(0, (primary?.sequence ?? 0) - member.sequence),
    }));
  });
}

/** Converts samples to one array per field, with rounded values, to shorten the message. */
export function sampleColumns(
  samples: readonly Sample[],
  rounded: (value: number) => number = roundedForSecond,
): string {
  const columns: Record<string, unknown> = {};
  for (const field of SAMPLE_FIELDS) columns[field] = samples.map((each) => rounded(each[field]));
  columns.families = FAMILIES.map((_, i) => samples.map(({ families }) => rounded(families[i])));
  columns.heat = samples.map(({ heat }) => heat.map((rate) => rounded(rate)));
  return JSON.stringify(columns);
}

/** Keeps four digits, because a minute's rates can be small, and the page divides them. */
export function roundedForMinute(value: number): number {
  return value >= 1000 || value === 0 ? Math.round(value) : Number(value.toPrecision(4));
}

function roundedForSecond(value: number): number {
  return value >= 100 ? Math.round(value) : Math.round(value * 100) / 100;
}
