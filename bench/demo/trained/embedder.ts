// Loads a trained embedding model with Transformers.js, and runs it on one thread.
import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { isAbsolute, join, resolve } from "node:path";
import {
  AutoModel,
  AutoTokenizer,
  env,
  mean_pooling,
  type ProgressInfo,
} from "@huggingface/transformers";
import type { ModelOptions } from "../model_options.ts";

/** Returns one vector for each text, not normalized, and the number of their tokens. */
export type Embedder = (
  texts: readonly string[],
) => Promise<{ vectors: number[][]; tokens: number }>;

/** As in sentence-transformers, texts of similar length share a batch of this size. */
const BATCH_SIZE = 32;
const PROGRESS_STEP_PERCENT = 20;

export async function loadEmbedder(
  { trained, dtype, pooling, maxTokens }: ModelOptions,
): Promise<Embedder> {
  const source = locate(trained!);
  env.cacheDir = join(Deno.env.get("XDG_CACHE_HOME") || join(homedir(), ".cache"), "mayfly-models");
  // Deno has the Cache API of browsers, which the library would prefer to that folder.
  env.useBrowserCache = false;
  env.allowRemoteModels = !isAbsolute(source);
  const weights = join(source, "onnx", dtype === "int8" ? "model_quantized.onnx" : "model.onnx");
  const needsDownload = env.allowRemoteModels && !existsSync(join(env.cacheDir, weights));
  if (needsDownload) console.error(`Downloading ${source} to ${env.cacheDir}`);
  const model = await AutoModel.from_pretrained(source, {
    dtype: dtype === "int8" ? "q8" : dtype,
    session_options: { intraOpNumThreads: 1 },
    ...needsDownload && { progress_callback: progressPrinter() },
  });
  const tokenize = await AutoTokenizer.from_pretrained(source);
  return async (texts) => {
    const order = [...texts.keys()].sort((a, b) => texts[b].length - texts[a].length);
    const vectors: number[][] = [];
    let tokens = 0;
    for (let start = 0; start < order.length; start += BATCH_SIZE) {
      const batch = order.slice(start, start + BATCH_SIZE);
      const inputs = tokenize(batch.map((i) => texts[i]), {
        padding: true,
        truncation: true,
        max_length: maxTokens,
      });
      const { last_hidden_state: states } = await model(inputs);
      const pooled = pooling === "cls"
        ? states.slice(null, 0)
        : mean_pooling(states, inputs.attention_mask);
      for (const [i, vector] of pooled.tolist().entries()) vectors[batch[i]] = vector;
      for (const bit of inputs.attention_mask.data) tokens += Number(bit);
    }
    return { vectors, tokens };
  };
}

/** Returns the absolute path of a folder, or else the name on Hugging Face. */
function locate(name: string): string {
  const path = resolve(Deno.env.get("INIT_CWD") ?? ".", name);
  if (existsSync(path)) return path;
  if (/^\w[\w.-]*\/[\w.-]+$/.test(name)) return name;
  throw new Error("it is neither a folder nor a name such as owner/model");
}

function progressPrinter(): (info: ProgressInfo) => void {
  let nextPercent = 0;
  return (info) => {
    if (info.status !== "progress" || !info.file.endsWith(".onnx")) return;
    if (info.progress < nextPercent) return;
    nextPercent = info.progress - info.progress % PROGRESS_STEP_PERCENT + PROGRESS_STEP_PERCENT;
    console.error(
      `${info.file}: ${Math.floor(info.progress)} % of ${Math.round(info.total / 1e6)} MB`,
    );
  };
}
