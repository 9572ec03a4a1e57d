// suite: long
// `deno task bench:savings`, on small traces and a simulated model.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { Progress } from "../../../bench/savings/progress.ts";
import { SkippingClock } from "../../support/faults/skipping_clock.ts";
import { needs, needsAll, needsLinux } from "../../support/needs.ts";
import { MockModel, sendJson } from "../../support/proxy/mock_model.ts";
import { vectorOf } from "../../support/proxy/model_answers.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ServerClock } from "../../support/servers/server_clock.ts";
import { ShellProcess } from "../../support/servers/shell_process.ts";

Deno.test("bench:savings", needsAll(needs("git"), needsLinux("/proc")), async (t) => {
  await using model = await MockModel.start();
  using folder = new DataDirectory();
  const queries = `${folder.path}/queries`;
  const run = async (flags: string, exitCode = 0) => {
    const task =
      `"$DENO" task bench:savings --no-litellm --audit-share 0 --url ${model.url}/v1 ${flags}`;
    const process = new ShellProcess(task, { EMBEDDING_API_KEY: "fake" });
    assert.equal(await process.exit, exitCode, process.output);
    return process.output;
  };
  Deno.writeTextFileSync(queries, "2022-01-01\ta\n2022-01-01\tb\nb\n2022-03-01T10:00Z,a\nb\n");

  await t.step("embeds a repository's weekly revisions", async () => {
    Deno.writeTextFileSync(`${folder.path}/binary.txt`, "\0");
    for (const [day, text] of [["01", "a\n\nb\n\nc\n"], ["09", "a\r\n\r\nb\r\n\r\nd\r\n"]]) {
      const env = { PATH: Deno.env.get("PATH"), GIT_COMMITTER_DATE: `2022-01-${day}T00:00:00Z` };
      Deno.writeTextFileSync(`${folder.path}/a b.md`, text);
      for (const line of ["init -q", "add .", "-c user.name=test -c user.email= commit -qm edit"]) {
        execFileSync("git", line.split(" "), { cwd: folder.path, env });
      }
    }
    const output = await run(
      `--repo "${folder.path}" --from 2022-01-03 --weeks 4 --pid ${Deno.pid}`,
    );
    assert.match(output, /4 requests with 12 inputs, 4 of them distinct/);
    assert.match(output, /warm-up distorts the CPU times/);
    assert.match(
      output,
      /direct \| 12 \|[^]*\n\| mayfly \| 8 \| [\d.]+ s \| [\d.]+ s \|.* 0\.0 % \|/,
    );
    assert.match(await run(`--repo "${folder.path}" --from 2999-01-01`, 1), /in the future/);
    assert.equal(model.calls[0].headers.authorization, "Bearer fake");
  });

  await t.step("follows the calendar of queries, and compares the vectors", async () => {
    model.reset();
    model.vectorOf = (input) => vectorOf(input).map((it) => model.calls.length > 6 ? 1.5 * it : it);
    assert.match(await run(`--queries "${queries}"`), /mayfly \| 4 \| unknown .* 50\.0 % \|/);
  });

  await t.step(
    "shows the first query, and replays less than a minute on the real clock",
    async () => {
      model.reset();
      const path = `${folder.path}/minute.csv`;
      Deno.writeTextFileSync(path, "time,id,q\n2022-01-01T00:00Z,1,a\n2022-01-01T00:00:59Z,2,a\n");
      const output = await run(`--queries "${path}" --column 3`);
      assert.match(output, /The first query is "a", at Sat, 01 Jan 2022 00:00:00 GMT/);
      assert.match(output, /the real clock.*mayfly \| 1 \|/s);
    },
  );

  await t.step("sends nothing to another host without consent", async () => {
    model.reset();
    // This spelling of the loopback address does not count as local.
    const url = model.url.replace("127.0.0.1", "[::ffff:127.0.0.1]");
    assert.match(
      await run(`--queries "${queries}" --url "${url}"`, 1),
      /about 10 inputs.*\nNothing was sent/,
    );
    assert.equal(model.calls.length, 0);
  });

  await t.step("reports the server's error", async () => {
    model.behave = (call) => sendJson(call, { error: "no such model" }, 404);
    assert.match(await run(`--queries "${queries}"`, 1), /received 404 .*no such model/);
  });
});

Deno.test("reading a ServerClock takes no system call", needsLinux("/proc"), () => {
  using clock = new ServerClock();
  const urlOf = (source: string): string => `data:text/javascript,${encodeURIComponent(source)}`;
  const thread = urlOf(`setTimeout(() => {
    for (let i = 0; i < 100_000; i++) Date.now();
    console.log(Date.now() + " " + Deno.readTextFileSync("/proc/thread-self/io"));
    close();
  });`);
  const main = urlOf(`new Worker("${thread}", { type: "module" });`);
  const output = execFileSync(Deno.execPath(), ["run", "-A", `--preload=${clock.preload}`, main])
    .toString();
  assert.equal(parseInt(output), clock.nowMs);
  assert.ok(Number(/syscr: (\d+)/.exec(output)![1]) < 10_000, output);
});

Deno.test("Progress rewrites a terminal's line, and seldom writes to a file", () => {
  using clock = new SkippingClock();
  const outputs = [true, false].map((isTerminal) => {
    const texts: string[] = [];
    using progress = new Progress("direct", 2, {
      isTerminal: () => isTerminal,
      writeSync: (bytes) => texts.push(new TextDecoder().decode(bytes).replace("\r\x1b[K", "<")),
    });
    for (const doneCount of [1, 2]) {
      clock.skip(20_000);
      progress.update(doneCount);
    }
    return texts;
  });
  assert.deepEqual(outputs, [
    ["direct: starting", "<direct: 1 of 2 requests", "<direct: 2 of 2 requests", "<"],
    ["direct: 2 of 2 requests\n"],
  ]);
});
