// Fills mayfly's proxy, or a peer, with vectors that a model prints as decimals.
import { crc32 } from "node:zlib";
import { decimalVector } from "../../../tests/support/proxy/decimal_vectors.ts";
import { MockModel } from "../../../tests/support/proxy/mock_model.ts";
import { type Fill, itemFill } from "./item_load.ts";
import { digestKey, DIMENSIONS, TTL_SECONDS, variants } from "./items.ts";

const INPUTS_PER_REQUEST = 100;

/** Returns JSON arrays without spaces and with the shortest digits, as Ollama sends them. */
function decimalVectors(): string[] {
  return variants((seed) => decimalVector(seed + 1, { count: DIMENSIONS }));
}

/** Starts a model with Ollama's `/api/embed`. */
export async function startEmbeddingModel(): Promise<MockModel> {
  const vectors = decimalVectors();
  const model = await MockModel.start();
  model.recordsCalls = false;
  model.behave = ({ json, response }) => {
    const inputs: string[] = [json.input].flat();
    response.writeHead(200, { "content-type": "application/json" });
    response.end(`{"embeddings":[${inputs.map((text) => vectors[crc32(text) % vectors.length])}]}`);
  };
  return model;
}

/** Returns a function that stores the model's text of each vector, as a simple cache does. */
export function textFill(port: number): Fill {
  const key = digestKey("emb:");
  const creations = decimalVectors().map((text) => [["SET", key, text, "EX", TTL_SECONDS]]);
  return itemFill(port, { creations });
}

/** Returns a function that asks the proxy on `port` for the vectors of new inputs. */
export function proxyFill(port: number): Fill {
  let count = 0;
  return async (wantsMore) => {
    while (wantsMore(count)) {
      const input = Array.from({ length: INPUTS_PER_REQUEST }, (_, i) => `Text ${count + i}`);
      const response = await fetch(`http://127.0.0.1:${port}/api/embed`, {
        method: "POST",
        headers: { "content-type": "application/json" },
        body: JSON.stringify({ model: "embedder", input }),
      });
      await response.bytes();
      const status = response.headers.get("cache-status") ?? "";
      if (!status.includes("stored")) throw new Error(`the proxy stored nothing: "${status}"`);
      count += INPUTS_PER_REQUEST;
    }
    return count;
  };
}
