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

/** The unit tests that take the most CPU, which is several seconds each. */
export const COSTLY_UNIT_TESTS: readonly string[] = [
  "cli/transfer/moved_entries",
  "cluster/migration/slot_manager",
  "cluster/routing/forwarded_batches",
  "cluster/routing/row_forwarding",
  "commands/hashes/row_ttls",
  "commands/hashes/shared_names",
  "commands/hashes/shorter_values",
  "commands/rows/row_commands",
  "commands/search/glide_replies",
  "config/any_text",
  "config/config_rewrite",
  "config/memory_plan",
  "engine/admission_shortcuts",
  "engine/declared_caches",
  "engine/lasting_keys",
  "engine/long_deletes",
  "engine/swapped_reads",
  "persistence/absent_names",
  "persistence/row_blocks",
  "persistence/snapshot_bounds",
  "protocol/line_parser",
  "proxy/answer_terms",
  "proxy/call_simulation",
  "proxy/output_reader",
  "proxy/vector_doubts",
  "proxy/vllm_watch",
  "proxy/watch_timing",
  "search/equal_vectors",
  "server/http/restricted_reads",
  "server/http/sockets/backpressure",
  "store/eviction/evictable_estimate",
  "store/schema_table",
].map((name) => `tests/unit/${name}_test.ts`);

export function isBasic(file: TestFile): boolean {
  if (isUnit(file)) return !COSTLY_UNIT_TESTS.includes(file.path);
  return BASIC_END_TO_END.includes(file.path);
}
