// The test runner behind `deno task quick`, `test`, `test:long`, `test:all` and `ok`. It runs each
// test file in its own process, shows progress, and ends with `N passed, N failed, N skipped`.

import { parseSeed, SEED_VARIABLE } from "./seed_variable.ts";
import { type GateArguments, readGateArguments } from "./gate_arguments.ts";
import { GateReport } from "./gate_report.ts";
import { gateSteps, INSTALL_ARGS, type Step } from "./gate_steps.ts";
import { ROOT } from "../build/runtime_flags.ts";
import { serverEntry, SOURCE_ENTRY, TEST_ENTRY_VARIABLE } from "../build/server_entry.ts";
import { findOtherBackends } from "./other_backends.ts";
import { killRunningSteps, runStep } from "./step_process.ts";
import { findTestFiles } from "./test_suites.ts";

/** Tests that start servers often wait, so one job more than cores keeps the cores busy. */
const DEFAULT_JOBS = Math.min(navigator.hardwareConcurrency + 1, 6);
const IS_TERMINAL = Deno.stdout.isTerminal();
const PROGRESS_INTERVAL_MS = IS_TERMINAL ? 500 : 10_000;
const ERASE_LINE = IS_TERMINAL ? "\r\x1b[K" : "";

function print(line: string): void {
  console.log("%s", ERASE_LINE + line);
}

/** On a terminal, each progress line replaces the one before. */
function printProgress(line: string): void {
  if (!IS_TERMINAL) return print(line);
  const text = ERASE_LINE + line.slice(0, Math.max(Deno.consoleSize().columns, 40) - 1);
  Deno.stdout.writeSync(new TextEncoder().encode(text));
}

/** Installs the tests' packages, and returns true on success. Deno prints the progress itself. */
async function installPackages(): Promise<boolean> {
  const command = new Deno.Command(Deno.execPath(), { args: INSTALL_ARGS, stdin: "null" });
  return (await command.spawn().status).success;
}

async function runSteps(
  steps: readonly Step[],
  options: GateArguments,
  report: GateReport,
  folder: string,
): Promise<void> {
  const seed = String(parseSeed(Deno.env.get(SEED_VARIABLE)));
  // Tests start the same entry module as `deno task serve`. The quick tests start hardly any
  // server, so they use the source.
  const entry = options.mode === "quick"
    ? SOURCE_ENTRY
    : await serverEntry(ROOT, (reason) => print(`testing the source, not a bundle: ${reason}`));
  const env = { [SEED_VARIABLE]: seed, [TEST_ENTRY_VARIABLE]: entry };
  const jobs = options.jobs ?? DEFAULT_JOBS, running = new Set<string>();
  print(`${options.mode}: ${steps.length} steps, ${jobs} at a time, ${SEED_VARIABLE}=${seed}`);
  const startedAtMs = performance.now();
  const secondsSince = (atMs: number) => (performance.now() - atMs) / 1000;
  let done = 0;
  const timer = setInterval(() => {
    const names = [...running].map((name) => name.replace(/^tests\/|_test\.ts/g, "")).join(", ");
    const elapsed = secondsSince(startedAtMs).toFixed(0);
    printProgress(`[${done}/${steps.length}] ${elapsed} s, ${report.failed} failed: ${names}`);
  }, PROGRESS_INTERVAL_MS);

  const queue = steps.entries();
  await Promise.all(Array.from({ length: jobs }, async () => {
    for (const [index, step] of queue) {
      const junitPath = `${folder}/${index}.xml`, stepStartedAtMs = performance.now();
      const args = step.tests ? [...step.args, `--junit-path=${junitPath}`] : step.args;
      running.add(step.name);
      const outcome = await runStep(args, { ...step.env, ...env }, step.timeoutMs);
      running.delete(step.name);
      done++;
      const junit = await Deno.readTextFile(junitPath).catch(() => null);
      const seconds = secondsSince(stepStartedAtMs);
      const passed = report.add(step, { ...outcome, junit, seconds });
      if (passed && !options.verbose) continue;
      print(`${passed ? "ok    " : "FAILED"} ${step.name} (${seconds.toFixed(1)} s)`);
    }
  }));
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
  let steps: Step[];
  try {
    parseSeed(Deno.env.get(SEED_VARIABLE));
    steps = gateSteps({ ...options, otherBackends: findOtherBackends() }, findTestFiles(ROOT));
  } catch (error) {
    console.log(`cannot run the tests: ${(error as Error).message}`);
    Deno.exit(2);
  }
  if (options.list) {
    for (const { name } of steps) console.log(name);
    Deno.exit(0);
  }

  const { requirePrograms, title } = options;
  const report = new GateReport({ requirePrograms, mayBeEmpty: !!title, os: Deno.build.os });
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
    if (await installPackages()) await runSteps(steps, options, report, folder);
    else report.fail("packages", `\`deno ${INSTALL_ARGS.join(" ")}\` failed`);
  } catch (error) {
    report.fail("the test runner", Deno.inspect(error));
  }
  return finish();
}

await main();
