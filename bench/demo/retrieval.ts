// A small vector index with a few queries per second, so that the dashboard has an index to show.
import { setTimeout as sleep } from "node:timers/promises";
import { connect, ErrorReply } from "../../tests/support/clients/resp_client.ts";

const DOCUMENTS = 500;
const DIMENSIONS = 128;
const PAUSE_MS = 100;
const SCHEMA = `embedding VECTOR FLAT 6 TYPE FLOAT32 DIM ${DIMENSIONS} DISTANCE_METRIC COSINE`;

function randomVector(): Uint8Array {
  const numbers = Float32Array.from({ length: DIMENSIONS }, () => Math.random() - 0.5);
  return new Uint8Array(numbers.buffer);
}

/** Creates the index, and queries it until the returned object is disposed of or `stop` aborts. */
export async function startRetrieval(port: number, stop: AbortSignal): Promise<AsyncDisposable> {
  const client = await connect(port);
  const replies = await client.pipeline([
    `FT.CREATE passages PREFIX 1 passage: SCHEMA ${SCHEMA}`.split(" "),
    ...Array.from(
      { length: DOCUMENTS },
      (_, i) => ["HSET", `passage:${i}`, "text", `Passage ${i}`, "embedding", randomVector()],
    ),
  ]);
  const failure = replies.find((reply) => reply instanceof ErrorReply);
  if (failure !== undefined) throw new Error(`Cannot create the index: ${Deno.inspect(failure)}`);
  let isRunning = true;
  const done = (async () => {
    while (isRunning && !stop.aborted) {
      const options = ["NOCONTENT", "PARAMS", "2", "vector", randomVector(), "DIALECT", "2"];
      await client.command("FT.SEARCH", "passages", "*=>[KNN 5 @embedding $vector]", ...options);
      await sleep(PAUSE_MS);
    }
  })().catch((error) => {
    if (!stop.aborted) throw error;
  });
  return {
    async [Symbol.asyncDispose]() {
      isRunning = false;
      await done;
      client.close();
    },
  };
}
