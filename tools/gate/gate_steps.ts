// The steps of each test task: static checks, one process per test file, and benchmarks.

import { LONG_TITLES, OTHER_TITLES, type Suite, SUITES, type TestFile } from "./test_suites.ts";

export const MODES = ["quick", "test", "test:long", "test:all", "ok"] as const;
export type Mode = (typeof MODES)[number];

export interface Selection {
  readonly mode: Mode;
  /** If any are given, only files whose path contains one of them run. */
  readonly paths: readonly string[];
  /** Passed to `deno test --filter`. */
  readonly title: string | undefined;
  /** The I/O back ends that work on this machine, other than the default. */
  readonly otherBackends?: readonly string[];
}

/** One Deno process. A `tests` step is counted test by test, any other step as one test. */
export interface Step {
  readonly name: string;
  readonly args: readonly string[];
  readonly tests: boolean;
  readonly timeoutMs: number;
  readonly env: Readonly<Record<string, string>>;
}

const MODE_SUITES: Readonly<Record<Mode, readonly Suite[]>> = {
  quick: ["quick"],
  test: ["quick", "test"],
  "test:long": ["long"],
  "test:all": ["quick", "test", "long"],
  ok: ["quick", "test", "long"],
};

/**
 * A step's time limit, to catch hangs. It is several times what the slowest step takes on two busy
 * cores.
 */
const TIMEOUT_MS = 900_000;

/** Makes the server use Deno's public API in place of its internals, to test those fallbacks. */
const PUBLIC_RUNTIME_ENV = { MAYFLY_PUBLIC_RUNTIME: "yes" };
export const PUBLIC_RUNTIME_TESTS = [
  "http/http",
  "tcp/protocol",
  "tcp/last_reply",
  "tcp/large_value",
]
  .map((name) => `tests/e2e/${name}_test.ts`);

/** The tests that are repeated on the other I/O back ends. Their first run uses the default. */
export const BACKEND_TESTS = [
  "tcp/connections",
  "operations/ending",
  "tcp/fair_turns",
  "tcp/large_value",
  "tcp/last_reply",
  "tcp/protocol",
  "tcp/reply_order",
  "tcp/slow_reader",
  "tcp/waiting_clients",
].map((name) => `tests/e2e/${name}_test.ts`);

/** The simulations with real threads run a second time with the memory barriers of arm64. */
const BARRIERS_ENV = { MAYFLY_TEST_PLATFORM: `${Deno.build.os}-aarch64` };
const BARRIER_TESTS = [
  "eviction",
  "expiry",
  "hash",
  "lease",
  "ordered_tree",
  "ring",
  "shared_memory",
  "waiting",
]
  .map((name) => `tests/sim/${name}_test.ts`);

/** Tests and benchmarks have their own dependency list, so that the server does not download it. */
const CONFIG = "--config=tests/deno.json";

/**
 * The arguments that install the packages. Installation runs first, because the steps' time limits
 * leave no time for downloads.
 */
export const INSTALL_ARGS = ["install", CONFIG];

const TOY_ENV = { MAYFLY_BENCH_TOY: "1" };

const CHECKS = [
  plainStep("types", ["check", "--quiet", "src"]),
  plainStep("format", ["fmt", "--check"]),
  plainStep("lint", ["lint"]),
];

const BENCHMARKS = [
  plainStep("bench", ["bench", "-A", CONFIG, "--no-check", "bench/"], TOY_ENV),
  plainStep("bench:peers", ["run", "-A", CONFIG, "bench/peers/main.ts"], TOY_ENV),
  plainStep("bench:growth", ["run", "-A", CONFIG, "bench/growth/main.ts"], TOY_ENV),
  plainStep("bench:commands", ["run", "-A", CONFIG, "bench/commands/main.ts"], TOY_ENV),
  plainStep("bench:threads", ["run", "-A", CONFIG, "bench/threads/main.ts"], TOY_ENV),
];

/**
 * Returns the selected steps in starting order. A path or title filter skips the static checks and
 * the benchmarks. Throws if a path matches no file of the task, because a typo must not look like a
 * pass.
 */
export function gateSteps(selection: Selection, files: readonly TestFile[]): Step[] {
  const { mode, paths, title } = selection, suites = MODE_SUITES[mode];
  const inTask = files.filter(({ suite, hasLongTests }) =>
    suites.includes(suite) || (hasLongTests && suites.includes("long"))
  );
  for (const part of paths) {
    if (inTask.some(({ path }) => path.includes(part))) continue;
    const other = files.find(({ path }) => path.includes(part));
    const hint = other === undefined ? "" : `; \`deno task test:all ${part}\` runs ${other.path}`;
    throw new Error(`no test file of \`${mode}\` matches "${part}"${hint}`);
  }
  const selected = inTask
    .filter(({ path }) => paths.length === 0 || paths.some((part) => path.includes(part)))
    // Slow files first, so that no core is idle at the end.
    .sort((a, b) => SUITES.indexOf(b.suite) - SUITES.indexOf(a.suite));
  const tests = selected.flatMap((file) => testSteps(file.path, title ?? titlesOf(file, suites)));
  if (suites.includes("long")) tests.unshift(...backendSteps(files, selection));
  if (paths.length > 0 || title !== undefined) return tests;
  return [...suites.includes("quick") ? CHECKS : [], ...tests, ...mode === "ok" ? BENCHMARKS : []];
}

/** Returns the title filter for the file's tests in `suites`, or undefined if all are in them. */
function titlesOf(file: TestFile, suites: readonly Suite[]): string | undefined {
  if (!file.hasLongTests) return undefined;
  if (!suites.includes(file.suite)) return LONG_TITLES;
  return suites.includes("long") ? undefined : OTHER_TITLES;
}

function backendSteps(
  files: readonly TestFile[],
  { paths, title, otherBackends = [] }: Selection,
): Step[] {
  return files.map(({ path }) => path)
    .filter((path) => BACKEND_TESTS.includes(path))
    .filter((path) => paths.length === 0 || paths.some((part) => path.includes(part)))
    .flatMap((path) => {
      const [step] = testSteps(path, title);
      // Skip the `runtime` back end for files that already run with the public runtime.
      return otherBackends
        .filter((io) => io !== "runtime" || !PUBLIC_RUNTIME_TESTS.includes(path))
        .map((io) => ({ ...step, name: `${path} (--io ${io})`, env: { MAYFLY_IO: io } }));
    });
}

function testSteps(path: string, title: string | undefined): Step[] {
  const filter = title === undefined ? [] : [`--filter=${title}`];
  const args = ["test", "-A", CONFIG, "--no-check", ...filter, path];
  const step = { ...plainStep(path, args), tests: true };
  if (BARRIER_TESTS.includes(path)) {
    return [step, { ...step, name: `${path} (arm64 barriers)`, env: BARRIERS_ENV }];
  }
  if (!PUBLIC_RUNTIME_TESTS.includes(path)) return [step];
  return [step, { ...step, name: `${path} (public runtime)`, env: PUBLIC_RUNTIME_ENV }];
}

function plainStep(name: string, args: readonly string[], env: Step["env"] = {}): Step {
  return { name, args, tests: false, timeoutMs: TIMEOUT_MS, env };
}
