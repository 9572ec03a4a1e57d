// The routes of Anthropic's simulated API, with its files and batches.
import type { Hono } from "hono";
import { AgentModel, ApiError, Job, type Json, Resources } from "./agent_model.ts";
import { AnthropicMessages } from "./anthropic_messages.ts";
import { apiRouter, jsonLines } from "./api_answers.ts";

const ERROR_TYPES = {
  400: "invalid_request_error",
  404: "not_found_error",
  429: "rate_limit_error",
  529: "overloaded_error",
};
const BATCHES = "/v1/messages/batches";

/** `origin` is the API's own address, which its answers contain whatever the Host header says. */
export function anthropicApi(origin: string): Hono {
  const files = new Resources<string>("file_");
  const batches = new Resources<Job<object[]>>("msgbatch_");
  const messages = new AnthropicMessages(new AgentModel(), files);
  const api = apiRouter(({ status, message }) => (
    { type: "error", error: { type: ERROR_TYPES[status], message } }
  ));

  api.post("/v1/messages", async (c) => messages.answer(await c.req.json()));

  const fileView = (id: string) => ({ id, type: "file", size_bytes: files.get(id).length });
  api.post("/v1/files", async (c) => {
    const file = (await c.req.formData()).get("file") as File;
    return c.json(fileView(files.add(await file.text())));
  });
  api.get("/v1/files/:id", (c) => c.json(fileView(c.req.param("id"))));
  api.delete("/v1/files/:id", (c) => {
    files.delete(c.req.param("id"));
    return c.json({ id: c.req.param("id"), type: "file_deleted" });
  });

  function batchView(id: string): object {
    const { status, result } = batches.get(id);
    const hasEnded = status === "completed";
    const succeeded = hasEnded ? result.length : 0;
    const processing = result.length - succeeded;
    return {
      id,
      type: "message_batch",
      processing_status: hasEnded ? "ended" : "in_progress",
      request_counts: { processing, succeeded, errored: 0, canceled: 0, expired: 0 },
      created_at: "2025-01-01T00:00:00Z",
      expires_at: "2100-01-01T00:00:00Z",
      results_url: hasEnded ? `${origin}${BATCHES}/${id}/results` : null,
    };
  }
  api.post(BATCHES, async (c) => {
    const results = (await c.req.json()).requests.map(({ custom_id, params }: Json) => (
      { custom_id, result: { type: "succeeded", message: messages.create(params) } }
    ));
    return c.json(batchView(batches.add(new Job(results))));
  });
  api.get(`${BATCHES}/:id`, (c) => {
    batches.get(c.req.param("id")).poll();
    return c.json(batchView(c.req.param("id")));
  });
  api.get(`${BATCHES}/:id/results`, (c) => {
    const { status, result } = batches.get(c.req.param("id"));
    if (status !== "completed") throw new ApiError(400, "the batch has not ended");
    return c.body(jsonLines(result), 200, { "content-type": "application/x-jsonl" });
  });
  return api;
}
