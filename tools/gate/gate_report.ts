// Collects the results of the test runner's steps and formats its closing report.

import { failureReport, failureSummary, unfinishedTest } from "./failure_report.ts";
import type { Step } from "./gate_steps.ts";
import { junitTotals } from "./junit_totals.ts";
import type { StepOutcome } from "./step_process.ts";
import { installAdvice } from "./test_programs.ts";

const SLOWEST_COUNT = 10;
const LAST_LINES_COUNT = 8;

export interface ReportOptions {
  /** True if a test that is skipped for a missing program counts as a failure. */
  readonly requirePrograms: boolean;
  /** True if a file may run no tests, because the user gave a title filter. */
  readonly mayBeEmpty: boolean;
  readonly os: string;
}

export interface StepResult extends StepOutcome {
  /** The JUnit report of a test step; null if none was written. */
  readonly junit: string | null;
  readonly seconds: number;
}

export class GateReport {
  passed = 0;
  failed = 0;
  skipped = 0;
  readonly #options: ReportOptions;
  readonly #failures: { name: string; details: string }[] = [];
  readonly #skipsByReason = new Map<string, number>();
  readonly #leftOutByReason = new Map<string, string[]>();
  readonly #missingPrograms = new Set<string>();
  readonly #durations: { name: string; seconds: number }[] = [];

  constructor(options: ReportOptions) {
    this.#options = options;
  }

  /** Counts a finished step. Returns true if it passed. */
  add(step: Step, result: StepResult): boolean {
    const failedBefore = this.failed;
    this.#durations.push({ name: step.name, seconds: result.seconds });
    if (step.tests) this.#addTests(step, result);
    else if (result.exitCode === 0 && !result.timedOut) this.passed++;
    else this.fail(step.name, result.output + (result.timedOut ? "\nran out of time" : ""));
    return this.failed === failedBefore;
  }

  fail(name: string, details: string, count = 1): void {
    this.failed += count;
    this.#failures.push({ name, details });
  }

  /** Names a step without a result in the closing report. Its tests are in no total. */
  leaveOut({ name }: Step, reason: string): void {
    this.#leftOutByReason.set(reason, [
      ...this.#leftOutByReason.get(reason) ?? [],
      shortName(name),
    ]);
  }

  get totals(): string {
    return `${this.passed} passed, ${this.failed} failed, ${this.skipped} skipped`;
  }

  /** Returns the closing report: failures, slowest steps, skips, install advice, and totals. */
  lines(): string[] {
    const slowest = this.#durations.toSorted((a, b) => b.seconds - a.seconds)
      .slice(0, SLOWEST_COUNT).map(({ name, seconds }) => `${name} ${seconds.toFixed(0)} s`);
    return [
      ...this.#failures.map(({ name, details }) => `\n=== ${name}\n${details.trimEnd()}\n`),
      ...slowest.length === 0 ? [] : [`slowest: ${slowest.join(", ")}`],
      ...[...this.#skipsByReason].map(([reason, count]) => `skipped ${count}: ${reason}`),
      ...[...this.#leftOutByReason].map(([reason, names]) =>
        `left out ${names.length} (${reason}): ${names.join(", ")}`
      ),
      ...installAdvice([...this.#missingPrograms], this.#options.os),
      ...this.#failures.flatMap((
        { name, details },
      ) => [`FAILED ${name}`, ...failureSummary(details)]),
      this.totals,
    ];
  }

  #addTests({ name, args }: Step, { junit, output, exitCode, timedOut }: StepResult): void {
    const { mayBeEmpty, requirePrograms } = this.#options;
    const filtered = args.some((arg) => arg.startsWith("--filter"));
    const totals = junitTotals({ junit, stdout: output, exitCode, timedOut, filtered, mayBeEmpty });
    this.passed += totals.passed;
    if (totals.failed > 0) {
      const lastLines = timedOut ? output.trimEnd().split("\n").slice(-LAST_LINES_COUNT) : [];
      const details = [...totals.problems, ...timedOut ? lastLines : [failureReport(output)]];
      const hung = timedOut ? unfinishedTest(output) : "";
      this.fail(
        hung === "" ? name : `${name}: timed out in "${hung}"`,
        details.join("\n"),
        totals.failed,
      );
    }
    const count = totals.skipped.length;
    if (count === 0) return;
    // tests/support/needs.ts prints these lines.
    const programs = captures(output, /^needs program: (.+)$/gm);
    const reasons = [
      ...programs.length === 0 ? [] : [`needs ${programs.join(", ")}`],
      ...captures(output, /^needs platform: (.+)$/gm).map((what) => `needs ${what}`),
    ].join("; ");
    for (const program of programs) this.#missingPrograms.add(program);
    if (reasons === "" || (requirePrograms && programs.length > 0)) {
      const why = reasons === "" ? "no reason given; use tests/support/needs.ts" : reasons;
      this.fail(name, [`skipped: ${why}`, ...totals.skipped].join("\n  "), count);
      return;
    }
    this.skipped += count;
    this.#skipsByReason.set(reasons, (this.#skipsByReason.get(reasons) ?? 0) + count);
  }
}

export function shortName(stepName: string): string {
  return stepName.replace(/^tests\/|_test\.ts/g, "");
}

function captures(text: string, pattern: RegExp): string[] {
  return [...new Set([...text.matchAll(pattern)].map((match) => match[1]))].sort();
}
