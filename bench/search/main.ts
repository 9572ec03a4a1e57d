// `deno task bench:search`: vector search, text search and JSON on a real server with one worker.
//
// Costs are the server's CPU time over all threads. With `--peer`, the same vectors go into
// a vector set of the `redis-server` on PATH, which must be version 8 or later.
import { Command, Option } from "commander";
import { integerParser } from "../../src/cli/client/client_options.ts";
import { useBundle } from "../../tests/support/servers/serve_task.ts";
import { describeMachine } from "../peers/report/machine.ts";
import { measureJson, measureText } from "./document_costs.ts";
import { measureVectors, type VectorOptions } from "./vector_costs.ts";

const options = new Command("bench:search")
  .addOption(new Option("--only <part>", "one part").choices(["vectors", "text", "json"]))
  .option("--rows <count>", "documents", integerParser(10, 5_000_000), 10_000)
  .option("--dimensions <count>", "numbers of a vector", integerParser(1, 32_768), 768)
  .option("--queries <count>", "different queries", integerParser(10, 100_000), 100)
  .addOption(
    new Option("--shape <name>", "the vectors").choices(["clustered", "diffuse"]).default(
      "clustered",
    ),
  )
  .option("--filters", "also measure recall with filters")
  .option("--churn", "also measure recall after replacing all vectors three times")
  .option("--restart", "also measure the time until the index is searchable after a restart")
  .option("--peer", "also measure VADD and VSIM of redis-server")
  .parse(["", "", ...Deno.args])
  .opts<VectorOptions & { only?: string }>();

useBundle();
console.log(describeMachine());
const runs = (part: string) => (options.only ?? part) === part;
if (runs("vectors")) await measureVectors(options);
if (runs("text")) await measureText(options.rows);
if (runs("json")) await measureJson();
console.log(`load average: ${Deno.loadavg().map((load) => load.toFixed(1)).join(", ")}`);
