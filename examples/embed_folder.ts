// Embeds each paragraph of a folder's Markdown and text files. Run it, edit a file, and run it
// again: the program sends everything, and the proxy passes on little more than new paragraphs.
import { globSync } from "node:fs";
import { connectRedis, embeddingModel, explain, fail, openai } from "./clients.ts";

const BATCH_SIZE = 500;

const folder = Deno.args[0] ?? fail("Usage: embed_folder.ts FOLDER");
const paragraphs = globSync("**/*.{md,txt}", { cwd: folder })
  .flatMap((path) => Deno.readTextFileSync(`${folder}/${path}`).split(/\n\s*\n/))
  .map((paragraph) => paragraph.trim())
  .filter((paragraph) => paragraph !== "");
if (paragraphs.length === 0) fail(`Cannot find .md or .txt files with text in ${folder}`);

const redis = await connectRedis();
const model = await embeddingModel();
const sentBefore = await inputsSent();

const vectors: number[][] = [];
for (let start = 0; start < paragraphs.length; start += BATCH_SIZE) {
  const input = paragraphs.slice(start, start + BATCH_SIZE);
  const { data } = await openai.embeddings.create({ model, input }).catch(explain);
  for (const { index, embedding } of data) vectors[start + index] = embedding;
}

const sent = await inputsSent() - sentBefore;
console.log(`Saved ${vectors.length - sent} of ${vectors.length} embeddings.`);
await redis.close();

/** Returns how many inputs of all clients have reached a model. Only the report needs this. */
async function inputsSent(): Promise<number> {
  const counts = (await redis.info("proxy")).matchAll(/\binputs_sent=(\d+)/g);
  return counts.reduce((sum, [, count]) => sum + Number(count), 0);
}
