// The short files that `deno task test` runs, in at most 240 CPU seconds. `test:short` runs them all.
import { isUnit, type TestFile } from "./test_suites.ts";

/** One file for each protocol and each main job. */
export const BASIC_END_TO_END: readonly string[] = [
  // RESP and plain text
  "e2e/tcp/protocol",
  // HTTP and WebSocket
  "e2e/http/http",
  "e2e/tables/table_reading",
  "e2e/proxy/answers",
  // The README's first command, and a restart
  "e2e/packaging/smoke",
].map((name) => `tests/${name}_test.ts`);

/** The unit tests that take the most CPU, which is about two seconds or more each. */
export const COSTLY_UNIT_TESTS: readonly string[] = [
  "bytes/decimal_feature",
  "cli/transfer/moved_entries",
  "cluster/migration/slot_manager",
  "cluster/routing/forwarded_batches",
  "cluster/routing/row_forwarding",
  "commands/connection/client_tracking",
  "commands/hashes/row_ttls",
  "commands/hashes/shared_names",
  "commands/hashes/shorter_values",
  "commands/json/json_commands",
  "commands/reply_memory",
  "commands/rows/column_commands",
  "commands/rows/row_commands",
  "commands/search/default_dialect",
  "commands/search/glide_replies",
  "config/any_text",
  "config/config_rewrite",
  "config/memory_plan",
  "engine/admission_shortcuts",
  "engine/declared_caches",
  "engine/documented_caches",
  "engine/lasting_keys",
  "engine/long_deletes",
  "engine/long_mget",
  "engine/scripts",
  "engine/swapped_reads",
  "persistence/absent_names",
  "persistence/early_rows",
  "persistence/extended_ttls",
  "persistence/row_blocks",
  "persistence/snapshot_bounds",
  "protocol/line_parser",
  "proxy/answer_terms",
  "proxy/batch_phases",
  "proxy/binary_answers",
  "proxy/call",
  "proxy/call_simulation",
  "proxy/doubtful_answers",
  "proxy/formats",
  "proxy/inputs_along",
  "proxy/model_noise",
  "proxy/output_reader",
  "proxy/proxy_service",
  "proxy/recordings",
  "proxy/request_mask",
  "proxy/secret_mask",
  "proxy/stored_answers",
  "proxy/vector_doubts",
  "proxy/vllm_watch",
  "proxy/watch_timing",
  "search/equal_vectors",
  "search/query",
  "server/http/client_rules",
  "server/http/restricted_reads",
  "server/http/routes",
  "server/http/sockets/backpressure",
  "store/eviction/access",
  "store/eviction/evictable_estimate",
  "store/eviction/needless_eviction",
  "store/schema_table",
].map((name) => `tests/unit/${name}_test.ts`);

export function isBasic(file: TestFile): boolean {
  if (isUnit(file)) return !COSTLY_UNIT_TESTS.includes(file.path);
  return BASIC_END_TO_END.includes(file.path);
}
