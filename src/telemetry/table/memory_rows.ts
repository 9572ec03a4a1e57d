// The metrics of memory and eviction.
import { ADMISSIONS, EVICTION_POLICIES, isAllKeys } from "../../config/eviction_policies.ts";
import { readHostFacts } from "../../process/host.ts";
import { memoryRemedies, WARNING_SHARE } from "../memory_warning.ts";
import type { MetricSource } from "../metric_source.ts";
import { group, type MetricGroup, ratio, section, sumOf, total, zeros } from "./metric_group.ts";
import { fixed, percent, plain, withHuman } from "./metric_names.ts";

let systemBytes = 0;

const used = (s: MetricSource) => s.totals.usedBytes;
const peak = (s: MetricSource) => s.services.metrics.peakBytes(used(s));
const dataset = (s: MetricSource) => Math.max(0, used(s) - s.totals.indexBytes);
const buffers = (s: MetricSource) => s.counter("inputBytesNow") + s.counter("outputBytesNow");

function runtimeBytes(s: MetricSource): number {
  const { usedBytes, freePageBytes, admissionBytes, logWaitingBytes, clientValueBytes } = s.totals;
  const known = usedBytes + freePageBytes + admissionBytes + logWaitingBytes + clientValueBytes;
  return Math.max(0, s.rssBytes - known - buffers(s));
}

const decoder = new TextDecoder("latin1");
/** The last count for a table of libraries, whose sources may be megabytes long. */
const functionCounts = new WeakMap<object, { changes: number; count: number }>();

/**
 * Counts the functions by searching the libraries' source, so that INFO does not load the Lua
 * interpreter.
 */
function functionCount({ store: { functions } }: MetricSource): number {
  const { changes } = functions, known = functionCounts.get(functions);
  if (known?.changes === changes) return known.count;
  const count = sumOf(functions.names, (name) => {
    const text = decoder.decode(functions.find(name) ?? new Uint8Array());
    return text.match(/\bregister_function\b/g)?.length ?? 0;
  });
  functionCounts.set(functions, { changes, count });
  return count;
}

// deno-fmt-ignore
export const MEMORY_GROUPS: readonly MetricGroup[] = [
  section("Memory", [
    { help: "Memory used by keys, values, the index and tables.", read: used, info: withHuman("used_memory"),
      stats: { used_memory_bytes: plain, used_memory_mb: (bytes) => bytes / 1024 ** 2 },
      prometheus: "mayfly_memory_used_bytes", history: "usedBytes", dashboard: "memory.usedBytes" },
    { help: "Resident memory of the process.", read: (s) => s.rssBytes, info: withHuman("used_memory_rss"), stats: "rss_bytes",
      prometheus: "mayfly_memory_resident_bytes", history: "rssBytes", dashboard: "memory.rssBytes" },
    { help: "Peak of used memory, sampled every second and at each report.", read: peak,
      info: withHuman("used_memory_peak"), prometheus: "mayfly_memory_peak_bytes" },
    { read: (s) => ratio(used(s), peak(s)), info: { used_memory_peak_perc: percent } },
    { help: "Memory of the index.", read: total("indexBytes"), info: { used_memory_overhead: plain, used_memory_index: plain },
      prometheus: "mayfly_memory_index_bytes", dashboard: "memory.indexBytes" },
    { help: "Memory of the resident versions of tables, which gives way to writes.", read: total("residentBytes"),
      info: "used_memory_tables", prometheus: "mayfly_memory_tables_bytes" },
    { read: dataset, info: "used_memory_dataset" },
    { read: (s) => ratio(dataset(s), used(s)), info: { used_memory_dataset_perc: percent } },
    { help: "Memory available to the process. In a container, its limit.",
      read: () => systemBytes ||= readHostFacts().memoryBytes, info: withHuman("total_system_memory") },
    { read: (s) => s.store.scripts.usedBytes + s.store.functions.usedBytes, info: withHuman("used_memory_scripts") },
    { read: (s) => s.store.scripts.usedBytes, info: "used_memory_scripts_eval" },
    { read: (s) => s.store.functions.usedBytes, info: "used_memory_functions" },
    { read: (s) => s.store.scripts.size, info: "number_of_cached_scripts" },
    { read: (s) => s.store.functions.size, info: "number_of_libraries" },
    { read: functionCount, info: "number_of_functions" },
    { help: "The maxmemory limit.", read: (s) => s.services.settings.maxmemoryBytes, info: withHuman("maxmemory"),
      stats: "maxmemory_bytes", prometheus: "mayfly_memory_limit_bytes", history: "limitBytes", dashboard: "memory.limitBytes" },
    { help: "Used memory that eviction cannot free, estimated every second.", read: (s) => s.services.metrics.unevictableBytes,
      info: "used_memory_unevictable", prometheus: "mayfly_memory_unevictable_bytes", dashboard: "memory.unevictableBytes" },
    { read: (s) => s.services.metrics.unevictableBytes / s.services.settings.maxmemoryBytes > WARNING_SHARE ? 1 : 0,
      dashboard: "memory.isNearlyFull" },
    { read: (s) => memoryRemedies(isAllKeys(s.services.settings.evictionPolicy)), dashboard: "memory.remedies" },
    { read: (s) => s.counter("outOfMemory"), history: "refusedPerS", dashboard: "memory.refusedWrites" },
    { read: (s) => s.store.account.overdraftBytes, info: "maxmemory_overdraft" },
    { read: (s) => s.store.account.atomicLimitBytes, info: "maxmemory_hard_limit" },
    { read: (s) => EVICTION_POLICIES[s.services.settings.evictionPolicy], info: "maxmemory_policy" },
    { read: (s) => ADMISSIONS[s.services.settings.admission], info: "admission", stats: "admission" },
    { help: "Resident memory divided by used memory.", read: (s) => ratio(s.rssBytes, used(s)),
      info: { mem_fragmentation_ratio: fixed(2) }, prometheus: "mayfly_memory_fragmentation_ratio" },
    { read: (s) => s.rssBytes - used(s), info: "mem_fragmentation_bytes" },
    { read: buffers, info: { mem_clients_normal: plain, buffers_bytes: plain } },
    { help: "Deleted large collections and flushed keys that are still being freed.", read: total("lazyFreePending"),
      info: "lazyfree_pending_objects" },
    { read: total("lazyFreed"), info: "lazyfreed_objects" },
    { read: () => "mayfly-slab", info: "mem_allocator" },
    { read: total("pageBytes"), info: "used_memory_pages" },
    { help: "Free space inside pages that are in use.", read: total("freeSlotBytes"),
      info: "used_memory_free_slots", prometheus: "mayfly_memory_free_slot_bytes", dashboard: "memory.freeSlotBytes" },
    { help: "Free pages that have been used before.", read: total("freePageBytes"),
      info: "free_page_bytes", prometheus: "mayfly_memory_free_page_bytes", dashboard: "memory.freePageBytes" },
    { read: total("pinnedBlocks"), info: "pinned_blocks" },
    { read: total("recordsMoved"), info: "records_moved" },
    { read: total("longChains"), stats: "long_chains" },
    { help: "Compressed values.", read: total("compressedValues"),
      info: "compressed_values", stats: "compressed_values", prometheus: "mayfly_compressed_values" },
    { help: "Memory saved by compression.", read: total("compressedSavedBytes"),
      info: "compressed_saved_bytes", stats: "compressed_saved_bytes", prometheus: "mayfly_compressed_saved_bytes" },
    { help: "Hashes that share their field names.", read: total("packedRows"),
      info: "packed_hashes", prometheus: "mayfly_packed_hashes" },
    { help: "Memory that their names and field TTLs would take unpacked.", read: total("sharedNameBytes"),
      info: "packed_hashes_saved_bytes", prometheus: "mayfly_packed_hashes_saved_bytes" },
    { help: "Shared lists of field names.", read: total("schemas"),
      info: "hash_schemas", prometheus: "mayfly_hash_schemas" },
    { help: "Memory of those lists, included in used memory.", read: total("schemaBytes"),
      info: "hash_schema_bytes", prometheus: "mayfly_hash_schema_bytes" },
    { help: "Memory of the frequency sketch, in addition to used memory.", read: total("admissionBytes"),
      info: "admission_bytes", prometheus: "mayfly_admission_bytes" },
    { help: "Large values that were replaced or evicted and wait for the WAL, in addition to used memory.",
      read: total("logWaitingBytes"), info: "log_waiting_bytes", prometheus: "mayfly_memory_log_waiting_bytes" },
    { help: "Limit for large values that wait for the WAL; writers block above it.",
      read: total("logWaitingBytesMax"), info: "log_waiting_bytes_max", prometheus: "mayfly_memory_log_waiting_limit_bytes" },
    { help: "Large values without a key that clients are sending or receiving, in addition to used memory.",
      read: total("clientValueBytes"), info: "client_value_bytes", prometheus: "mayfly_memory_client_value_bytes" },
    { help: "The rest of resident memory: the runtime, and each worker's Lua interpreter.", read: runtimeBytes, info: "runtime_bytes" },
    ...zeros(`used_memory_lua used_memory_vm_total mem_not_counted_for_evict mem_replication_backlog
      mem_total_replication_buffers mem_clients_slaves mem_cluster_links mem_aof_buffer active_defrag_running`),
  ]),
  section("Stats", [
    { help: "Evicted keys.", read: total("evicted"),
      info: "evicted_keys", stats: "evicted_keys", prometheus: "mayfly_evicted_keys_total", history: "evictedPerS", dashboard: "evictedKeys" },
    { help: "New keys that the admission filter rejected.", read: total("rejected"),
      info: "admission_rejected_keys", stats: "admission_rejected_keys", prometheus: "mayfly_admission_rejected_keys_total" },
    { help: "New keys that the admission filter accepted.", read: total("admitted"),
      info: "admission_admitted_keys", stats: "admission_admitted_keys", prometheus: "mayfly_admission_admitted_keys_total" },
  ]),
  group({ items: (s) => s.store.shardStats(), labels: { shard: (_, i) => i }, dashboard: "shards", rows: [
    { help: "Contended lock acquisitions.", read: (it) => it.lockWaits, prometheus: "mayfly_shard_lock_waits_total" },
    { help: "Lock-free reads that were retried.", read: (it) => it.readRetries, prometheus: "mayfly_shard_read_retries_total" },
    { help: "Keys by shard.", read: (it) => it.entries, prometheus: "mayfly_shard_keys" },
    { help: "Pages in use by shard.", read: (it) => it.pageBytes, prometheus: "mayfly_shard_page_bytes" },
  ] }),
];
