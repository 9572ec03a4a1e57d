// Creates a worker's slow log, latency events and MONITOR feed.
import type { Bus } from "../process/bus.ts";
import type { Metrics, WorkerMetrics } from "../telemetry/metrics.ts";
import type { Sessions } from "../session.ts";
import type { Settings } from "../config/settings.ts";
import { COMMAND_NAMES, FAMILY_OF } from "./command_numbers.ts";
import { LatencyEvents, registerLatencyAnswers } from "../telemetry/latency_events.ts";
import { MonitorFeed } from "../telemetry/monitor_feed.ts";
import type { Services } from "../commands/services.ts";
import { registerSlowLogAnswers, SlowLog } from "../telemetry/slow_log.ts";

/**
 * Creates the observers, and registers the bus handlers that answer other workers' requests for
 * them.
 */
export function createObservers(
  settings: Settings,
  sessions: Sessions,
  metrics: Metrics,
  own: WorkerMetrics,
  bus: Bus,
): Pick<Services, "slowLog" | "latencyEvents" | "monitor" | "commandNames" | "commandFamilies"> {
  const slowLog = new SlowLog(() => settings.slowLogEntriesMax);
  const latencyEvents = new LatencyEvents(() => settings.latencyThresholdMs);
  registerSlowLogAnswers(bus, slowLog);
  registerLatencyAnswers(bus, latencyEvents);
  bus.answer("reset-statistics", () => own.reset());
  const monitor = new MonitorFeed(sessions, metrics, own, bus);
  return {
    slowLog,
    latencyEvents,
    monitor,
    commandNames: COMMAND_NAMES,
    commandFamilies: FAMILY_OF,
  };
}
