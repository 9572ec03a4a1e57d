// Parses the command line of the test runner.

import { parseArgs } from "node:util";
import { MODES, type Selection } from "./gate_steps.ts";
import { SHARE_COUNT, shareOfCommit } from "./long_shares.ts";

const HELP = `usage: deno task ${MODES.join("|")} [PATH...] [OPTIONS]

  check       format, lint, and the types of src/ and the unit tests
  test        unit tests, and one end-to-end file per protocol and job; with PATH, any short file
  test:short  test, and all other short files
  test:long   simulations, crash loops, load tests and the other I/O back ends
  test:all    test:short and test:long
  ok          check, test:all, and the benchmarks at toy size

  PATH                run only the test files whose path contains this text
  --filter TEXT       run only the tests whose title contains TEXT, or matches /REGEX/
  --jobs N            run N steps at a time, except those that run alone
  --share N|commit    run only the core of test:long, and share 1 to ${SHARE_COUNT} of the rest
  --commits N         with --share: add long tests of what the last N commits have changed
  --seconds N         with --share: after required tests, run only what ends within N seconds in all
  --thorough          lengthen the random loops and the time limits
  --record            save the time of each step, for later runs to plan with; needs sh
  --list              print the selected steps without running them
  --verbose           print a line for every step
  --require-programs  fail, instead of skipping, when a test needs a missing program

MAYFLY_TEST_SEED=random draws a fresh seed for the randomized tests; a number replays one.`;

export interface GateArguments extends Selection {
  readonly jobs: number | undefined;
  /** Limits the long suite to its core and this share of the rest. */
  readonly share: number | undefined;
  readonly commits: number | undefined;
  readonly seconds: number | undefined;
  readonly record: boolean;
  readonly list: boolean;
  readonly verbose: boolean;
  readonly requirePrograms: boolean;
}

/** Returns the parsed options, or a text to print: the help, preceded by any usage error. */
export function readGateArguments(
  args: readonly string[],
): GateArguments | { readonly text: string; readonly isHelp: boolean } {
  if (args.includes("--help") || args.includes("-h")) return { text: HELP, isHelp: true };
  try {
    return parse(args);
  } catch (error) {
    return { text: `cannot run the tests: ${(error as Error).message}\n${HELP}`, isHelp: false };
  }
}

function parse(args: readonly string[]): GateArguments {
  const { values, positionals: [task, ...paths] } = parseArgs({
    args: [...args],
    allowPositionals: true,
    options: {
      filter: { type: "string" },
      jobs: { type: "string" },
      share: { type: "string" },
      commits: { type: "string" },
      seconds: { type: "string" },
      thorough: { type: "boolean", default: false },
      record: { type: "boolean", default: false },
      list: { type: "boolean", default: false },
      verbose: { type: "boolean", default: false },
      "require-programs": { type: "boolean", default: false },
    },
  });
  const mode = MODES.find((each) => each === task);
  if (mode === undefined) throw new Error(`unknown task: received ${task ?? "nothing"}`);
  if (values.share === undefined && (values.commits ?? values.seconds) !== undefined) {
    throw new Error("--commits and --seconds need --share");
  }
  if (values.share !== undefined && (mode !== "test:long" || paths.length > 0)) {
    throw new Error("--share applies only to test:long, without paths");
  }
  if (values.record && (values.thorough || values.filter !== undefined)) {
    throw new Error("--record needs whole files at their usual length");
  }
  return {
    mode,
    paths: paths.map((path) => path.replaceAll("\\", "/").replace(/^\.\//, "")),
    title: values.filter,
    jobs: parseCount("--jobs", values.jobs),
    commits: parseCount("--commits", values.commits),
    seconds: parseCount("--seconds", values.seconds),
    share: values.share === undefined ? undefined : parseShare(values.share),
    isThorough: values.thorough,
    record: values.record,
    list: values.list,
    verbose: values.verbose,
    requirePrograms: values["require-programs"],
  };
}

function parseCount(flag: string, text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  if (/^[1-9]\d*$/.test(text)) return Number(text);
  throw new Error(`${flag} takes a positive integer: received ${text}`);
}

function parseShare(text: string): number {
  if (text === "commit") return shareOfCommit();
  if (/^[1-9]\d*$/.test(text) && Number(text) <= SHARE_COUNT) return Number(text);
  throw new Error(`--share takes "commit" or 1 to ${SHARE_COUNT}: received ${text}`);
}
