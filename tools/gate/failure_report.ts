// Cuts from a test step's output what says why it is red. Pure: it must not know how it was run.

/**
 * The part of `deno test`'s output (without colours) that names each failed test and its error. The
 * whole output where there is no such part, as after a crash. A report of hundreds of green titles
 * may be cut by whoever shows it, and the reason stands at its end.
 */
export function failureReport(output: string): string {
  const errors = output.search(/^ ERRORS *$/m);
  return errors === -1 ? output : output.slice(errors);
}

const SUMMARY_TESTS_MAX = 3;
const SUMMARY_LINE_LENGTH_MAX = 200;

/**
 * The title, the error and the failing line of the first failed tests, indented. They are repeated at the very end of the
 * output, which is all that some CI systems keep.
 */
export function failureSummary(report: string): string[] {
  const failures = report.split(/^(?=.+ => \S+:\d+:\d+\nerror: )/m).slice(1, SUMMARY_TESTS_MAX + 1);
  return failures.flatMap((failure) => {
    const [title, error] = failure.split("\n", 2),
      place = /^ +at .*\/(\w+_test\.ts:\d+)/m.exec(failure);
    const lines = [
      title.replace(/ => \S+$/, ""),
      `  ${error}`,
      ...place === null ? [] : [`  at ${place[1]}`],
    ];
    return lines.map((line) => `  ${line}`.slice(0, SUMMARY_LINE_LENGTH_MAX));
  });
}
