// The flags of `deno task model`.
import { Command, Option } from "commander";
import { upTo } from "./integer_option.ts";

export interface ModelOptions {
  readonly port: number;
  readonly modelMs: number;
  readonly trained?: string;
  readonly dtype: "fp32" | "int8";
  readonly pooling: "mean" | "cls";
  readonly maxTokens: number;
}

const MINI_LM = "Xenova/all-MiniLM-L6-v2";

export function parseModelOptions(): ModelOptions {
  const ofTrained = (flags: string, help: string): Option =>
    new Option(flags, help).implies({ trained: MINI_LM });
  return new Command("deno task model")
    .option("--port <n>", "port on 127.0.0.1", upTo(65_535), 8000)
    .option("--model-ms <n>", "duration of a simulated call", upTo(60_000), 1000)
    .addOption(
      new Option(
        "--trained [model]",
        "embed with an ONNX model from Hugging Face, or from a folder",
      ).preset(MINI_LM),
    )
    .addOption(ofTrained("--dtype <type>", "its weights").choices(["fp32", "int8"]).default("fp32"))
    .addOption(
      ofTrained("--pooling <kind>", "its pooling").choices(["mean", "cls"]).default("mean"),
    )
    .addOption(
      ofTrained("--max-tokens <n>", "length at which it truncates inputs").argParser(upTo(8192))
        .default(256),
    )
    .parse(Deno.args, { from: "user" })
    .opts<ModelOptions>();
}
