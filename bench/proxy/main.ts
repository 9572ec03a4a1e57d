// `deno task bench:proxy`: model calls, CPU compared with nginx and NeMo Relay, and added delays.
//
// The model, the clients and the servers share the machine, so compare figures only within a run.
import { Command } from "commander";
import { integerParser } from "../../src/cli/client/client_options.ts";
import { missingPrograms } from "../../tests/support/needs.ts";
import { startProxy } from "../../tests/support/proxy/proxy_client.ts";
import { useBundle } from "../../tests/support/servers/serve_task.ts";
import { describeMachine } from "../peers/report/machine.ts";
import { killChildren } from "../peers/servers/children.ts";
import { countCalls, measureDelays, measureGets } from "./call_costs.ts";
import { measureCpu, measureVectors } from "./cpu_costs.ts";
import { measureFloods } from "./floods.ts";
import { startNginx, startRelay } from "./peer_proxies.ts";
import { measureRecordings } from "./recordings.ts";
import { measureUploads } from "./uploads.ts";

const { rounds, seconds, workers, only } = new Command("bench:proxy")
  .option("--rounds <count>", "runs of each, alternating", integerParser(1, 99), 5)
  .option("--seconds <count>", "length of a run", integerParser(1, 60), 2)
  .option("--workers <count>", "mayfly's workers", integerParser(1, 64), 1)
  .option(
    "--only <parts>",
    "the parts to run",
    "calls,cpu,vectors,delays,gets,floods,recordings,uploads",
  )
  .parse(Deno.args, { from: "user" })
  .opts<{ rounds: number; seconds: number; workers: number; only: string }>();

const missing = missingPrograms(["wrk", "redis-benchmark", "curl"]);
if (missing.length > 0) throw new Error(`Not on PATH: ${missing.join(", ")}`);
useBundle();
const machine = describeMachine();
console.log(`${machine.cpu}, ${machine.cores} cores, Deno ${machine.deno}, medians of ${rounds}`);

const folder = await Deno.makeTempDir({ prefix: "mayfly_proxy_bench_" });
try {
  await using setup = await startProxy({
    workers,
    flags: ["--maxmemory", "1gb", "--persistence", "on", "--data-dir", `${folder}/data`],
  });
  const { model, proxy } = setup;
  if (only.includes("calls")) await countCalls(model, proxy);
  if (only.includes("cpu")) {
    await using nginx = await startNginx(folder, model.url);
    await using relay = await startRelay(folder, model.url);
    if (nginx === null) console.log("nginx is not on PATH, and is left out");
    if (relay === null) console.log("nemo-relay is not on PATH, and is left out");
    const peers = [nginx, relay].filter((peer) => peer !== null);
    await measureCpu(model, proxy, peers, { folder, rounds, seconds });
  }
  if (only.includes("vectors")) {
    await using nginx = await startNginx(folder, model.url);
    await measureVectors(model, proxy, nginx === null ? [] : [nginx], { folder, rounds, seconds });
  }
  if (only.includes("delays")) await measureDelays(model, proxy);
  if (only.includes("gets")) await measureGets(model, proxy, rounds);
  if (only.includes("floods")) await measureFloods(model, proxy, folder, rounds);
  if (only.includes("recordings")) await measureRecordings(rounds);
  if (only.includes("uploads")) await measureUploads(folder, rounds);
} finally {
  killChildren();
  await Deno.remove(folder, { recursive: true });
}
