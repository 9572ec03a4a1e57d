// Extracts the reasons for a failure from a test step's output.

/**
 * Returns the part of `deno test`'s uncoloured output that lists the failed tests and their errors,
 * or all of it if there is no such part, as after a crash. The errors come last, so a viewer that
 * truncates the full output would hide them.
 */
export function failureReport(output: string): string {
  const errors = output.search(/^ ERRORS *$/m);
  return errors === -1 ? output : output.slice(errors);
}

/** Returns the titles of the test and steps that had started last, and not ended, or "". */
export function unfinishedTest(output: string): string {
  let titles: string[] = [];
  for (
    const [, indent, title, result] of output.matchAll(
      /^( *)(.+?) \.\.\.( ok| FAILED| ignored|$)/gm,
    )
  ) {
    titles = titles.slice(0, indent.length / 2);
    if (result === "") titles.push(title);
  }
  return titles.join(" > ");
}

const SUMMARY_TESTS_MAX = 3;
const SUMMARY_LAST_LINES = 16;
const SUMMARY_LINE_LENGTH_MAX = 200;

/**
 * Returns the title, the error and the failing line of the first failed tests, indented. They are
 * repeated at the very end of the output, which is all that some CI systems keep. If no test has
 * failed, as after a crash, it returns the first line and the last ones.
 */
export function failureSummary(report: string): string[] {
  const failures = report.split(/^(?=.+ => \S+:\d+:\d+\nerror: )/m).slice(1, SUMMARY_TESTS_MAX + 1);
  if (failures.length === 0) {
    const [first, ...rest] = report.split("\n").filter((line) => line.trim() !== "");
    return [first ?? "no output", ...rest.slice(-SUMMARY_LAST_LINES)].map(indented);
  }
  return failures.flatMap((failure) => {
    const [title, error] = failure.split("\n", 2),
      place = /^ +at .*\/(\w+_test\.ts:\d+)/m.exec(failure);
    const lines = [
      title.replace(/ => \S+$/, ""),
      `  ${error}`,
      ...place === null ? [] : [`  at ${place[1]}`],
    ];
    return lines.map(indented);
  });
}

function indented(line: string): string {
  return `  ${line}`.slice(0, SUMMARY_LINE_LENGTH_MAX);
}
