// The examples' clients: OpenAI's SDK through the model proxy, and node-redis.
import OpenAI from "openai";
import { createClient } from "redis";

const PROXY_URL = Deno.env.get("EXAMPLE_PROXY_URL") ?? "http://127.0.0.1:7272/v1";
const REDIS_URL = Deno.env.get("EXAMPLE_REDIS_URL") ?? "redis://127.0.0.1:6379";
const SERVE = "npx --yes deno@2.9.11 task serve --proxy http://127.0.0.1:8000";

export const CHAT_MODEL = "simulated";

export const openai = new OpenAI({ baseURL: PROXY_URL, apiKey: "unused", maxRetries: 0 });

/** Asks which model `task model` serves. Under one name, two models would share their cached vectors. */
export async function embeddingModel(): Promise<string> {
  const { data } = await openai.models.list().catch(explain);
  return data[0].id;
}

export async function connectRedis() {
  const redis = await createClient({ url: REDIS_URL, socket: { reconnectStrategy: false } })
    .on("error", () => fail(`Cannot reach mayfly at ${REDIS_URL}. Start it with: ${SERVE}`))
    .connect();
  if ((await redis.info("server")).includes("mayfly_version")) return redis;
  fail(`The server at ${REDIS_URL} is not mayfly. Set EXAMPLE_REDIS_URL.`);
}

/** Ends the program with advice if a request failed because a server is not running. */
export function explain(error: unknown): never {
  if (error instanceof OpenAI.APIConnectionError) {
    fail(`Cannot reach mayfly at ${PROXY_URL}. Start it with: ${SERVE}`);
  }
  if (error instanceof OpenAI.APIError && error.status === 502) {
    fail("Cannot reach the model. Start it with: npx --yes deno@2.9.11 task model");
  }
  throw error;
}

export function fail(message: string): never {
  console.error(message);
  Deno.exit(1);
}
