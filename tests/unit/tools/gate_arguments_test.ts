// The test runner's command line.

import assert from "node:assert/strict";
import { readGateArguments } from "../../../tools/gate/gate_arguments.ts";
import { MODES } from "../../../tools/gate/gate_steps.ts";

const DEFAULTS = {
  paths: [],
  title: undefined,
  jobs: undefined,
  share: undefined,
  commits: undefined,
  seconds: undefined,
  isThorough: false,
  record: false,
  list: false,
  verbose: false,
  requirePrograms: false,
};

Deno.test("readGateArguments() takes a task without options", () => {
  for (const mode of MODES) assert.deepEqual(readGateArguments([mode]), { ...DEFAULTS, mode });
});

Deno.test("readGateArguments() takes paths, a title filter and options in any order", () => {
  const args = ["test", ".\\tests\\e2e", "--filter", "GET", "tls", "--jobs=2", "--verbose"];
  assert.deepEqual(readGateArguments([...args, "--require-programs"]), {
    ...DEFAULTS,
    mode: "test",
    paths: ["tests/e2e", "tls"],
    title: "GET",
    jobs: 2,
    list: false,
    verbose: true,
    requirePrograms: true,
  });
});

Deno.test("readGateArguments() returns the help for --help and -h in any position", () => {
  for (const args of [["test", "--help"], ["--help"], ["ok", "x", "-h"]]) {
    const asked = readGateArguments(args);
    assert.ok("text" in asked && asked.isHelp);
    assert.match(asked.text, /^usage: deno task check\|test\|test:short\|test:long/);
  }
});

Deno.test("readGateArguments() names a bad argument instead of running everything", () => {
  const cases = [
    [["test", "--fast"], "--fast"],
    [["test", "--jobs", "0"], "received 0"],
    [["test:long", "--share", "99"], "received 99"],
    [["test", "--share", "1"], "only to test:long"],
    [["test", "--record", "--thorough"], "usual length"],
    [["fast"], "received fast"],
    [[], "received nothing"],
  ] as const;
  for (const [args, wrong] of cases) {
    const asked = readGateArguments(args);
    assert.ok("text" in asked && !asked.isHelp);
    assert.match(asked.text, new RegExp(`^cannot run the tests: .*${wrong}.*\nusage: `));
  }
});
