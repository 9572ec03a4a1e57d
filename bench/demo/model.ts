// `deno task model`: a model server for the README, the examples and `bench:savings`.
import { parseModelOptions } from "./model_options.ts";
import { serveModel } from "./simulated_model.ts";
import { spawnTrainedModel } from "./trained_process.ts";

const options = parseModelOptions();
if (options.trained === undefined) console.log(`Simulated model at ${await serveModel(options)}`);
else Deno.exit((await spawnTrainedModel(Deno.args, "inherit").status).code);
