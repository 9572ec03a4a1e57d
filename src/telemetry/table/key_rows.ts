// The metrics of keys: databases, expiry, namespaces and search indexes.
import type { MetricSource } from "../metric_source.ts";
import { namespaceNumbers } from "../namespace_numbers.ts";
import { group, type MetricGroup, section, sumOf, total } from "./metric_group.ts";
import { fixed, quoted } from "./metric_names.ts";

const forecast = (s: MetricSource) => s.services.metrics.forecast.byHorizon();
const ttls = (s: MetricSource) => s.services.metrics.ttls;

/**
 * Returns how late expiry is: the longest delay of a deletion in the last second, or the time that
 * an existing key is overdue, whichever is more.
 */
function expiryLagMs(s: MetricSource): number {
  let lagMs = s.counter("expiryLateMsMaxNow");
  for (const shard of s.store.shards) {
    const earliestMs = s.store.earliestExpiryMs(shard);
    if (earliestMs !== 0) lagMs = Math.max(lagMs, s.nowMs - earliestMs);
  }
  return lagMs;
}

// deno-fmt-ignore
export const KEY_GROUPS: readonly MetricGroup[] = [
  group({ section: "Keyspace", items: (s) => s.databases,
    labels: { db: (db) => db.number }, line: (db) => db.entries > 0 ? `db${db.number}` : null, rows: [
    { help: "Keys by database.", read: (db) => db.entries, info: "keys", prometheus: "mayfly_keys" },
    { help: "Keys with a TTL.", read: (db) => db.expiring, info: "expires", prometheus: "mayfly_expiring_keys" },
    { help: "Mean TTL in milliseconds, from a sample of the keys.",
      read: (db, s) => db.expiring === 0 ? 0 : ttls(s).meanTtlMs(db.stored, s.nowMs), info: "avg_ttl" },
    { help: "Hashes with field TTLs, from the same sample.",
      read: (db, s) => Math.min(db.entries, ttls(s).hashesWithFieldTtls(db.stored)), info: "subexpiry" },
  ] }),
  section("Stats", [
    { help: "Keys in all databases.", read: (s) => sumOf(s.databases, (db) => db.entries), stats: "keys", history: "keys" },
    { read: (s) => sumOf(s.databases, (db) => db.expiring), stats: "keys_with_expiry" },
    { help: "Expired keys that were deleted.", read: total("expired"),
      info: "expired_keys", stats: "expired_keys", prometheus: "mayfly_expired_keys_total", history: "expiredPerS", dashboard: "expiredKeys" },
    { read: total("expiredActively"), info: "expired_keys_active" },
    { help: "Expired hash fields that were deleted.", read: total("expiredFields"),
      info: "expired_subkeys", prometheus: "mayfly_expired_fields_total" },
    { read: total("expiredFieldsActively"), info: "expired_subkeys_active" },
    { help: "Longest delay between a key's expiry and its deletion.", read: expiryLagMs,
      info: { expiry_lag_ms: Math.round }, stats: "expiry_lag_ms", prometheus: "mayfly_expiry_lag_seconds", unit: "ms" },
    { help: "Fraction of keys that have expired and await deletion.", read: (s) => s.store.dueFraction(s.nowMs),
      info: { expired_stale_perc: (part) => (part * 100).toFixed(2) }, stats: { expired_stale_percent: (part) => part * 100 },
      prometheus: "mayfly_expired_stale_ratio" },
    { read: (s) => Object.fromEntries(forecast(s).map(({ horizon, keys, bytes }) => [horizon, { keys, bytes }])), stats: "expiry_forecast" },
  ]),
  group({ section: "Expiry", items: forecast, labels: { within: (it) => it.seconds }, line: (it) => `expiring_within_${it.horizon}`, rows: [
    { help: "Estimated keys that expire within this many seconds.",
      read: (it) => it.keys, info: "keys", prometheus: "mayfly_expiring_soon_keys" },
    { help: "Estimated memory of keys that expire within this many seconds.",
      read: (it) => it.bytes, info: "bytes", prometheus: "mayfly_expiring_soon_bytes" },
  ] }),
  group({ section: "Namespaces", items: (s) => namespaceNumbers(s.services, s.store), labels: { namespace: (it) => it.name },
    line: (_, i) => `namespace${i}`, dashboard: "namespaces", rows: [
    { read: (it) => quoted(it.name), info: "name" },
    { help: "Estimated keys by namespace.",
      read: (it) => it.keys, info: "keys", prometheus: "mayfly_namespace_keys" },
    { help: "Estimated memory by namespace.",
      read: (it) => it.bytes, info: "bytes", prometheus: "mayfly_namespace_bytes" },
    { help: "Estimated hits of the most used namespaces. A namespace is the key up to its first colon.",
      read: (it) => it.hits, info: "hits", prometheus: "mayfly_namespace_hits_total" },
    { help: "Misses by namespace; estimated.", read: (it) => it.misses, info: "misses", prometheus: "mayfly_namespace_misses_total" },
    { help: "Mean time to compute a value under a lease, or of the proxy's calls.", read: (it) => it.computeS,
      info: { model_call_ms: (seconds) => Math.round(seconds * 1000) }, prometheus: "mayfly_namespace_model_call_seconds" },
    { help: "Estimated model time saved: the hits multiplied by the mean call time, or the sum of the proxy's models.", read: (it) => it.savedS,
      info: { model_s_saved: Math.round }, prometheus: "mayfly_namespace_model_seconds_saved" },
    { help: "Values that clients computed and stored under a lease, or the proxy's calls.",
      read: (it) => it.modelCalls, info: "model_calls", prometheus: "mayfly_namespace_model_calls_total" },
    { help: "Hits in namespaces whose values are computed under leases, estimated; or the calls that the proxy has saved.",
      read: (it) => it.savedCalls, info: "model_calls_saved", prometheus: "mayfly_namespace_model_calls_saved" },
    { help: "Active leases, explicit and implicit.", read: (it) => it.leases, info: "leases", prometheus: "mayfly_namespace_leases" },
    { help: "Reads that are waiting for a lease to end.",
      read: (it) => it.waiters, info: "waiters", prometheus: "mayfly_namespace_waiters" },
    { help: "Reads that waited for another client's value instead of missing.",
      read: (it) => it.coalesced, info: "coalesced", prometheus: "mayfly_namespace_coalesced_reads_total" },
    { help: "Reads that got a stale value while another client refreshed it.",
      read: (it) => it.staleHits, info: "stale_hits", prometheus: "mayfly_namespace_stale_hits_total" },
    { read: (it) => quoted(it.rules.join(" ").replaceAll("=", " ")), info: "rule" },
  ] }),
  group({ items: (s) => namespaceNumbers(s.services, s.store).flatMap(({ name, rules }) => rules.map((rule) => ({ name, rule }))),
    labels: { namespace: (it) => it.name, rule: (it) => it.rule }, rows: [
    { help: "1 for each cache rule that applies to keys of the namespace.", read: () => 1, prometheus: "mayfly_namespace_rule" },
  ] }),
  section("Search", [
    { read: (s) => s.indexes.length, info: "search_number_of_indexes" },
    { read: (s) => sumOf(s.indexes, (it) => it.bytes), info: "search_used_memory_indexes", dashboard: "memory.searchBytes" },
    { read: (s) => sumOf(s.indexes, (it) => it.searches), info: "search_total_queries_processed" },
    { read: (s) => sumOf(s.indexes, (it) => it.searchTimeUs) / 1000, info: { search_total_query_execution_time_ms: Math.round } },
  ]),
  group({ section: "Search", items: (s) => s.indexes, labels: { index: (it) => it.name, db: (it) => it.database },
    line: (_, i) => `search_index${i}`, dashboard: "indexes", rows: [
    { read: (it) => quoted(it.name), info: "name" },
    { read: (it) => it.database, info: "db" },
    { help: "Documents by search index.", read: (it) => it.hashes, info: "documents", prometheus: "mayfly_search_index_documents" },
    { help: "Memory by search index.", read: (it) => it.bytes, info: "bytes", prometheus: "mayfly_search_index_bytes" },
    { help: "Queries by search index.", read: (it) => it.searches, info: "queries", prometheus: "mayfly_search_index_queries_total" },
    { help: "Time spent on queries.",
      read: (it) => it.searchTimeUs, info: "usec", prometheus: "mayfly_search_index_query_seconds_total", unit: "us" },
    { read: (it) => it.searchTimeUs / Math.max(1, it.searches), info: { usec_per_query: fixed(2) } },
    { help: "Documents that did not fit the schema.",
      read: (it) => it.failures, info: "failures", prometheus: "mayfly_search_index_failures_total" },
  ] }),
];
