// The test files that `test:long` repeats in another environment, or lengthens on request.

export interface Variant {
  readonly name: string;
  readonly env: Readonly<Record<string, string>>;
  readonly paths: readonly string[];
}

const testsIn = (folder: string, names: readonly string[]): string[] =>
  names.map((name) => `tests/${folder}/${name}_test.ts`);

/** Repeated with Deno's public API in place of its internals, to test those fallbacks. */
const PUBLIC_RUNTIME_TESTS = testsIn("e2e", [
  "http/http",
  "http/http_limits",
  "proxy/answers",
  "proxy/front_end",
  "proxy/http2",
  "tcp/large_value",
  "tcp/large_value_memory",
  "tcp/last_reply",
  "tcp/protocol",
]);

/** Repeated on the other I/O back ends. */
const BACKEND_TESTS = testsIn("e2e", [
  "operations/ending",
  "operations/ending_faults",
  "proxy/front_end",
  "proxy/http2",
  "tcp/client_timeouts",
  "tcp/connections",
  "tcp/connections_load",
  "tcp/fair_turns",
  "tcp/large_value",
  "tcp/large_value_memory",
  "tcp/last_reply",
  "tcp/long_replies",
  "tcp/protocol",
  "tcp/reply_order",
  "tcp/slow_reader",
  "tcp/slow_reader_memory",
  "tcp/waiting_clients",
]);

/** The simulations with real threads, repeated with the memory barriers of arm64. */
const BARRIER_TESTS = testsIn("sim", [
  "eviction",
  "expiry",
  "hash",
  "lease",
  "ordered_tree",
  "ring",
  "shared_memory",
  "waiting",
]);

/** Repeated with all elements outside their home bank, as otherwise only those of huge keys are. */
const REMOTE_PART_TESTS = [
  ...testsIn("contract", ["commands", "generated_calls", "hash_fields"]),
  ...testsIn("fuzz", ["command_fuzz"]),
  ...testsIn("sim", ["hash", "lazy_free", "log_of_lists", "log_of_sorted_sets", "log_of_streams"]),
  ...testsIn("sim", ["long_fields", "long_names", "set", "sorted_set", "stream"]),
];

/** The length of each random loop that is longer with `--thorough`. */
export const THOROUGH_LOOPS: Readonly<Record<string, Variant["env"]>> = {
  "tests/contract/fuzz_test.ts": { MAYFLY_FUZZ_RUNS: "1500" },
  "tests/crash/disk_cache_crash_test.ts": { MAYFLY_DISK_CRASHES: "1000" },
  "tests/crash/kill_test.ts": { MAYFLY_CRASH_ROUNDS: "50" },
  "tests/crash/missing_keys_test.ts": { MAYFLY_TRAFFIC_SCALE: "3" },
  "tests/e2e/proxy/overlapping_batches_test.ts": { MAYFLY_PROXY_BATCHES: "2000" },
  "tests/e2e/tables/table_model_test.ts": { MAYFLY_MODEL_ROUNDS: "12" },
  "tests/e2e/tcp/protocol_fuzz_test.ts": { MAYFLY_FUZZ_MS: "15000" },
};

/** `otherBackends` are the I/O back ends that work on this machine, other than the default. */
export function testVariants(otherBackends: readonly string[]): Variant[] {
  const platform = `${Deno.build.os}-aarch64`;
  return [
    { name: "public runtime", env: { MAYFLY_PUBLIC_RUNTIME: "yes" }, paths: PUBLIC_RUNTIME_TESTS },
    { name: "arm64 barriers", env: { MAYFLY_TEST_PLATFORM: platform }, paths: BARRIER_TESTS },
    { name: "remote parts", env: { MAYFLY_TEST_REMOTE_PARTS: "yes" }, paths: REMOTE_PART_TESTS },
    {
      name: "more runs",
      env: { MAYFLY_PROXY_RUNS: "400" },
      paths: testsIn("unit", ["proxy/call_simulation"]),
    },
    {
      name: "more batches",
      env: { MAYFLY_PROXY_BATCHES: "1000" },
      paths: testsIn("e2e", ["proxy/embeddings"]),
    },
    ...otherBackends.map((io) => ({
      name: `--io ${io}`,
      env: { MAYFLY_IO: io },
      // The public runtime implies the `runtime` back end.
      paths: BACKEND_TESTS.filter((path) =>
        io !== "runtime" || !PUBLIC_RUNTIME_TESTS.includes(path)
      ),
    })),
  ];
}
