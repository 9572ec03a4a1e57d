// Selects the test steps that run on the instrumented copy.
import { gateSteps, type Mode, type Step } from "../gate/gate_steps.ts";
import { CORE } from "../gate/long_shares.ts";
import { findOtherBackends } from "../gate/other_backends.ts";
import { readStepTimes } from "../gate/step_times.ts";
import type { TestFile } from "../gate/test_suites.ts";

export const MEASURED_SUITES = ["test", "core", "all"] as const;
export type MeasuredSuite = (typeof MEASURED_SUITES)[number];

/** These check or instrument the text of the source, which must not have the probe yet. */
const SOURCE_TESTS = ["tests/unit/tools/layout_test.ts", "tests/e2e/tools/server_mutants_test.ts"];

/**
 * Returns the steps of a suite, limited to `paths` if there are any. Without a suite, `paths` select
 * short and long files, each once. Throws if nothing matches.
 */
export function measuredSteps(
  files: readonly TestFile[],
  paths: readonly string[],
  suite: MeasuredSuite | undefined,
): Step[] {
  const isShort = suite === "test" || (suite === undefined && paths.length === 0);
  const mode: Mode = isShort ? "test:short" : "test:all";
  const usable = files.filter(({ path }) => !SOURCE_TESTS.includes(path))
    .filter((file) => suite !== "core" || file.suite === "test" || CORE.includes(file.path));
  const otherBackends = suite === "all" ? findOtherBackends() : [];
  const steps = gateSteps(
    { mode, paths, title: undefined, otherBackends },
    usable,
    readStepTimes(),
  );
  // Only the repetitions of a file have an environment of their own.
  return steps.filter(({ env }) => suite === "all" || Object.keys(env).length === 0);
}
