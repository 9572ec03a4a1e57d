// The metrics that workers count themselves. A row here allocates the counter and publishes it
// under its names.
import {
  ERROR_CODE_BYTES_MAX,
  ERROR_CODES_MAX,
  MODEL_LABEL_BYTES_MAX,
  MODEL_LABELS_MAX,
  TABLE_LABEL_BYTES_MAX,
  TABLE_LABELS_MAX,
} from "../../limits.ts";
import { REASON_KINDS } from "../proxy_reasons.ts";
import { fixed, type MetricNames, plain } from "./metric_names.ts";
import { MODEL_COUNTERS } from "./proxy_rows.ts";

/**
 * The counters, which are incremented with `counters[COUNTER.name]++`. The workers' values are
 * summed, or their maximum is taken if the name contains `Max`. A name that ends in `Now` is a
 * gauge, which CONFIG RESETSTAT keeps. The default INFO section is Stats.
 */
// deno-fmt-ignore
export const COUNTER_ROWS = {
  commands: { help: "Commands processed, including those in transactions and scripts.",
    info: "total_commands_processed", stats: "total_requests", history: "commandsPerS" },
  batches: { help: "Batches of commands that arrived together.",
    info: "avg_pipeline_length_cnt", prometheus: "mayfly_batches_total" },
  batchedCommands: { info: "avg_pipeline_length_sum" },
  hits: { help: "Lookups that found their key.",
    info: "keyspace_hits", stats: "cache_hits", prometheus: "mayfly_keyspace_hits_total", history: "hitsPerS" },
  misses: { help: "Lookups that did not find their key.",
    info: "keyspace_misses", stats: "cache_misses", prometheus: "mayfly_keyspace_misses_total", history: "missesPerS" },
  unreadableRows: { help: "Rows to which HMATRIX gave status 2, and keys of another type in HROWS.",
    info: "unreadable_rows", prometheus: "mayfly_unreadable_rows_total" },
  absentColumnReads: { help: "HMATRIX calls that found rows, but one of their fields in none of them.",
    info: "absent_column_reads", prometheus: "mayfly_absent_column_reads_total" },
  tableLoadsRefused: { help: "Loads of tables that were refused for their source, for space, or for another load.",
    info: "table_loads_refused", prometheus: "mayfly_table_loads_refused_total" },
  errors: { info: "total_error_replies", history: "errorsPerS" },
  bytesIn: { help: "Bytes received from clients.",
    info: "total_net_input_bytes", prometheus: "mayfly_network_received_bytes_total", history: "bytesInPerS" },
  bytesOut: { help: "Bytes sent to clients.",
    info: "total_net_output_bytes", prometheus: "mayfly_network_sent_bytes_total", history: "bytesOutPerS" },
  socketReads: { info: "total_reads_processed" },
  socketWrites: { info: "total_writes_processed" },

  connectionsNow: {},
  connectionsAccepted: { help: "Connections accepted.",
    info: "total_connections_received", prometheus: "mayfly_connections_accepted_total" },
  connectionsRejected: { help: "Connections rejected.",
    info: "rejected_connections", prometheus: "mayfly_connections_rejected_total" },
  connectionsDroppedSlow: { help: "Connections that the server closed.", info: "client_output_buffer_limit_disconnections",
    prometheus: "mayfly_connections_dropped_total", labels: { reason: "slow" } },
  connectionsDroppedIdle: { info: "client_idle_disconnections",
    prometheus: "mayfly_connections_dropped_total", labels: { reason: "idle" } },
  connectionsDroppedLarge: { info: "client_query_buffer_limit_disconnections",
    prometheus: "mayfly_connections_dropped_total", labels: { reason: "large_request" } },
  connectionsCut: { help: "Connections that ended before all their replies were sent, for any reason.",
    info: "client_unsent_reply_disconnections", prometheus: "mayfly_connections_cut_total" },
  clientsWaitingNow: { section: "Clients", info: "blocked_clients" },
  clientsTimedNow: { section: "Clients", info: "clients_in_timeout_table" },
  // These clients were disconnected because all clients together had too much unread.
  clientsEvicted: { info: "evicted_clients" },
  inputBytesMaxNow: { section: "Clients", info: "client_recent_max_input_buffer" },
  outputBytesMaxNow: { section: "Clients", info: "client_recent_max_output_buffer" },
  clientsSubscribedNow: { section: "Clients", info: "pubsub_clients" },
  clientsWatchingNow: { section: "Clients", info: "watching_clients" },
  inputBytesNow: { help: "Memory of client buffers.", section: "Clients", info: "clients_query_buffer_bytes",
    prometheus: "mayfly_buffer_bytes", labels: { direction: "in" }, dashboard: "memory.inputBytes" },
  outputBytesNow: { section: "Clients", info: "clients_output_buffer_bytes",
    prometheus: "mayfly_buffer_bytes", labels: { direction: "out" }, dashboard: "memory.outputBytes" },
  httpBodyBytesNow: { help: "Estimated memory of the bodies of pending HTTP requests and WebSocket messages.",
    section: "Clients", info: "http_body_bytes", prometheus: "mayfly_http_body_bytes" },
  proxyWaitingBytesNow: { help: "The part of the model proxy's memory that waits for slow clients.",
    section: "Clients", info: "proxy_waiting_output_bytes", prometheus: "mayfly_proxy_waiting_output_bytes" },
  proxyBytesNow: { help: "Requests and answers that the model proxy holds in memory.",
    section: "Clients", info: "proxy_buffer_bytes", prometheus: "mayfly_proxy_buffer_bytes" },

  protocolErrors: { help: "Protocol errors.", info: "protocol_errors", prometheus: "mayfly_protocol_errors_total" },
  outOfMemory: { help: "Writes rejected with OOM.",
    info: "out_of_memory_replies", stats: "out_of_memory_replies", prometheus: "mayfly_out_of_memory_replies_total" },
  handlerExceptions: { help: "Commands that failed with an internal error. Each is a bug, and the server log has its stack.",
    info: "handler_exceptions", stats: "handler_exceptions", prometheus: "mayfly_handler_exceptions_total" },
  passwordFailures: { help: "Failed authentications, over all protocols.",
    info: "acl_access_denied_auth", stats: "password_failures", prometheus: "mayfly_password_failures_total" },
  commandsDenied: { info: "acl_access_denied_cmd" },
  keysDenied: { info: "acl_access_denied_key" },
  channelsDenied: { info: "acl_access_denied_channel" },

  writeGroups: { help: "Groups of writes that shared one lock acquisition.",
    info: "write_groups", prometheus: "mayfly_write_groups_total" },
  writesGrouped: { help: "Writes that shared a lock acquisition.",
    info: "writes_grouped", prometheus: "mayfly_grouped_writes_total" },
  readRetries: { help: "Lock-free reads that were retried.", info: "read_retries", stats: "read_retries" },
  readLocks: { help: "Reads that took the lock after retrying.", info: "read_locks", stats: "read_locks" },

  slowCommands: { help: "Commands added to the slow log.",
    info: { slow_commands: plain, slowlog_commands_count: plain }, prometheus: "mayfly_slow_commands_total" },
  slowCommandMs: { info: { slowlog_commands_time_ms_sum: fixed(2) } },
  slowCommandMsMax: { info: { slowlog_commands_time_ms_max: fixed(2) } },
  monitorLinesLeftOut: { help: "Lines that MONITOR dropped.",
    info: "monitor_lines_left_out", prometheus: "mayfly_monitor_lines_left_out_total" },
  loopLagMs: {},
  loopLagSamples: {},
  loopLagMsMaxNow: { help: "Highest event loop lag of any worker in the last second.",
    info: { event_loop_lag_ms_max: fixed(3) }, history: "loopLagMsMax" },

  expirySweepMs: { help: "Time spent on active expiry.",
    info: { expire_cycle_cpu_milliseconds: Math.round }, prometheus: "mayfly_expiry_sweep_seconds_total", unit: "ms" },
  expirySlicesCut: { help: "Active expiry cycles that reached their time limit.",
    info: "expired_time_cap_reached_count", prometheus: "mayfly_expiry_slices_cut_total" },
  expiryLateMsMaxNow: {},

  messagesPublished: { help: "Published messages.",
    info: "messages_published", prometheus: "mayfly_messages_published_total", history: "messagesPerS" },
  messagesDelivered: { help: "Messages delivered, counted per subscriber.",
    info: "messages_delivered", prometheus: "mayfly_messages_delivered_total", history: "deliveredPerS" },
  messagesLeftOut: { help: "Keyspace events without space, whose subscribers were disconnected.", info: "keyspace_events_left_out" },

  // `upstream_rows.ts` publishes these while the model proxy is on.
  proxy2xx: {}, proxy3xx: {}, proxy4xx: {}, proxy5xx: {}, inference5xx: {}, inferenceOther: {},
  upstreamConnect: {}, upstreamCut: {}, upstreamTimeout: {}, upstream5xx: {}, upstream429: {},
  upstreamResponses: {}, proxyEnded: {}, proxyBroken: {}, proxyAbandoned: {},
  proxyRequestsNow: {}, proxyClientsNow: {},
} as const satisfies Record<string, MetricNames>;

/** Counters that are kept separately for each value of a label that is only known at run time. */
export interface LabelledRows<Name extends string = string> {
  readonly label: string;
  /** Each worker keeps this many values. It counts further ones under `OTHER`. */
  readonly valuesMax: number;
  readonly valueBytesMax: number;
  /** Label values whose slots are allocated first, so that they are never counted as `OTHER`. */
  readonly reserved?: readonly string[];
  readonly section: string;
  /** The name of a value's INFO line. */
  readonly line?: (value: string, index: number) => string;
  /** The INFO field that shows the label's value, if the line's name does not include the value. */
  readonly valueField?: string;
  readonly counters: Readonly<Record<Name, MetricNames>>;
}

/**
 * The labelled counters, which are incremented with `metrics.labelled.name.add(value, counter)`.
 */
// deno-fmt-ignore
export const LABELLED_ROWS = {
  errors: {
    label: "kind", valuesMax: ERROR_CODES_MAX, valueBytesMax: ERROR_CODE_BYTES_MAX,
    reserved: ["ERR", "WRONGTYPE", "OOM", "NOAUTH", "WRONGPASS", "NOPERM", "LOADING", "NOPROTO", "BUSYKEY", "MISCONF",
      "EXECABORT", "NOSCRIPT", "MOVED", "READONLY", "CLUSTERDOWN", "TRYAGAIN", "CROSSSLOT"],
    section: "Errorstats", line: (code) => `errorstat_${code}`,
    counters: {
      count: { help: "Error replies by error code.", info: "count", prometheus: "mayfly_error_replies_total" },
    },
  },
  models: {
    label: "model", valuesMax: MODEL_LABELS_MAX, valueBytesMax: MODEL_LABEL_BYTES_MAX,
    section: "Proxy", line: (_, i) => `proxy_model${i}`, valueField: "name", counters: MODEL_COUNTERS,
  },
  // upstream_rows.ts reports these in INFO, with their texts.
  reasons: {
    label: "reason", valuesMax: REASON_KINDS.length + 64, valueBytesMax: 136, reserved: REASON_KINDS, section: "Proxy",
    counters: {
      count: { help: "Misses, bypasses and unstored answers of the proxy, by reason.", prometheus: "mayfly_proxy_miss_reasons_total" },
    },
  },
  tables: {
    label: "table", valuesMax: TABLE_LABELS_MAX, valueBytesMax: TABLE_LABEL_BYTES_MAX, section: "Stats",
    counters: {
      hits: { help: "IDs that TABLE.GET found, in all databases. Beyond 256 tables, the label is OTHER.", prometheus: "mayfly_table_hits_total" },
      misses: { help: "IDs that TABLE.GET did not find.", prometheus: "mayfly_table_misses_total" },
      diskReads: { help: "Pages that were read from the files of versions that are not resident, including those in the kernel's cache.", prometheus: "mayfly_table_disk_reads_total" },
    },
  },
} as const satisfies Record<string, LabelledRows>;
