// The demo's two kinds of request, and the simulated model that answers them.
import { setTimeout as sleep } from "node:timers/promises";
import { type ModelCall, sendJson } from "../../tests/support/proxy/mock_model.ts";
import { embeddingAnswer } from "../../tests/support/proxy/model_answers.ts";

export interface Workload {
  readonly name: string;
  readonly path: string;
  /** Returns the body of a request for the inputs with these numbers. */
  request(ids: readonly number[]): object;
  answer(request: ModelCall["json"]): object;
  /** The inputs that have reached the model. */
  computedCount: number;
}

export const BATCH_SIZE = 8;
export const ROW_RULE = "/v1/models/*:predict instances=predictions";

export const WORKLOADS: readonly Workload[] = [{
  name: "embeddings",
  path: "/v1/embeddings",
  request: (ids) => ({ model: "text-embedder", input: ids.map((id) => `Passage ${id}`) }),
  answer: (request) => ({ ...embeddingAnswer(request), model: request.model }),
  computedCount: 0,
}, {
  name: "predictions",
  path: "/v1/models/fraud-score:predict",
  request: (ids) => ({ instances: ids.map((id) => [id, id % 24, id % 7]) }),
  answer: ({ instances }) => ({ predictions: instances.map(([id]: number[]) => id % 97 / 100) }),
  computedCount: 0,
}];

/** Answers a call after a time that is proportional to its inputs: `batchMs` for a full batch. */
export async function answerBatch(call: ModelCall, batchMs: number): Promise<void> {
  const workload = WORKLOADS.find(({ path }) => path === call.url);
  if (workload === undefined) return sendJson(call, { error: "No such model" }, 404);
  const { length } = [call.json.input ?? call.json.instances].flat();
  workload.computedCount += length;
  await sleep(batchMs * length / BATCH_SIZE);
  sendJson(call, workload.answer(call.json));
}
