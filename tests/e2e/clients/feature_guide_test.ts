// suite: long
// The snippets of docs/features.md, run verbatim with pandas.
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { parse } from "yaml";
import { readPage } from "../../support/manual.ts";
import { needs, needsAll, needsPlatform, pythonWith } from "../../support/needs.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { NodeGroup } from "../../support/servers/node_group.ts";
import { mayflyCommand } from "../../support/servers/serve_task.ts";
import { startServer } from "../../support/servers/server.ts";
import { ShellProcess } from "../../support/servers/shell_process.ts";
import { runHere } from "../../support/servers/tool_run.ts";

const SCRIPT = fileURLToPath(new URL("feature_guide_checks.py", import.meta.url));
const PYTHON = pythonWith("pyarrow", "pandas", "redis");
const PANDAS = needsPlatform(
  PYTHON !== null,
  "the Python modules pandas and pyarrow (see .ci/run)",
);

/** Starts one class of the script's tests in `folder`. */
function startChecks(name: string, port: number, folder: string): ShellProcess {
  return new ShellProcess(`cd "$FOLDER" && exec "$PYTHON" -B "$SCRIPT" ${name}`, {
    PYTHON: PYTHON!,
    SCRIPT,
    FOLDER: folder,
    GUIDE_PORT: String(port),
    GUIDE_COMMAND: JSON.stringify(mayflyCommand()),
  });
}

async function expectPassed(checks: ShellProcess): Promise<void> {
  assert.equal(await checks.exit, 0, checks.output);
  assert.match(checks.output, /^Ran [1-9]\d* test/m);
}

Deno.test("the feature guide's snippets do what it says", PANDAS, async () => {
  using folder = new DataDirectory();
  await using server = await startServer({ workers: 2 });
  await using checks = startChecks("ServerTest", server.port, folder.path);
  await expectPassed(checks);
});

Deno.test(
  "the feature guide's cluster client reads through a failover",
  needsAll(PANDAS, needs("nats-server")),
  async () => {
    using folder = new DataDirectory();
    await using group = await NodeGroup.start();
    const [primary] = await group.addPair("--cluster-group", "1");
    const other = await group.add("--cluster-group", "2");
    const { code, error } = await runHere("cluster", "add-group", "2", "--port", `${primary.port}`);
    assert.equal(code, 0, error);
    await using checks = startChecks("ClusterTest", other.port, folder.path);
    await checks.untilPrinted(/loaded/);
    await group.kill(primary);
    Deno.writeTextFileSync(`${folder.path}/killed`, "");
    await expectPassed(checks);
  },
);

Deno.test(
  "the feature guide's alert fires while a column is absent",
  needs("promtool"),
  async () => {
    using folder = new DataDirectory();
    const rules = parse(/^```yaml\n([^]*?)^```$/m.exec(readPage("docs/features.md"))![1]);
    const alertname = rules[0].alert;
    const tests = [{
      interval: "1m",
      // One call at minute 6, and a steady rate from minute 31.
      input_series: [{ series: "mayfly_absent_column_reads_total", values: "0x5 1x24 2+9x20" }],
      alert_rule_test: [
        { alertname, eval_time: "8m" },
        { alertname, eval_time: "18m" },
        { alertname, eval_time: "45m", exp_alerts: [{ exp_labels: {} }] },
      ],
    }];
    const write = (name: string, value: unknown) =>
      Deno.writeTextFileSync(`${folder.path}/${name}`, JSON.stringify(value));
    write("rules.json", { groups: [{ name: "features", rules }] });
    write("tests.json", { rule_files: ["rules.json"], tests });
    await using run = new ShellProcess('promtool test rules "$TESTS"', {
      TESTS: `${folder.path}/tests.json`,
    });
    assert.equal(await run.exit, 0, run.output);
  },
);
