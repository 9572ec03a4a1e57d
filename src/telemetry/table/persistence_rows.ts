// The metrics of the WAL and of snapshots. In Redis's field names, the AOF is the WAL and the RDB
// file is a snapshot.
import { monotonicMs, toWallMs } from "../../clock.ts";
import { ProcessState } from "../../config/settings.ts";
import { FSYNC_NAMES, type LogNumber } from "../../wal/wal_state.ts";
import { DURATION_EDGES_S } from "../histogram.ts";
import type { MetricSource } from "../metric_source.ts";
import {
  type Distribution,
  group,
  type MetricGroup,
  ratio,
  section,
  zeros,
} from "./metric_group.ts";
import { fixed, plain } from "./metric_names.ts";

const wal = (name: LogNumber) => (s: MetricSource) => s.wal(name);
const usec = (ms: number) => Math.round(ms * 1000);
const status = (isOk: number) => isOk ? "ok" : "err";
const isLoading = (s: MetricSource) => s.services.settings.state === ProcessState.STARTING;
const hasSnapshot = (s: MetricSource) => s.wal("snapshots") > 0;

/**
 * Returns the time since the WAL timestamp `name`, or null if that is 0 because nothing is under
 * way.
 */
function msSince(s: MetricSource, name: LogNumber, nowMs: number = s.nowMs): number | null {
  const sinceMs = s.wal(name);
  return sinceMs === 0 ? null : Math.max(0, nowMs - sinceMs);
}

/**
 * Returns the fsync histogram. Its buckets end at DURATION_EDGES_S, and one more holds the rest.
 */
function syncDurations(s: MetricSource): Distribution {
  let count = 0;
  const counts = [...s.services.ring!.syncTimes()].map((each) => count += each);
  return { edgesS: DURATION_EDGES_S, counts, count, sumS: s.wal("syncMsTotal") / 1000 };
}

// deno-fmt-ignore
export const PERSISTENCE_GROUPS: readonly MetricGroup[] = [
  section("Persistence", [
    { read: (s) => isLoading(s) ? 1 : 0, info: "loading" },
    { read: (s) => isLoading(s) ? s.wal("loadPercent") : null, info: { loading_loaded_perc: fixed(2) } },
    // A snapshot covers the records before its sequence.
    { read: (s) => Math.max(0, s.wal("sequence") - Math.max(0, s.wal("snapshotSequence") - 1)), info: "rdb_changes_since_last_save" },
    { read: (s) => s.services.ring?.isSnapshotPending ? 1 : 0, info: { rdb_bgsave_in_progress: plain, aof_rewrite_in_progress: plain } },
    { read: (s) => Math.floor((s.wal("snapshotAtMs") || s.services.startedAtMs) / 1000), info: "rdb_last_save_time" },
    { help: "`err` after a snapshot that failed or could not start.", read: (s) => s.wal("snapshotOk") >= 0 ? 1 : 0,
      info: { rdb_last_bgsave_status: status, aof_last_bgrewrite_status: status } },
    { read: (s) => hasSnapshot(s) ? Math.round(s.wal("snapshotMs") / 1000) : -1,
      info: { rdb_last_bgsave_time_sec: plain, aof_last_rewrite_time_sec: plain } },
    { read: (s) => Math.floor((msSince(s, "snapshotRunningSinceMs") ?? -1) / 1000),
      info: { rdb_current_bgsave_time_sec: plain, aof_current_rewrite_time_sec: plain } },
    { read: wal("snapshots"), info: { rdb_saves: plain, aof_rewrites: plain } },
    { read: wal("loadedEntries"), info: "rdb_last_load_keys_loaded" },
    { read: (s) => s.services.ring === null ? 0 : 1, info: { aof_enabled: plain, persistence: (isOn) => isOn ? "on" : "off" } },
    { read: (s) => s.services.ring?.isFailed ? "err" : "ok", info: "aof_last_write_status" },
    { help: "Mean number of writes, from all clients, that shared one write to the WAL.",
      read: ({ services: { ring } }) => ring === null ? 0 : ratio(ring.sinceReset("writes"), ring.sinceReset("frames")),
      info: { writes_per_wal_write: fixed(2) }, stats: "writes_per_wal_write" },
    { help: "Mean number of writes that shared one fsync.",
      read: ({ services: { ring } }) => ring === null ? 0 : ratio(ring.sinceReset("syncedWrites"), ring.sinceReset("syncs")),
      info: { writes_per_fsync: fixed(2) }, stats: "writes_per_fsync" },
    { help: "An upper bound on the size of a snapshot of the present keys.",
      read: (s) => s.services.ring === null && s.services.cluster === null ? null : s.store.snapshotBytesMax(),
      info: "snapshot_max_bytes", prometheus: "mayfly_snapshot_max_bytes" },
    ...zeros(`async_loading current_cow_peak current_cow_size current_cow_size_age rdb_last_cow_size
      aof_rewrite_scheduled aof_last_cow_size`),
  ]),
  group({ section: "Persistence", items: (s) => s.services.ring === null ? [] : [s], rows: [
    { read: (s) => s.wal("sizeBytes") + s.wal("segmentBytes"), info: "aof_current_size" },
    { read: () => 0, info: "aof_pending_rewrite" },
    { help: "1 while the WAL cannot be written.", read: (s) => Number(s.services.ring!.isFailed === true), prometheus: "mayfly_log_failed" },
    { help: "Bytes of the WAL that have not been synced.", read: wal("unsyncedBytes"),
      info: "aof_buffer_length", prometheus: "mayfly_log_unsynced_bytes", dashboard: "log.unsyncedBytes" },
    { read: (s) => s.wal("unsyncedSinceMs") === 0 ? 0 : 1, info: "aof_pending_bio_fsync" },
    { read: (s) => FSYNC_NAMES[s.services.ring!.fsync], info: "log_fsync" },
    { read: wal("sequence"), info: "log_sequence" },
    { read: wal("syncedSequence"), info: "log_synced_sequence" },
    { help: "Batches written to the WAL.", read: wal("frames"),
      info: "log_frames", prometheus: "mayfly_log_batches_total", history: "logFramesPerS" },
    { help: "Records written to the WAL.", read: wal("groups"), prometheus: "mayfly_log_records_total", history: "logRecordsPerS" },
    { help: "Writes in those records. Divide its rate by that of batches or fsyncs to see how many share one.",
      read: wal("writes"), info: "log_writes", prometheus: "mayfly_log_writes_total" },
    { help: "Bytes written to the WAL.", read: wal("bytes"),
      info: "log_bytes", prometheus: "mayfly_log_written_bytes_total", history: "logBytesPerS" },
    { read: wal("syncs"), info: "log_syncs" },
    { read: wal("syncsInPlace"), info: "log_syncs_in_place" },
    { read: (s) => ratio(s.wal("syncMsTotal"), s.wal("syncs")), info: { log_sync_usec_avg: usec } },
    { read: wal("syncMsLast"), info: { log_sync_usec_last: usec } },
    { help: "Duration of fsync on the WAL.", read: syncDurations, prometheus: "mayfly_log_fsync_duration_seconds", type: "histogram" },
    { help: "Age of the oldest change that has not been synced.", read: (s) => msSince(s, "unsyncedSinceMs", monotonicMs()) ?? 0,
      info: { log_unsynced_age_ms: Math.round }, prometheus: "mayfly_log_unsynced_age_seconds", unit: "ms" },
    { help: "WAL write failures.", read: wal("failures"), info: "log_failures", prometheus: "mayfly_log_failures_total" },
    { read: (s) => s.services.ring!.isFailed ? s.services.ring!.reason : null, info: "log_error" },
    { read: wal("loadMs"), info: { log_load_usec: usec } },
    { read: wal("cutBytes"), info: "log_cut_bytes" },
    { help: "Snapshots that failed or could not start.", read: wal("snapshotFailures"),
      info: "snapshot_failures", prometheus: "mayfly_snapshot_failures_total" },
    { read: wal("snapshotSequence"), info: "snapshot_sequence" },
    { read: wal("snapshotBytes"), info: { snapshot_bytes: plain, aof_base_size: plain } },
    { read: wal("snapshotEntries"), info: "snapshot_entries" },
    { read: wal("snapshotMs"), info: { snapshot_usec: usec } },
    { help: "Duration of the last snapshot.", read: (s) => hasSnapshot(s) ? s.wal("snapshotMs") : null,
      prometheus: "mayfly_snapshot_duration_seconds", unit: "ms" },
    { help: "Time since the last snapshot was finished.",
      read: (s) => hasSnapshot(s) ? Math.max(0, toWallMs(s.nowMs) - s.wal("snapshotAtMs")) : null,
      prometheus: "mayfly_snapshot_age_seconds", unit: "ms" },
    { read: (s) => hasSnapshot(s) ? s.wal("snapshotAtMs") : null, dashboard: "log.snapshotAtMs" },
  ] }),
];
