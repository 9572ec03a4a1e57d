// The metrics of the process, its clients, commands and workers, and of a cluster node.
import { VERSION } from "../../version.ts";
import { DURATION_EDGES_S } from "../histogram.ts";
import type { MetricSource } from "../metric_source.ts";
import { group, type MetricGroup, ratio, section, total, zeros } from "./metric_group.ts";
import { fixed } from "./metric_names.ts";

const kibPerS = (bytes: number) => (bytes / 1024).toFixed(2);

function workers({ services: { metrics } }: MetricSource) {
  return Array(metrics.workerCount).fill(0).map((_, worker) => ({
    commands: metrics.counterOf("commands", worker),
    connections: metrics.counterOf("connectionsNow", worker),
    loopLagMsMax: metrics.counterOf("loopLagMsMaxNow", worker),
    lag: {
      sumS: metrics.counterOf("loopLagMs", worker) / 1000,
      count: metrics.counterOf("loopLagSamples", worker),
    },
  }));
}

/** The commands that have been called. Subcommands are listed separately. */
function commands({ services: { commandNames, metrics } }: MetricSource) {
  return commandNames.flatMap((name, number) => {
    const totals = metrics.commands.totals(number);
    return totals === null
      ? []
      : [{ name, ...totals, latency: () => metrics.commands.latency(number) }];
  });
}

function timedCommands(source: MetricSource) {
  return commands(source).filter(({ calls }) => calls > 0)
    .map(({ name, latency }) => ({ name, latency: latency() }))
    .filter(({ latency }) => latency.timed > 0);
}

// deno-fmt-ignore
export const SERVER_GROUPS: readonly MetricGroup[] = [
  group({ items: () => [VERSION], labels: { version: (version) => version }, rows: [
    { help: "The server's version.", read: () => 1, prometheus: "mayfly_build_info" },
  ] }),
  section("Server", [
    { read: () => VERSION, info: "mayfly_version", stats: "version" },
    { help: "Start time of the server, in Unix time.", read: (s) => s.services.startedAtMs,
      prometheus: "mayfly_start_time_seconds", unit: "ms" },
    { help: "Time since the server started.", read: (s) => Math.max(0, s.nowMs - s.services.startedAtMs) / 1000,
      info: { uptime_in_seconds: Math.floor, uptime_in_days: (seconds) => Math.floor(seconds / 86_400) },
      stats: { uptime_seconds: Math.floor }, prometheus: "mayfly_uptime_seconds" },
    { help: "Worker threads.", read: (s) => s.services.metrics.workerCount, info: "workers", stats: "workers" },
  ]),
  section("CPU", [
    { help: "CPU time of all threads.", read: (s) => s.cpuSeconds.system,
      info: { used_cpu_sys: fixed(6) }, prometheus: "mayfly_cpu_seconds_total", labels: { mode: "system" } },
    { read: (s) => s.cpuSeconds.user,
      info: { used_cpu_user: fixed(6) }, prometheus: "mayfly_cpu_seconds_total", labels: { mode: "user" } },
    { read: () => 0, info: { used_cpu_sys_children: fixed(6), used_cpu_user_children: fixed(6) } },
  ]),
  section("Clients", [
    { help: "Open connections.", read: (s) => s.services.settings.connectedClients,
      info: "connected_clients", stats: "connections", history: "clients" },
    { help: "The connection limit.", read: (s) => s.services.settings.clientsMax,
      info: "maxclients", prometheus: "mayfly_connections_limit", dashboard: "clientsMax" },
    { read: (s) => workers(s).map((worker) => worker.connections), stats: "connections_per_worker" },
    { read: (s) => s.messages.trackers, info: "tracking_clients" },
    { read: total("watchedKeys"), info: "total_watched_keys" },
    ...zeros("cluster_connections"),
  ]),
  group({ section: "Clients", items: workers, labels: { worker: (_, i) => i }, dashboard: "workers", rows: [
    { help: "Connections by the worker that serves them.", read: (worker) => worker.connections,
      info: "worker#_clients", prometheus: "mayfly_connections" },
    { help: "Event loop lag.", read: (worker) => worker.lag, prometheus: "mayfly_event_loop_lag_seconds", type: "summary" },
    { help: "Highest event loop lag in the last second.", read: (worker) => worker.loopLagMsMax,
      prometheus: "mayfly_event_loop_lag_max_seconds", unit: "ms" },
  ] }),
  section("Stats", [
    { help: "Fraction of lookups that were hits. STATS has it in percent.",
      read: (s) => ratio(s.counter("hits"), s.counter("hits") + s.counter("misses")),
      stats: { hit_rate: (fraction) => fraction * 100 }, prometheus: "mayfly_hit_ratio" },
    { help: "Mean number of writes that shared a lock acquisition. Only the writes of one client do, so it is 1 for single writes without pipelining.",
      read: (s) => ratio(s.counter("writesGrouped"), s.counter("writeGroups")), stats: "batch_avg_size" },
    { help: "Mean number of commands that arrived together.", read: (s) => ratio(s.counter("batchedCommands"), s.counter("batches")),
      info: { avg_pipeline_length: fixed(2) }, stats: "pipeline_avg_size" },
    { help: "Commands in the last full second.", read: (s) => s.lastRate("commandsPerS"),
      info: { instantaneous_ops_per_sec: Math.round } },
    { read: (s) => s.lastRate("bytesInPerS"), info: { instantaneous_input_kbps: kibPerS } },
    { read: (s) => s.lastRate("bytesOutPerS"), info: { instantaneous_output_kbps: kibPerS } },
    { read: (s) => s.messages.channels, info: "pubsub_channels", history: "channels" },
    { read: (s) => s.messages.patterns, info: "pubsub_patterns" },
    { read: (s) => s.messages.shardChannels, info: "pubsubshard_channels" },
    { read: (s) => s.messages.trackedKeys, info: "tracking_total_keys" },
    { read: (s) => s.store.scripts.evictedCount, info: "evicted_scripts" },
    { read: (s) => s.messages.trackedPrefixes, info: "tracking_total_prefixes" },
    { help: "Connections in MONITOR mode.", read: (s) => s.services.metrics.monitors, info: "monitors", prometheus: "mayfly_monitors" },
    { help: "Contended lock acquisitions.", read: total("lockWaits"), info: "lock_waits" },
    ...zeros(`total_net_repl_input_bytes total_net_repl_output_bytes instantaneous_input_repl_kbps
      instantaneous_output_repl_kbps sync_full sync_partial_ok sync_partial_err
      total_eviction_exceeded_time current_eviction_exceeded_time latest_fork_usec total_forks migrate_cached_sockets
      slave_expires_tracked_keys active_defrag_hits active_defrag_misses active_defrag_key_hits active_defrag_key_misses
      total_active_defrag_time current_active_defrag_time tracking_total_items unexpected_error_replies
      dump_payload_sanitizations io_threaded_reads_processed io_threaded_writes_processed`),
  ]),
  group({ section: "Commandstats", items: commands, labels: { command: (it) => it.name }, line: (it) => `cmdstat_${it.name}`, rows: [
    { read: (it) => it.calls, info: "calls" },
    { read: (it) => it.meanNs / 1000 * it.calls, info: { usec: Math.round } },
    { read: (it) => it.meanNs / 1000, info: { usec_per_call: fixed(2) } },
    { help: "Commands by outcome. Rejected commands did not run.", read: (it) => Math.max(0, it.calls - it.failed),
      prometheus: "mayfly_commands_total", labels: { result: "ok" } },
    { read: (it) => it.rejected, info: "rejected_calls", prometheus: "mayfly_commands_total", labels: { result: "rejected" } },
    { read: (it) => it.failed, info: "failed_calls", prometheus: "mayfly_commands_total", labels: { result: "error" } },
  ] }),
  group({ section: "Latencystats", items: timedCommands, labels: { command: (it) => it.name },
    line: (it) => `latency_percentiles_usec_${it.name}`, rows: [
    { read: (it) => it.latency.percentileUs(0.5), info: { p50: fixed(3) } },
    { read: (it) => it.latency.percentileUs(0.99), info: { p99: fixed(3) } },
    { read: (it) => it.latency.percentileUs(0.999), info: { "p99.9": fixed(3) } },
    { help: "Service time of commands, extrapolated from a sample of batches.",
      read: ({ latency }) => ({ edgesS: DURATION_EDGES_S, counts: latency.cumulativeCounts(), count: latency.count, sumS: latency.sumNs / 1e9 }),
      prometheus: "mayfly_command_duration_seconds", type: "histogram" },
  ] }),
];

/** The cluster metrics. `members[0]` is always this node. */
// deno-fmt-ignore
export const CLUSTER_GROUPS: readonly MetricGroup[] = [
  section("Cluster", [{ read: (s) => s.services.cluster === null ? 0 : 1, info: "cluster_enabled" }]),
  group({ items: (s) => [s.services.cluster?.facts].filter((facts) => facts != null), rows: [
    { help: "Whether this node is the primary of its shard group.", read: (it) => it.members[0].role === "primary" ? 1 : 0,
      prometheus: "mayfly_cluster_primary" },
    { help: "Whether INFO reports a cluster_problem on this node.", read: (it) => it.problem === null ? 0 : 1,
      prometheus: "mayfly_cluster_problem" },
    { help: "Changes of primary since the shard group was created.", read: (it) => it.epoch, prometheus: "mayfly_cluster_epoch" },
    { help: "Records by which this node lags behind the most advanced one.",
      read: ({ members }) => Math.max(...members.map((member) => member.sequence)) - members[0].sequence,
      prometheus: "mayfly_cluster_lag_records" },
    { help: "Current copies of the shard group's log and snapshots in NATS.", read: (it) => it.durability?.copies ?? 0,
      prometheus: "mayfly_cluster_log_copies" },
    { help: "Times that this node had to reload.", read: (it) => it.loads, prometheus: "mayfly_cluster_loads_total" },
    { help: "Late or duplicate records in the replication log.", read: (it) => it.skipped,
      prometheus: "mayfly_cluster_records_skipped_total" },
  ] }),
  group({ items: (s) => s.services.cluster?.facts == null ? [] : ["alive", "suspect", "dead"], labels: { state: (state) => state }, rows: [
    { help: "Nodes of the shard group by state, as seen by this node.", prometheus: "mayfly_cluster_nodes",
      read: (state, s) => s.services.cluster!.facts!.members.filter(({ health }) => health === state).length },
  ] }),
];
