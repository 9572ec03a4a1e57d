// The test files that `test:long` repeats in another environment.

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
  "tcp/large_value",
  "tcp/large_value_memory",
  "tcp/last_reply",
  "tcp/protocol",
]);

/** Repeated on the other I/O back ends. */
const BACKEND_TESTS = testsIn("e2e", [
  "operations/ending",
  "operations/ending_faults",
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

/** `otherBackends` are the I/O back ends that work on this machine, other than the default. */
export function testVariants(otherBackends: readonly string[]): Variant[] {
  const platform = `${Deno.build.os}-aarch64`;
  return [
    { name: "public runtime", env: { MAYFLY_PUBLIC_RUNTIME: "yes" }, paths: PUBLIC_RUNTIME_TESTS },
    { name: "arm64 barriers", env: { MAYFLY_TEST_PLATFORM: platform }, paths: BARRIER_TESTS },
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
