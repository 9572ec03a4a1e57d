// `deno task demo` at a toy size.
import assert from "node:assert/strict";
import { ROOT } from "../../support/servers/serve_task.ts";

async function runDemo(flags: string): Promise<{ code: number; output: string }> {
  const { code, stdout, stderr } = await new Deno.Command(Deno.execPath(), {
    args: ["task", "demo", ...flags.split(" ")],
    cwd: ROOT,
    env: { NO_COLOR: "1" },
  }).output();
  return { code, output: new TextDecoder().decode(stdout) + new TextDecoder().decode(stderr) };
}

Deno.test("the demo prints the dashboard's address, and fewer model calls with the rule", async () => {
  const { code, output } = await runDemo(
    "--seconds 2 --clients 40 --prompts 2 --model-ms 200 --ttl-ms 500",
  );
  assert.equal(code, 0, output);
  assert.match(output, /^Dashboard: http:\/\/127\.0\.0\.1:\d+\/#\/inference$/m);
  const [without, withRule] = ["without a rule", "with the rule"].map((name) => {
    const row = new RegExp(`^${name} +\\d+ +(\\d+) +[\\d.]+ +([\\d.]+)$`, "m").exec(output);
    assert.ok(row !== null, output);
    return { modelCalls: Number(row[1]), p99Ms: Number(row[2]) };
  });
  assert.ok(withRule.modelCalls > 0 && withRule.modelCalls < without.modelCalls, output);
  assert.ok(without.p99Ms >= 95, "the latency includes the model call");
});

Deno.test("the demo rejects a duration that is not a positive integer", async () => {
  const { code, output } = await runDemo("--seconds forever");
  assert.equal(code, 1);
  assert.match(output, /--seconds.*Expected an integer from 1 to 3600/);
});
