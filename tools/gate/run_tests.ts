// The runner behind `deno task check`, `ok` and the test tasks. It runs each step once in its own
// process, shows progress, and ends with `N passed, N failed, N skipped`.
//
// The folders of `tests/`:
//
//   unit       in-process tests, in the folders of `src/`
//   contract   comparisons with Redis
//   matrix     every command, through every entry path, in every state
//   fuzz       random commands against invariants
//   e2e        real processes, clients and browsers
//   crash      kill -9, failing disks, power cuts and corrupt files
//   sim        concurrent threads on shared memory, checked by a model
//   chaos      the fault injection of `deno task cluster:chaos`
//   support    shared code: clients, servers, models and faults
//   fixtures   immutable data from Redis, Valkey and earlier releases (`release/release_fixture.ts`)
//
// Some tests are skipped unless they find these programs:
//
// - `contract` and `import` need Redis 8.8 and Valkey 9.1 on PATH, and imports also Redis 6.2.
// - `proxy/real_` needs Ollama, llama.cpp and MLflow. No model is downloaded.
// - `go_clients` and `java_clients` need Go 1.27, JDK 25, Maven 3.10 and `nats-server`.
// - `bare_root` and `packaging/image` need root, `debootstrap`, `buildah` and `busybox`. They
//   download Debian into `/var/cache/mayfly-tests`.
// - `prediction_servers` needs the servers of `tests/support/proxy/trained/trained_server.ts`.
//
// The tests read these variables, none of which may be set in production:
//
// - MAYFLY_TEST_SEED replaces the fixed seed with a number or `random`.
// - MAYFLY_SIM_SECONDS, MAYFLY_VERSION_RUNS, MAYFLY_RENAME_RUNS and MAYFLY_FUZZ_RUNS lengthen
//   simulations and fuzzing.
// - MAYFLY_TEST_LOCK_CHECKS=yes asserts the store's locking rules. This runner sets it.
// - MAYFLY_TEST_BANK_BYTES=4194304 and MAYFLY_TEST_REMOTE_PARTS=yes store small data as huge data
//   is stored.
// - MAYFLY_TEST_PLATFORM=darwin-aarch64 takes that platform's code paths in the tests and their
//   servers, and skips the tests that need Linux. The kernel and the programs remain Linux's. The
//   nightly workflow runs `test:short` this way.
// - MAYFLY_BENCH_TOY=1 runs a benchmark at toy size.

import { oldDenoError } from "../../src/runtime/deno_version.ts";
import { parseSeed, SEED_VARIABLE } from "./seed_variable.ts";
import { type GateArguments, readGateArguments } from "./gate_arguments.ts";
import { GateReport, shortName } from "./gate_report.ts";
import { CONFIG, gateSteps, needsServers, type Step } from "./gate_steps.ts";
import { ROOT } from "../build/runtime_flags.ts";
import { serverEntry, TEST_ENTRY_VARIABLE } from "../build/server_entry.ts";
import { findOtherBackends } from "./other_backends.ts";
import { cpuSecondsOf, killRunningSteps, runStep } from "./step_process.ts";
import { DEFAULT_JOBS, runScheduled } from "./step_schedule.ts";
import { readStepTimes, writeStepTimes } from "./step_times.ts";
import { stepEnvironment } from "./step_environment.ts";
import { findTestFiles } from "./test_suites.ts";
import { changedFiles } from "./changed_steps.ts";
import { type Part, type Plan, planShare } from "./long_shares.ts";
import { TimeBudget } from "./time_budget.ts";

/** The time limit of the download, which is not part of any step's. */
const INSTALL_TIMEOUT_MS = 3_600_000;
const IS_TERMINAL = Deno.stdout.isTerminal();
const PROGRESS_INTERVAL_MS = IS_TERMINAL ? 500 : 10_000;
const ERASE_LINE = IS_TERMINAL ? "\r\x1b[K" : "";
const FAILED_TEST = /\.\.\. FAILED \(/;

const times = readStepTimes();

function print(line: string): void {
  console.log("%s", ERASE_LINE + line);
}

/** On a terminal, each progress line replaces the one before. */
function printProgress(line: string): void {
  if (!IS_TERMINAL) return print(line);
  const text = ERASE_LINE + line.slice(0, Math.max(Deno.consoleSize().columns, 40) - 1);
  Deno.stdout.writeSync(new TextEncoder().encode(text));
}

/**
 * Installs the packages of the end-to-end tests, and builds the entry module that they start, as
 * `deno task serve` does. Returns its path, or null after reporting a failure.
 */
async function prepareServers(report: GateReport): Promise<string | null> {
  const [{ exitCode, output }, entry] = await Promise.all([
    runStep(["install", "--quiet", CONFIG], {}, INSTALL_TIMEOUT_MS),
    serverEntry(ROOT, (reason) => print(`testing the source, not a bundle: ${reason}`)),
  ]);
  if (exitCode === 0) return entry;
  report.fail(`deno install ${CONFIG}`, output);
  return null;
}

function planSteps(steps: readonly Step[], { share, commits, list }: GateArguments): Plan {
  if (share === undefined) return { parts: [{ steps, timeFraction: null }], omitted: [] };
  if (commits === undefined) return planShare(steps, share, []);
  const changed = changedFiles(ROOT, commits);
  if (changed.length === 0 && !list) {
    print("left out the tests of changed files: git has no history");
  }
  return planShare(steps, share, changed);
}

async function runSteps(
  parts: readonly Part[],
  options: GateArguments,
  report: GateReport,
  folder: string,
): Promise<void> {
  const steps = parts.flatMap((part) => part.steps);
  const budget = new TimeBudget(options.seconds ?? Infinity, () => performance.now());
  const seed = parseSeed(Deno.env.get(SEED_VARIABLE));
  const jobs = options.jobs ?? DEFAULT_JOBS, running = new Set<string>();
  print(`${options.mode}: ${steps.length} steps, ${jobs} at a time, ${SEED_VARIABLE}=${seed}`);
  if (options.share !== undefined) {
    const commits = options.commits === undefined ? "" : ` --commits ${options.commits}`;
    print(
      `repeat with: ${SEED_VARIABLE}=${seed} deno task test:long --share ${options.share}${commits}`,
    );
  }
  const startedAtMs = performance.now();
  const secondsSince = (atMs: number) => (performance.now() - atMs) / 1000;
  let done = 0;
  const timer = setInterval(() => {
    const names = [...running].map(shortName).join(", ");
    const elapsed = secondsSince(startedAtMs).toFixed(0);
    printProgress(`[${done}/${steps.length}] ${elapsed} s, ${report.failed} failed: ${names}`);
  }, PROGRESS_INTERVAL_MS);

  let prepared: Promise<string | null> | null = null;
  if (steps.some(needsServers)) {
    const name = "packages and bundle";
    running.add(name);
    prepared = prepareServers(report).finally(() => running.delete(name));
  }
  const run = async (step: Step): Promise<void> => {
    const allowedMs = budget.allowedMs(step);
    if (allowedMs === 0) {
      done++;
      return report.leaveOut(step, "no time to start");
    }
    const env = stepEnvironment(step, seed);
    if (needsServers(step)) {
      const entry = await prepared;
      if (entry === null) return;
      env[TEST_ENTRY_VARIABLE] = entry;
    }
    const junitPath = `${folder}/${steps.indexOf(step)}.xml`, stepStartedAtMs = performance.now();
    const args = step.tests ? step.args.toSpliced(1, 0, `--junit-path=${junitPath}`) : step.args;
    running.add(step.name);
    const outcome = await runStep(args, { ...step.env, ...env }, allowedMs, options.record);
    running.delete(step.name);
    done++;
    if (outcome.timedOut && allowedMs < step.timeoutMs && !FAILED_TEST.test(outcome.output)) {
      return report.leaveOut(step, "stopped at the time limit");
    }
    const junit = await Deno.readTextFile(junitPath).catch(() => null);
    const seconds = secondsSince(stepStartedAtMs);
    const passed = report.add(step, { ...outcome, junit, seconds });
    if (passed) budget.noteTime(step, seconds);
    if (passed && options.record) {
      times.set(step.name, { seconds, cpuSeconds: cpuSecondsOf(outcome) });
    }
    if (passed && !options.verbose) return;
    print(`${passed ? "ok    " : "FAILED"} ${step.name} (${seconds.toFixed(1)} s)`);
  };
  for (const part of parts) {
    budget.beginPart(part.timeFraction);
    await runScheduled(part.steps, jobs, run);
  }
  clearInterval(timer);
  print(`${options.mode} took ${secondsSince(startedAtMs).toFixed(0)} s`);
}

async function main(): Promise<never> {
  const options = readGateArguments(Deno.args);
  if ("text" in options) {
    console.log(options.text);
    Deno.exit(options.isHelp ? 0 : 2);
  }
  Deno.chdir(ROOT);
  const otherBackends = findOtherBackends();
  let steps: Step[];
  try {
    const tooOld = oldDenoError(Deno.version.deno, options.mode);
    if (tooOld !== null) throw new Error(tooOld);
    parseSeed(Deno.env.get(SEED_VARIABLE));
    steps = gateSteps({ ...options, otherBackends }, findTestFiles(ROOT), times);
  } catch (error) {
    console.log(`cannot run the tests: ${(error as Error).message}`);
    Deno.exit(2);
  }
  const { parts, omitted } = planSteps(steps, options);
  if (options.list) {
    for (const { name, isAlone } of parts.flatMap((part) => part.steps)) {
      console.log(isAlone ? `${name} (alone)` : name);
    }
    Deno.exit(0);
  }

  const { requirePrograms, title } = options;
  const report = new GateReport({ requirePrograms, mayBeEmpty: !!title, os: Deno.build.os });
  for (const step of omitted) report.leaveOut(step, "further tests of changed files");
  const folder = await Deno.makeTempDir({ prefix: "mayfly_gate_" });
  const finish = (): never => {
    killRunningSteps();
    Deno.removeSync(folder, { recursive: true });
    if (report.passed + report.failed + report.skipped === 0) {
      report.fail("the filter", `no test's title matches "${title}"`);
    }
    for (const line of report.lines()) print(line);
    Deno.exit(report.failed === 0 ? 0 : 1);
  };
  for (const signal of ["SIGINT", "SIGTERM"] as const) {
    Deno.addSignalListener(signal, () => {
      report.fail("the test runner", `interrupted by ${signal}`);
      finish();
    });
  }
  try {
    await runSteps(parts, options, report, folder);
    if (options.record) {
      const all = { mode: "ok", paths: [], title: undefined, otherBackends } as const;
      writeStepTimes(times, gateSteps(all, findTestFiles(ROOT)).map(({ name }) => name));
    }
  } catch (error) {
    report.fail("the test runner", Deno.inspect(error));
  }
  return finish();
}

await main();
