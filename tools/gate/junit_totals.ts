// Counts the tests of one `deno test` run from its JUnit report, its output and its exit code.

/** The results of one `deno test` process. `junit` is null if no report was written. */
export interface TestRun {
  readonly junit: string | null;
  readonly stdout: string;
  readonly exitCode: number;
  /** True if the process was killed for exceeding its time limit. */
  readonly timedOut: boolean;
  /** True if a title filter was given. */
  readonly filtered: boolean;
  /** True if running no tests is acceptable. */
  readonly mayBeEmpty: boolean;
}

/** Test counts by outcome. `problems` describes failures that belong to no test, one line each. */
export interface TestTotals {
  readonly passed: number;
  readonly failed: number;
  readonly skipped: readonly string[];
  readonly problems: readonly string[];
}

interface TestCase {
  readonly file: string;
  readonly name: string;
  readonly outcome: "passed" | "failed" | "skipped";
}

/**
 * Returns a run's totals. Steps count as part of their test, except that a skipped step counts as a
 * skip. Anything that could hide a failing test counts as one failure: no report, no tests, an
 * uncaught error, a timeout, or a nonzero exit code that no test explains.
 */
export function junitTotals(run: TestRun): TestTotals {
  const cases = run.junit === null ? [] : testCases(run.junit);
  const counted = cases.filter((one) => one.outcome === "skipped" || !isStep(one, cases));
  const passed = counted.filter((one) => one.outcome === "passed").length;
  const failedCount = counted.filter((one) => one.outcome === "failed").length;
  const skipped = counted.filter((one) => one.outcome === "skipped")
    // The report also marks filtered-out tests as skipped. Count only those that the output lists.
    .filter((one) => !run.filtered || run.stdout.includes(`${one.name} ... ignored`))
    .map((one) => `${one.file}: ${one.name}`);

  const problems: string[] = [];
  if (run.timedOut) problems.push("the test process ran out of time and was ended");
  else if (run.junit === null) {
    problems.push(`the test process wrote no report, and exited with ${run.exitCode}`);
  } else if (!/<\/testsuites>\s*$/.test(run.junit)) problems.push("the report is cut off");
  else if (passed + failedCount + skipped.length === 0 && !run.mayBeEmpty) {
    problems.push("no tests found");
  }
  problems.push(...lines(run.stdout, /^(\S.*) \(uncaught error\)$/gm, "error outside any test:"));
  if (run.exitCode !== 0 && failedCount === 0 && problems.length === 0) {
    problems.push(`exit code ${run.exitCode} that no test explains`);
  }
  return { passed, failed: failedCount + problems.length, skipped, problems };
}

function testCases(junit: string): TestCase[] {
  const found: TestCase[] = [];
  const pattern =
    /<testcase name="([^"]*)" classname="([^"]*)"[^>]*?(?:\/>|>([\s\S]*?)<\/testcase>)/g;
  for (const [, name = "", file = "", body = ""] of junit.matchAll(pattern)) {
    const outcome = /<(?:failure|error)\b/.test(body)
      ? "failed"
      : /<skipped\b/.test(body)
      ? "skipped"
      : "passed";
    found.push({ file: unescapeXml(file), name: unescapeXml(name), outcome });
  }
  return found;
}

/**
 * Returns true if the case is a step of another test. Deno names a step `<test> > <step>`, but a
 * title may contain ` > ` too, so this checks that the parent exists.
 */
function isStep(one: TestCase, all: readonly TestCase[]): boolean {
  return all.some((other) => other.file === one.file && one.name.startsWith(`${other.name} > `));
}

/**
 * Returns a line for each distinct match. Deno prints the same heading under ERRORS and under
 * FAILURES.
 */
function lines(text: string, pattern: RegExp, prefix: string): string[] {
  return [...new Set([...text.matchAll(pattern)].map((match) => `${prefix} ${match[1]}`))];
}

function unescapeXml(text: string): string {
  return text.replaceAll("&lt;", "<").replaceAll("&gt;", ">").replaceAll("&quot;", '"')
    .replaceAll("&apos;", "'").replaceAll("&amp;", "&");
}
