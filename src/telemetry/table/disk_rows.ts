// The metrics of the disk cache. There are none while it is off.
import { DISK_EVICTION_CAUSES, type DiskCounter } from "../../store/store.ts";
import { DURATION_EDGES_S, Latency } from "../histogram.ts";
import type { MetricSource } from "../metric_source.ts";
import { type Distribution, group, type MetricGroup } from "./metric_group.ts";
import { fixed, withHuman } from "./metric_names.ts";

const DAY_MS = 86_400_000;
/** The shortest uptime from which a daily rate is extrapolated. Less would say little. */
const RATE_MS_MIN = 60_000;

const count = (name: DiskCounter) => (s: MetricSource) => s.store.disk.counter(name);

function readLatency({ store: { disk } }: MetricSource): Latency {
  const counts = Float64Array.from(disk.latency, Number);
  return new Latency(counts, disk.counter("readNs"), counts.reduce((sum, each) => sum + each, 0));
}

function readDurations(s: MetricSource): Distribution {
  const latency = readLatency(s), { count, sumNs } = latency;
  return { edgesS: DURATION_EDGES_S, counts: latency.cumulativeCounts(), count, sumS: sumNs / 1e9 };
}

function bytesPerDay({ store, services, nowMs }: MetricSource): number {
  const upMs = Math.max(RATE_MS_MIN, nowMs - services.startedAtMs);
  return Math.round(store.disk.writtenBytesEver * DAY_MS / upMs);
}

// deno-fmt-ignore
export const DISK_GROUPS: readonly MetricGroup[] = [
  group<MetricSource>({ section: "Disk", items: (s) => s.store.disk.status === "off" ? [] : [s], rows: [
    { help: "State of the disk cache: ok, failed, write-limit or full.", read: (s) => s.store.disk.status,
      info: "disk_cache_status", dashboard: "disk.status" },
    { help: "1 if the disk cache cannot be written.", read: (s) => Number(s.store.disk.status === "failed"),
      prometheus: "mayfly_disk_cache_failed" },
    { help: "Size of the disk cache.", read: (s) => s.store.disk.capacityBytes,
      info: withHuman("disk_cache_size"), prometheus: "mayfly_disk_cache_size_bytes", dashboard: "disk.sizeBytes" },
    { help: "Values in the disk cache that still have a key.", read: (s) => s.store.diskTotals().valueBytes,
      info: withHuman("disk_cache_used"), prometheus: "mayfly_disk_cache_used_bytes", dashboard: "disk.usedBytes" },
    { help: "Keys whose value is on disk.", read: (s) => s.store.diskTotals().values,
      info: "disk_cache_keys", prometheus: "mayfly_disk_cache_keys", dashboard: "disk.keys" },
    { help: "Hits that needed no read from disk.", read: (s) => Math.max(0, s.counter("hits") - s.store.disk.counter("hits")),
      info: "disk_cache_memory_hits", prometheus: "mayfly_disk_cache_memory_hits_total", dashboard: "disk.memoryHits" },
    { help: "Hits whose value was read from disk.", read: count("hits"),
      info: "disk_cache_hits", prometheus: "mayfly_disk_cache_hits_total", dashboard: "disk.hits" },
    { help: "Time to read and check a value from disk, including the wait for other reads.", read: readDurations,
      prometheus: "mayfly_disk_cache_read_duration_seconds", type: "histogram" },
    { help: "Median time of a read from disk.", read: (s) => readLatency(s).percentileUs(0.5),
      info: { disk_cache_read_p50_usec: fixed(0) }, dashboard: "disk.readUsP50" },
    { help: "99th percentile of the time of a read from disk.", read: (s) => readLatency(s).percentileUs(0.99),
      info: { disk_cache_read_p99_usec: fixed(0) }, dashboard: "disk.readUsP99" },
    { help: "Values read from disk, in bytes.", read: count("readBytes"),
      info: "disk_cache_read_bytes", prometheus: "mayfly_disk_cache_read_bytes_total" },
    { help: "Values moved to disk.", read: count("demotions"),
      info: "disk_cache_demotions", prometheus: "mayfly_disk_cache_demotions_total" },
    { help: "Values moved back to memory.", read: count("promotions"),
      info: "disk_cache_promotions", prometheus: "mayfly_disk_cache_promotions_total" },
    { help: "Values moved to disk, in bytes.", read: count("storedBytes"),
      info: "disk_cache_stored_bytes", prometheus: "mayfly_disk_cache_stored_bytes_total" },
    { help: "Bytes written to the disk cache's file, including headers and padding.", read: count("writtenBytes"),
      info: "disk_cache_written_bytes", prometheus: "mayfly_disk_cache_written_bytes_total" },
    { help: "Bytes rewritten to keep values when the ring wraps.", read: count("carriedBytes"),
      info: "disk_cache_carried_bytes", prometheus: "mayfly_disk_cache_carried_bytes_total" },
    { help: "Bytes written to the disk cache per day, averaged since the start.", read: bytesPerDay,
      info: withHuman("disk_cache_written_per_day"), dashboard: "disk.writtenBytesPerDay" },
    { help: "Bytes written to the disk cache per day, divided by the size of its file system.",
      read: (s) => bytesPerDay(s) / Math.max(1, s.store.disk.driveBytes), info: { disk_cache_drive_writes_per_day: fixed(3) },
      prometheus: "mayfly_disk_cache_drive_writes_per_day", dashboard: "disk.driveWritesPerDay" },
    { help: "Times that a write waited for values to move to disk.", read: count("writeWaits"),
      info: "disk_cache_write_waits", prometheus: "mayfly_disk_cache_write_waits_total" },
    { help: "Failed writes to the disk cache.", read: count("writeErrors"),
      info: "disk_cache_write_errors", prometheus: "mayfly_disk_cache_write_errors_total" },
    ...DISK_EVICTION_CAUSES.map((cause, i) => ({
      ...i === 0 ? { help: "Keys evicted although the disk cache is on, by cause." } : {}, read: count(cause),
      info: `disk_cache_evicted_${cause}`, prometheus: "mayfly_disk_cache_evicted_keys_total", labels: { cause },
      dashboard: `disk.evicted_${cause}`,
    })),
  ] }),
];
