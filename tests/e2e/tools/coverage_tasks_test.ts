// suite: long
// `deno task coverage` and `deno task mutants` on a small project.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { needs, needsAll, needsUnix } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { resultOf, runTask, SampleProject, SIGN_SOURCE, spawnTask } from "./sample_project.ts";

const GIT = needs("git");
const UNIX = needsAll(GIT, needsUnix("signals"));

Deno.test("coverage counts all threads, writes lcov and changes no source", GIT, async () => {
  using project = new SampleProject();
  const { code, stdout, stderr } = await runTask(project.root, "coverage");
  assert.equal(code, 0, stderr);
  assert.match(stdout, /^src\/numbers +2 +3 +66\.7 %$/m);
  assert.match(stdout, /^acl +1 +1 +100\.0 %$/m);
  assert.match(stdout, /^src +3 +4 +75\.0 %$/m);
  const lcov = Deno.readTextFileSync(`${project.root}/coverage/lcov.info`);
  assert.equal(
    lcov.split("end_of_record\n")[1].replaceAll("\n", " "),
    "SF:src/numbers/sign.ts BRDA:2,0,0,1 BRDA:2,0,1,1 BRDA:3,0,0,1 BRDA:3,0,1,0 BRDA:6,0,0,- " +
      "BRDA:6,0,1,- BRF:6 BRH:3 DA:2,1 DA:3,1 DA:6,0 LF:3 LH:2 ",
  );
  assert.equal(project.git("status", "--short"), "");
  assert.ok(!existsSync(`${project.root}/coverage/instrumented_copy`));
});

Deno.test("mutants runs only the tests that reach each, and lists survivors", GIT, async () => {
  using project = new SampleProject();
  const { code, stdout, stderr } = await runTask(project.root, "mutants");
  assert.equal(code, 1);
  assert.match(stdout, /^survived +src\/numbers\/sign\.ts:3: if \(value === 0\)$/m);
  assert.match(stdout, /^unreached src\/numbers\/sign\.ts:6: /m);
  assert.match(stdout, /^2 caught, 1 survived, 1 unreached, 0 undecided\n$/m);
  assert.deepEqual(stderr.match(/^src.*/gm)?.sort(), [
    "src/acl/worker.ts:2: tests/unit/worker_test.ts failed",
    "src/numbers/sign.ts:2: tests/unit/sign_test.ts failed",
    "src/numbers/sign.ts:3: tests/unit/sign_test.ts passed",
  ]);
});

Deno.test("named tests run alone, and are measured again only after a change", GIT, async () => {
  using project = new SampleProject();
  const args = ["sign_test", "--in", "src/numbers/sign.ts:2"];
  await runTask(project.root, "coverage", "sign_test");
  const before = await runTask(project.root, "mutants", ...args);
  assert.equal(before.code, 0);
  assert.match(before.stderr, /^\[1\/1\] tests\/unit\/sign_test\.ts: unchanged$/m);

  project.write("src/numbers/sign.ts", SIGN_SOURCE.replace("negative", "wrong"));
  const after = await runTask(project.root, "mutants", ...args);
  assert.equal(after.code, 1);
  assert.match(after.stdout, /^FAILED without a mutant.*sign_test\.ts\n0 caught/m);
});

Deno.test("--since draws from changed lines and new files, not moved ones", GIT, async () => {
  using project = new SampleProject();
  project.write("src/numbers/sign.ts", SIGN_SOURCE.replace("zero", "nil"));
  project.write("src/added.ts", "if (Deno.pid) Deno.exit();");
  project.git("mv", "src/acl/worker.ts", "src/acl/moved.ts");
  Deno.removeSync(`${project.root}/tests/unit/worker_test.ts`);
  const { stdout } = await runTask(project.root, "mutants", "--since", "HEAD", "--list");
  assert.deepEqual(stdout.match(/^src\S+/gm), ["src/added.ts:1:", "src/numbers/sign.ts:3:"]);
});

Deno.test("a mistyped argument is an error, not an empty sample", GIT, async () => {
  using project = new SampleProject();
  for (const args of [["nosuch"], ["--in", "src/num"], ["--since", "nosuch"], ["--count", "0"]]) {
    const { code, stderr } = await runTask(project.root, "mutants", ...args);
    assert.equal(code, 2, stderr);
    assert.ok(stderr.includes(args.at(-1)!), stderr);
  }
});

Deno.test("a signal or --seconds ends the tests, and prints the verdicts", UNIX, async () => {
  using project = new SampleProject();
  const path = `${project.root}/running`;
  project.write(
    "tests/unit/endless_test.ts",
    `Deno.createSync(${JSON.stringify(path)}).lockSync(true);
    await new Promise((resolve) => setTimeout(resolve, 200_000));`,
  );
  const child = spawnTask(project.root, "mutants", "endless");
  await until("the test runs", () => existsSync(path));
  const second = await runTask(project.root, "coverage", "sign");
  child.kill("SIGINT");
  assert.match((await resultOf(child)).stdout, /4 undecided\n$/);
  assert.match(second.stderr, /another run is using it/);
  using file = Deno.openSync(path);
  await until("the test has ended", () => file.tryLockSync(true));

  const limited = await runTask(project.root, "mutants", "endless", "--seconds", "1");
  assert.equal(limited.code, 1);
  assert.match(limited.stdout, /4 undecided\n$/);
});
