// suite: long
// The example that reads a Feast store with HMATRIX and HROWS, compared with Feast itself.
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { needs, needsAll, needsPlatform, pythonWith } from "../../support/needs.ts";
import { NodeGroup } from "../../support/servers/node_group.ts";
import { sharedServer } from "../../support/servers/shared_server.ts";
import { runHere } from "../../support/servers/tool_run.ts";

const SCRIPT = fileURLToPath(new URL("feast_features_checks.py", import.meta.url));
const EXAMPLES = fileURLToPath(new URL("../../../examples", import.meta.url));
const PYTHON = pythonWith("feast");
const FEAST = needsPlatform(PYTHON !== null, "the Python module feast (see .ci/run)");

async function runChecks(port: number, redisType: "redis" | "redis_cluster"): Promise<void> {
  const { code, stderr } = await new Deno.Command(PYTHON!, {
    args: ["-B", SCRIPT, String(port), redisType],
    env: { PYTHONPATH: EXAMPLES },
  }).output();
  const report = new TextDecoder().decode(stderr);
  assert.equal(code, 0, report);
  assert.match(report, /^Ran [1-9]\d* tests/m);
}

Deno.test("feast_features.py equals get_online_features(), or refuses", FEAST, async () => {
  await using server = await sharedServer({ workers: 2 });
  await runChecks(server.port, "redis");
});

Deno.test("feast_features.py reads a cluster", needsAll(FEAST, needs("nats-server")), async () => {
  await using group = await NodeGroup.start();
  const nodes = await Promise.all(["1", "2"].map((name) => group.add("--cluster-group", name)));
  const { port } = await group.primary([nodes[0]]);
  const { code, error } = await runHere("cluster", "add-group", "2", "--port", String(port));
  assert.equal(code, 0, String(error));
  await runChecks(port, "redis_cluster");
});
