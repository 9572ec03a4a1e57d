// A semantic cache: a question gets the stored answer of the nearest earlier one, if that is near
// enough. The simulated model's embeddings compare only words, while real ones compare meaning.
// Start the server with --cache-rule 'questions:* evict=yes', so that it evicts answers when it is full.
import { Buffer } from "node:buffer";
import { CHAT_MODEL, connectRedis, embeddingModel, explain, openai } from "./clients.ts";

const DIMENSIONS = 256;
/** A cosine distance. Even this one gives wrong answers; docs/semantic-cache.md says how many. */
const DISTANCE_MAX = 0.1;
const TTL_SECONDS = 86_400;
const QUESTIONS = [
  "How do I reset my password?",
  "Please, how do I reset my password?",
  "How do I delete my account?",
  "My account: how do I delete it?",
];

const redis = await connectRedis();
const model = await embeddingModel();
// The vectors of two models cannot be compared.
const index = `questions:${model}`;
if (!(await redis.ft._list()).includes(index)) {
  await redis.ft.create(
    index,
    {
      vector: {
        type: "VECTOR",
        ALGORITHM: "FLAT",
        TYPE: "FLOAT32",
        DIM: DIMENSIONS,
        DISTANCE_METRIC: "COSINE",
      },
    },
    { PREFIX: `${index}:` },
  );
}

let hits = 0;
for (const question of QUESTIONS) {
  const vector = await embed(question);
  const cached = await nearestAnswer(vector);
  if (cached !== undefined) hits++;
  console.log(`${question} -> ${cached ?? await askAndStore(question, vector)}`);
}
console.log(`Saved ${hits} of ${QUESTIONS.length} chat calls, for one embedding per question.`);
await redis.close();

async function embed(input: string): Promise<Buffer> {
  const { data } = await openai.embeddings
    .create({ model, dimensions: DIMENSIONS, input })
    .catch(explain);
  return Buffer.from(Float32Array.from(data[0].embedding).buffer);
}

async function nearestAnswer(vector: Buffer): Promise<string | undefined> {
  const { documents } = await redis.ft.search(index, "*=>[KNN 1 @vector $vector AS distance]", {
    PARAMS: { vector },
    RETURN: ["answer", "distance"],
  });
  const nearest = documents.at(0)?.value;
  return nearest && Number(nearest.distance) <= DISTANCE_MAX ? String(nearest.answer) : undefined;
}

async function askAndStore(question: string, vector: Buffer): Promise<string> {
  const { choices } = await openai.chat.completions
    .create({ model: CHAT_MODEL, messages: [{ role: "user", content: question }] })
    .catch(explain);
  const answer = choices[0].message.content ?? "";
  const key = `${index}:${crypto.randomUUID()}`;
  await redis.multi().hSet(key, { question, answer, vector }).expire(key, TTL_SECONDS).exec();
  return answer;
}
