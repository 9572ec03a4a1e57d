// All numbers of a snapshot as text for Prometheus, in its own format or as OpenMetrics; a pure function.
//
// Names and units as prometheus.io recommends: base units, totals end in `_total`, one name per thing with labels
// for what of it. In OpenMetrics a family of counters is named without that suffix, and the text ends in `# EOF`.
import type { GroupFacts } from "../process/cluster_board.ts";
import type { DurationHistogram, LogNumbers, MetricsSnapshot } from "./metrics_snapshot.ts";

export type MetricsFormat = "prometheus" | "openmetrics";

/** The content type of each format. */
export const METRICS_CONTENT_TYPES: Readonly<Record<MetricsFormat, string>> = {
  prometheus: "text/plain; version=0.0.4; charset=utf-8",
  openmetrics: "application/openmetrics-text; version=1.0.0; charset=utf-8",
};

/** The format that a request's Accept header asks for. */
export function metricsFormat(accept: string | null | undefined): MetricsFormat {
  return accept?.includes("application/openmetrics-text") ? "openmetrics" : "prometheus";
}

type Labels = Readonly<Record<string, string | number>>;
type Value = readonly [labels: Labels, value: number];

interface Family {
  /** Without `_total`, `_info`. */
  readonly name: string;
  readonly type: "counter" | "gauge" | "histogram" | "info" | "summary";
  readonly help: string;
  readonly values?: readonly Value[];
  readonly histograms?: readonly (readonly [labels: Labels, histogram: DurationHistogram])[];
  /** Of a summary without quantiles. */
  readonly sums?: readonly (readonly [labels: Labels, sum: number, count: number])[];
}

/** Metrics text of a snapshot; ends in a line end. */
export function metricsText(snapshot: MetricsSnapshot, format: MetricsFormat): string {
  const lines = families(snapshot).flatMap((family) => familyLines(family, format));
  if (format === "openmetrics") lines.push("# EOF");
  return `${lines.join("\n")}\n`;
}

function familyLines(family: Family, format: MetricsFormat): string[] {
  const { name, type, help, values = [], histograms = [], sums = [] } = family;
  if (values.length + histograms.length + sums.length === 0) return [];
  const suffix = type === "counter" ? "_total" : type === "info" ? "_info" : "";
  const isOpen = format === "openmetrics";
  const headName = isOpen ? name : `${name}${suffix}`;
  const headType = type === "info" && !isOpen ? "gauge" : type;
  const unit = /_(seconds|bytes)$/.exec(name)?.[1];
  const lines = [`# HELP ${headName} ${help}`, `# TYPE ${headName} ${headType}`];
  if (isOpen && unit !== undefined) lines.push(`# UNIT ${headName} ${unit}`);
  for (const [labels, value] of values) lines.push(sample(`${name}${suffix}`, labels, value));
  for (const [labels, { edgesS, counts, count, sumS }] of histograms) {
    edgesS.forEach((edge, i) => {
      lines.push(sample(`${name}_bucket`, { ...labels, le: numberText(edge) }, counts[i]));
    });
    lines.push(sample(`${name}_bucket`, { ...labels, le: "+Inf" }, count));
    lines.push(sample(`${name}_sum`, labels, sumS), sample(`${name}_count`, labels, count));
  }
  for (const [labels, sum, count] of sums) {
    lines.push(sample(`${name}_sum`, labels, sum), sample(`${name}_count`, labels, count));
  }
  return lines;
}

function sample(name: string, labels: Labels, value: number): string {
  const pairs = Object.entries(labels).map(([label, text]) =>
    `${label}="${escaped(String(text))}"`
  );
  return `${name}${pairs.length === 0 ? "" : `{${pairs.join(",")}}`} ${numberText(value)}`;
}

function escaped(text: string): string {
  return text.replaceAll("\\", "\\\\").replaceAll('"', '\\"').replaceAll("\n", "\\n");
}

function numberText(value: number): string {
  if (value === Infinity) return "+Inf";
  if (value === -Infinity) return "-Inf";
  return String(value);
}

function counter(name: string, help: string, ...values: readonly Value[]): Family {
  return { name, type: "counter", help, values };
}

function gauge(name: string, help: string, ...values: readonly Value[]): Family {
  return { name, type: "gauge", help, values };
}

const ALONE: Labels = {};

export function families(s: MetricsSnapshot): Family[] {
  const { memory, connections, workers, shards, namespaces } = s;
  const hitsAndMisses = s.hits + s.misses;
  return [
    {
      name: "mayfly_build",
      type: "info",
      help: "The server's version.",
      values: [[{ version: s.version }, 1]],
    },
    gauge("mayfly_start_time_seconds", "Start time of the server, in Unix time.", [
      ALONE,
      s.startedAtS,
    ]),
    gauge("mayfly_uptime_seconds", "Time since the server started.", [ALONE, s.uptimeS]),
    counter(
      "mayfly_cpu_seconds",
      "CPU time of all threads.",
      [{ mode: "user" }, s.cpuUserS],
      [{ mode: "system" }, s.cpuSystemS],
    ),
    counter(
      "mayfly_commands",
      "Commands by outcome. Rejected commands did not run.",
      ...s.commands.flatMap(({ name, ok, failed, rejected }): Value[] => [
        [{ command: name, result: "ok" }, ok],
        [{ command: name, result: "error" }, failed],
        [{ command: name, result: "rejected" }, rejected],
      ]),
    ),
    {
      name: "mayfly_command_duration_seconds",
      type: "histogram",
      help: "Service time of commands, extrapolated from a sample of batches.",
      histograms: s.commands.filter(({ durations }) => durations.count > 0)
        .map(({ name, durations }) => [{ command: name }, durations]),
    },
    counter(
      "mayfly_error_replies",
      "Error replies by error code.",
      ...s.errorKinds.map(([kind, count]): Value => [{ kind }, count]),
    ),
    counter("mayfly_keyspace_hits", "Lookups that found their key.", [ALONE, s.hits]),
    counter("mayfly_keyspace_misses", "Lookups that did not find their key.", [ALONE, s.misses]),
    gauge("mayfly_hit_ratio", "Fraction of lookups that were hits.", [
      ALONE,
      hitsAndMisses === 0 ? 0 : s.hits / hitsAndMisses,
    ]),
    gauge(
      "mayfly_keys",
      "Keys by database.",
      ...s.databases.map(({ number, keys }): Value => [{ db: number }, keys]),
    ),
    gauge(
      "mayfly_expiring_keys",
      "Keys with a TTL, by database.",
      ...s.databases.map(({ number, expiring }): Value => [{ db: number }, expiring]),
    ),
    counter("mayfly_expired_keys", "Expired keys that were deleted.", [ALONE, s.expired]),
    ...expiryFamilies(s.expiry),
    counter("mayfly_evicted_keys", "Evicted keys.", [ALONE, s.evicted]),
    counter(
      "mayfly_admission_rejected_keys",
      "New keys that the admission filter rejected.",
      [
        ALONE,
        s.rejected,
      ],
    ),
    counter("mayfly_admission_admitted_keys", "New keys that the admission filter accepted.", [
      ALONE,
      s.admitted,
    ]),
    gauge("mayfly_admission_bytes", "Memory of the frequency sketch, in addition to used memory.", [
      ALONE,
      memory.admissionBytes,
    ]),
    gauge("mayfly_compressed_values", "Compressed values.", [
      ALONE,
      memory.compressedValues,
    ]),
    gauge("mayfly_compressed_saved_bytes", "Memory saved by compression.", [
      ALONE,
      memory.compressedSavedBytes,
    ]),
    gauge("mayfly_memory_used_bytes", "Memory used by keys, values and the index.", [
      ALONE,
      memory.usedBytes,
    ]),
    gauge("mayfly_memory_peak_bytes", "Peak of used memory.", [
      ALONE,
      memory.peakBytes,
    ]),
    gauge("mayfly_memory_limit_bytes", "The maxmemory limit.", [ALONE, memory.limitBytes]),
    gauge("mayfly_memory_index_bytes", "Memory of the index.", [ALONE, memory.indexBytes]),
    gauge("mayfly_memory_free_slot_bytes", "Free space inside pages that are in use.", [
      ALONE,
      memory.freeSlotBytes,
    ]),
    gauge("mayfly_memory_free_page_bytes", "Free pages that have been used before.", [
      ALONE,
      memory.freePageBytes,
    ]),
    gauge(
      "mayfly_memory_log_waiting_bytes",
      "Large values that were replaced or evicted and wait for the WAL, in addition to used memory.",
      [ALONE, memory.logWaitingBytes],
    ),
    gauge(
      "mayfly_memory_log_waiting_limit_bytes",
      "Limit for large values that wait for the WAL; writers block above it.",
      [ALONE, memory.logWaitingBytesMax],
    ),
    gauge(
      "mayfly_memory_client_value_bytes",
      "Large values without a key that clients are sending or receiving, in addition to used memory.",
      [ALONE, memory.clientValueBytes],
    ),
    gauge("mayfly_memory_resident_bytes", "Resident memory of the process.", [
      ALONE,
      memory.rssBytes,
    ]),
    gauge("mayfly_memory_fragmentation_ratio", "Resident memory divided by used memory.", [
      ALONE,
      memory.usedBytes === 0 ? 0 : memory.rssBytes / memory.usedBytes,
    ]),
    gauge(
      "mayfly_buffer_bytes",
      "Memory of client buffers.",
      [{ direction: "in" }, memory.inputBufferBytes],
      [{ direction: "out" }, memory.outputBufferBytes],
    ),
    gauge(
      "mayfly_connections",
      "Connections by the worker that serves them.",
      ...workers.map((worker, i): Value => [{ worker: i }, worker.connections]),
    ),
    gauge("mayfly_connections_limit", "The connection limit.", [ALONE, connections.limit]),
    gauge("mayfly_monitors", "Connections in MONITOR mode.", [ALONE, connections.monitors]),
    counter("mayfly_connections_accepted", "Connections accepted.", [ALONE, connections.accepted]),
    counter("mayfly_connections_rejected", "Connections rejected.", [ALONE, connections.rejected]),
    counter(
      "mayfly_connections_dropped",
      "Connections that the server closed.",
      [{ reason: "slow" }, connections.droppedSlow],
      [{ reason: "idle" }, connections.droppedIdle],
    ),
    counter("mayfly_network_received_bytes", "Bytes received from clients.", [
      ALONE,
      s.receivedBytes,
    ]),
    counter("mayfly_network_sent_bytes", "Bytes sent to clients.", [ALONE, s.sentBytes]),
    counter("mayfly_protocol_errors", "Protocol errors.", [
      ALONE,
      s.protocolErrors,
    ]),
    counter("mayfly_out_of_memory_replies", "Writes rejected with OOM.", [
      ALONE,
      s.outOfMemory,
    ]),
    counter("mayfly_handler_exceptions", "Commands that failed with an internal error.", [
      ALONE,
      s.handlerExceptions,
    ]),
    counter("mayfly_password_failures", "Failed authentications, over all protocols.", [
      ALONE,
      s.passwordFailures,
    ]),
    counter("mayfly_slow_commands", "Commands added to the slow log.", [
      ALONE,
      s.slowCommands,
    ]),
    counter("mayfly_monitor_lines_left_out", "Lines that MONITOR dropped.", [
      ALONE,
      s.monitorLinesLeftOut,
    ]),
    counter("mayfly_messages_published", "Published messages.", [
      ALONE,
      s.messagesPublished,
    ]),
    counter("mayfly_messages_delivered", "Messages delivered, counted per subscriber.", [
      ALONE,
      s.messagesDelivered,
    ]),
    counter("mayfly_batches", "Batches of commands that arrived together.", [ALONE, s.batches]),
    counter("mayfly_write_groups", "Groups of writes that shared one lock acquisition.", [
      ALONE,
      s.writeGroups,
    ]),
    counter("mayfly_grouped_writes", "Writes that shared a lock acquisition.", [
      ALONE,
      s.writesGrouped,
    ]),
    {
      name: "mayfly_event_loop_lag_seconds",
      type: "summary",
      help: "Event loop lag.",
      sums: workers.map((each, i) => [{ worker: i }, each.loopLagSumS, each.loopLagCount]),
    },
    gauge(
      "mayfly_event_loop_lag_max_seconds",
      "Highest event loop lag in the last second.",
      ...workers.map((worker, i): Value => [{ worker: i }, worker.loopLagMaxS]),
    ),
    counter(
      "mayfly_shard_lock_waits",
      "Contended lock acquisitions, by shard.",
      ...shards.map((shard, i): Value => [{ shard: i }, shard.lockWaits]),
    ),
    counter(
      "mayfly_shard_read_retries",
      "Lock-free reads that were retried, by shard.",
      ...shards.map((shard, i): Value => [{ shard: i }, shard.readRetries]),
    ),
    gauge(
      "mayfly_shard_keys",
      "Keys by shard.",
      ...shards.map((shard, i): Value => [{ shard: i }, shard.keys]),
    ),
    gauge(
      "mayfly_shard_page_bytes",
      "Pages in use by shard.",
      ...shards.map((shard, i): Value => [{ shard: i }, shard.pageBytes]),
    ),
    counter(
      "mayfly_namespace_hits",
      "Estimated hits of the most used namespaces. A namespace is the key up to its first colon.",
      ...namespaces.map(({ name, hits }): Value => [{ namespace: name }, hits]),
    ),
    counter(
      "mayfly_namespace_misses",
      "Misses by namespace; estimated.",
      ...namespaces.map(({ name, misses }): Value => [{ namespace: name }, misses]),
    ),
    gauge(
      "mayfly_namespace_model_call_seconds",
      "Mean time to compute a value under a lease, by namespace.",
      ...namespaces.map(({ name, computeS }): Value => [{ namespace: name }, computeS]),
    ),
    gauge(
      "mayfly_namespace_model_seconds_saved",
      "Estimated model time saved: the hits multiplied by the mean call time.",
      ...namespaces.map(({ name, savedS }): Value => [{ namespace: name }, savedS]),
    ),
    counter(
      "mayfly_namespace_model_calls",
      "Values that clients computed and stored under a lease, by namespace.",
      ...namespaces.map(({ name, modelCalls }): Value => [{ namespace: name }, modelCalls]),
    ),
    gauge(
      "mayfly_namespace_model_calls_saved",
      "Hits in namespaces whose values are computed under leases; estimated.",
      ...namespaces.map(({ name, savedCalls }): Value => [{ namespace: name }, savedCalls]),
    ),
    gauge(
      "mayfly_namespace_leases",
      "Active leases, explicit and implicit, by namespace.",
      ...namespaces.map(({ name, leases }): Value => [{ namespace: name }, leases]),
    ),
    gauge(
      "mayfly_namespace_waiters",
      "Reads that are waiting for a lease to end, by namespace.",
      ...namespaces.map(({ name, waiters }): Value => [{ namespace: name }, waiters]),
    ),
    counter(
      "mayfly_namespace_coalesced_reads",
      "Reads that waited for another client's value instead of missing, by namespace.",
      ...namespaces.map(({ name, coalesced }): Value => [{ namespace: name }, coalesced]),
    ),
    counter(
      "mayfly_namespace_stale_hits",
      "Reads that got a stale value while another client refreshed it, by namespace.",
      ...namespaces.map(({ name, staleHits }): Value => [{ namespace: name }, staleHits]),
    ),
    gauge(
      "mayfly_namespace_rule",
      "1 for each cache rule that applies to keys of the namespace.",
      ...namespaces.flatMap(({ name, rules }) =>
        rules.map((rule): Value => [{ namespace: name, rule }, 1])
      ),
    ),
    gauge(
      "mayfly_namespace_keys",
      "Keys by namespace; estimated from a sample if there are many.",
      ...namespaces.map(({ name, keys }): Value => [{ namespace: name }, keys]),
    ),
    gauge(
      "mayfly_namespace_bytes",
      "Memory by namespace; estimated from a sample if there are many.",
      ...namespaces.map(({ name, bytes }): Value => [{ namespace: name }, bytes]),
    ),
    ...indexFamilies(s.indexes),
    ...s.log === null ? [] : logFamilies(s.log),
    ...s.group === null ? [] : groupFamilies(s.group),
  ];
}

function indexFamilies(indexes: MetricsSnapshot["indexes"]): Family[] {
  const values = (of: (index: typeof indexes[number]) => number) =>
    indexes.map((index): Value => [{ index: index.name, db: index.database }, of(index)]);
  return [
    gauge(
      "mayfly_search_index_documents",
      "Documents by search index.",
      ...values((it) => it.hashes),
    ),
    gauge("mayfly_search_index_bytes", "Memory by search index.", ...values((it) => it.bytes)),
    counter(
      "mayfly_search_index_queries",
      "Queries by search index.",
      ...values((it) => it.searches),
    ),
    counter(
      "mayfly_search_index_query_seconds",
      "Time spent on queries, by search index. Divide by the queries for the mean latency.",
      ...values((it) => it.searchTimeUs / 1e6),
    ),
    counter(
      "mayfly_search_index_failures",
      "Documents that did not fit the schema, by search index.",
      ...values((it) => it.failures),
    ),
  ];
}

function expiryFamilies(expiry: MetricsSnapshot["expiry"]): Family[] {
  return [
    gauge("mayfly_expiry_lag_seconds", "Longest delay between a key's expiry and its deletion.", [
      ALONE,
      expiry.lagS,
    ]),
    gauge("mayfly_expired_stale_ratio", "Fraction of keys that have expired and await deletion.", [
      ALONE,
      expiry.stalePart,
    ]),
    counter("mayfly_expiry_sweep_seconds", "Time spent on active expiry.", [
      ALONE,
      expiry.sweepS,
    ]),
    counter("mayfly_expiry_slices_cut", "Active expiry cycles that reached their time limit.", [
      ALONE,
      expiry.slicesCut,
    ]),
    gauge(
      "mayfly_expiring_soon_keys",
      "Keys that expire within this many seconds; estimated from a sample if there are many.",
      ...expiry.forecast.map(({ seconds, keys }): Value => [{ within: seconds }, keys]),
    ),
    gauge(
      "mayfly_expiring_soon_bytes",
      "Estimated memory of keys that expire within this many seconds.",
      ...expiry.forecast.map(({ seconds, bytes }): Value => [{ within: seconds }, bytes]),
    ),
  ];
}

/** Of a node of a group; places are counted in records of its log. */
function groupFamilies({ epoch, members, loads, skipped, problem }: GroupFacts): Family[] {
  const own = members[0]!, furthest = Math.max(...members.map(({ sequence }) => sequence));
  return [
    gauge("mayfly_cluster_primary", "Whether this node is the primary of its shard group.", [
      ALONE,
      own.role === "primary" ? 1 : 0,
    ]),
    gauge("mayfly_cluster_problem", "Whether INFO reports a cluster_problem on this node.", [
      ALONE,
      problem === null ? 0 : 1,
    ]),
    gauge("mayfly_cluster_epoch", "Changes of primary since the shard group was created.", [
      ALONE,
      epoch,
    ]),
    gauge(
      "mayfly_cluster_lag_records",
      "Records by which this node lags behind the most advanced one.",
      [
        ALONE,
        furthest - own.sequence,
      ],
    ),
    gauge(
      "mayfly_cluster_nodes",
      "Nodes of the shard group by state, as seen by this node.",
      ...["alive", "suspect", "dead"].map((state): Value => [
        { state },
        members.filter(({ health }) => health === state).length,
      ]),
    ),
    counter("mayfly_cluster_loads", "Times that this node had to reload.", [ALONE, loads]),
    counter("mayfly_cluster_records_skipped", "Late or duplicate records in the replication log.", [
      ALONE,
      skipped,
    ]),
  ];
}

function logFamilies(log: LogNumbers): Family[] {
  const { snapshotDurationS, snapshotAgeS } = log;
  return [
    counter("mayfly_log_batches", "Batches written to the WAL.", [ALONE, log.batches]),
    counter("mayfly_log_records", "Records written to the WAL.", [ALONE, log.records]),
    counter("mayfly_log_written_bytes", "Bytes written to the WAL.", [ALONE, log.writtenBytes]),
    {
      name: "mayfly_log_fsync_duration_seconds",
      type: "histogram",
      help: "Duration of fsync on the WAL.",
      histograms: [[ALONE, log.fsyncDurations]],
    },
    gauge("mayfly_log_unsynced_bytes", "Bytes of the WAL that have not been synced.", [
      ALONE,
      log.unsyncedBytes,
    ]),
    gauge(
      "mayfly_log_unsynced_age_seconds",
      "Age of the oldest change that has not been synced.",
      [
        ALONE,
        log.unsyncedAgeS,
      ],
    ),
    counter("mayfly_log_failures", "WAL write failures.", [
      ALONE,
      log.logFailures,
    ]),
    counter("mayfly_snapshot_failures", "Snapshots that failed or could not start.", [
      ALONE,
      log.snapshotFailures,
    ]),
    ...snapshotDurationS === null ? [] : [
      gauge("mayfly_snapshot_duration_seconds", "Duration of the last snapshot.", [
        ALONE,
        snapshotDurationS,
      ]),
    ],
    ...snapshotAgeS === null ? [] : [
      gauge("mayfly_snapshot_age_seconds", "Time since the last snapshot was finished.", [
        ALONE,
        snapshotAgeS,
      ]),
    ],
  ];
}
