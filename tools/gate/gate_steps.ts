// The steps of each test task: static checks, tests and benchmarks.

import { isBasic } from "./basic_tests.ts";
import { type StepTime, type StepTimes, UNKNOWN_TIME } from "./step_times.ts";
import { isUnit, type Suite, type TestFile, UNIT_FOLDER } from "./test_suites.ts";
import { testVariants, THOROUGH_LOOPS } from "./test_variants.ts";

export const MODES = ["check", "test", "test:short", "test:long", "test:all", "ok"] as const;
export type Mode = (typeof MODES)[number];

export interface Selection {
  readonly mode: Mode;
  /** If any are given, only files whose path contains one of them run. */
  readonly paths: readonly string[];
  /** Passed to `deno test --filter`. */
  readonly title: string | undefined;
  /** The I/O back ends that work on this machine, other than the default. */
  readonly otherBackends?: readonly string[];
  readonly isThorough?: boolean;
}

/** One Deno process. A `tests` step is counted test by test, any other step as one test. */
export interface Step {
  readonly name: string;
  readonly args: readonly string[];
  readonly tests: boolean;
  /** True if no other step may run at the same time. */
  readonly isAlone: boolean;
  readonly time: StepTime;
  readonly timeoutMs: number;
  readonly env: Readonly<Record<string, string>>;
}

type UntimedStep = Omit<Step, "time" | "timeoutMs">;

interface Task {
  readonly hasChecks: boolean;
  readonly suites: readonly Suite[];
}

const TASKS: Readonly<Record<Mode, Task>> = {
  check: { hasChecks: true, suites: [] },
  test: { hasChecks: false, suites: ["test"] },
  "test:short": { hasChecks: false, suites: ["test"] },
  "test:long": { hasChecks: false, suites: ["long"] },
  "test:all": { hasChecks: false, suites: ["test", "long"] },
  ok: { hasChecks: true, suites: ["test", "long"] },
};

/** A step hangs if it takes this many times its recorded time, within the next two limits. */
const TIMEOUT_FACTOR = 10;
const TIMEOUT_MS_MIN = 240_000;
const TIMEOUT_MS_MAX = 900_000;
const THOROUGH_TIMEOUT_MS = 2_700_000;

/**
 * End-to-end tests and benchmarks have their own dependency list, so that the server does not
 * download it. Unit tests run without it, as they do under plain `deno test`.
 */
export const CONFIG = "--config=tests/deno.json";

const TOY_ENV = { MAYFLY_BENCH_TOY: "1" };

const CHECKS = [
  // `deno test tests/unit` runs no test if any of its files has a type error.
  plainStep("types", ["check", "--quiet", "src", `${UNIT_FOLDER}**/*_test.ts`]),
  plainStep("format", ["fmt", "--check"]),
  plainStep("lint", ["lint"]),
];

const BENCHMARKS = [
  plainStep("bench", ["bench", "-A", CONFIG, "--no-check", "bench/"], TOY_ENV),
  plainStep("bench:peers", ["run", "-A", CONFIG, "bench/peers/main.ts"], TOY_ENV),
  plainStep("bench:growth", ["run", "-A", CONFIG, "bench/growth/main.ts"], TOY_ENV),
  plainStep("bench:commands", ["run", "-A", CONFIG, "bench/commands/main.ts"], TOY_ENV),
  plainStep("bench:large", ["run", "-A", CONFIG, "bench/large/main.ts"], TOY_ENV),
  plainStep("bench:backup", ["run", "-A", CONFIG, "bench/backup/main.ts"], TOY_ENV),
  plainStep("bench:writes", ["run", "-A", CONFIG, "bench/writes/main.ts"], TOY_ENV),
  plainStep("bench:restart", ["run", "-A", CONFIG, "bench/restart/main.ts"], TOY_ENV),
  plainStep("bench:threads", ["run", "-A", CONFIG, "bench/threads/main.ts"], TOY_ENV),
];

/**
 * Returns the selected steps, longest first. A path or title filter skips the static checks and
 * the benchmarks. Throws if a path matches no file of the task, because a typo must not look like a
 * pass.
 */
export function gateSteps(
  selection: Selection,
  files: readonly TestFile[],
  times: StepTimes = new Map(),
): Step[] {
  const { mode, isThorough } = selection;
  const steps = selectSteps(selection, files).map((step): Step => {
    const time = times.get(step.name) ?? UNKNOWN_TIME;
    if (isThorough) {
      const env = { ...step.env, ...THOROUGH_LOOPS[step.name] };
      return { ...step, time, env, timeoutMs: THOROUGH_TIMEOUT_MS };
    }
    const timeoutMs = Math.max(TIMEOUT_MS_MIN, time.seconds * 1000 * TIMEOUT_FACTOR);
    return { ...step, time, timeoutMs: Math.min(TIMEOUT_MS_MAX, timeoutMs) };
  }).sort((a, b) => b.time.seconds - a.time.seconds);
  // In a fresh clone, unit tests can run while the other tests' packages are downloaded.
  if (mode === "test" || mode === "test:short") {
    steps.sort((a, b) => Number(needsServers(a)) - Number(needsServers(b)));
  }
  return steps;
}

export function needsServers({ args }: Step): boolean {
  return args.includes(CONFIG);
}

function selectSteps(selection: Selection, files: readonly TestFile[]): UntimedStep[] {
  const { mode, paths, title, otherBackends = [] } = selection;
  const { hasChecks, suites } = TASKS[mode];
  const selected = files.filter(({ path }) =>
    paths.length === 0 || paths.some((part) => path.includes(part))
  );
  const isBasicOnly = mode === "test" && paths.length === 0;
  const inTask = selected.filter((file) =>
    suites.includes(file.suite) && (!isBasicOnly || isBasic(file))
  );
  const repeated = (suites.includes("long") ? testVariants(otherBackends) : []).flatMap((variant) =>
    selected.filter(({ path }) => variant.paths.includes(path)).map((file) => ({
      ...file,
      variant,
    }))
  );
  for (const part of paths) {
    if ([...inTask, ...repeated].some(({ path }) => path.includes(part))) continue;
    const other = files.find(({ path }) => path.includes(part));
    const hint = other === undefined ? "" : `; \`deno task test:all ${part}\` runs ${other.path}`;
    throw new Error(`no test file of \`${mode}\` matches "${part}"${hint}`);
  }
  const tests = [
    ...Map.groupBy(inTask, groupOf).values().map((group) => testStep(group, title)),
    ...repeated.map(({ variant: { name, env }, ...file }) => ({
      ...testStep([file], title),
      name: `${file.path} (${name})`,
      env,
    })),
  ];
  if (paths.length > 0 || title !== undefined) return tests;
  return [...hasChecks ? CHECKS : [], ...tests, ...mode === "ok" ? BENCHMARKS : []];
}

/**
 * Returns the name of the file's process. The short tests of a folder of `unit` share one, and its
 * costly ones another, so that a step's recorded time holds for every task.
 */
function groupOf(file: TestFile): string {
  const isShared = isUnit(file) && file.suite === "test" && !file.isAlone;
  if (!isShared) return file.path;
  const folder = `${file.path.split("/", 3).join("/")}/`;
  return isBasic(file) ? folder : `${folder} (costly)`;
}

function testStep(files: readonly TestFile[], title: string | undefined): UntimedStep {
  const [first] = files, isGroup = files.length > 1;
  const args = [
    ...["test", "-A", "--no-check"],
    ...isUnit(first) ? [] : [CONFIG],
    ...title === undefined ? [] : [`--filter=${title}`],
    ...isGroup ? ["tools/gate/test_group.ts", "--"] : [],
    ...files.map(({ path }) => path),
  ];
  const name = isGroup ? groupOf(first) : first.path;
  return { ...plainStep(name, args), tests: true, isAlone: first.isAlone };
}

function plainStep(name: string, args: readonly string[], env: Step["env"] = {}): UntimedStep {
  return { name, args, tests: false, isAlone: false, env };
}
