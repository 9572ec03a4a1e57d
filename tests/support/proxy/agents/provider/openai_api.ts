// The routes of OpenAI's simulated API, with its files and batches.
import type { Hono } from "hono";
import { AgentModel, Job, Resources } from "./agent_model.ts";
import { apiRouter, jsonLines } from "./api_answers.ts";
import { OpenAiChat } from "./openai_chat.ts";
import { OpenAiResponses } from "./openai_responses.ts";

export function openAiApi(): Hono {
  const model = new AgentModel();
  const files = new Resources<string>("file-");
  const batches = new Resources<Job<string>>("batch_");
  const chat = new OpenAiChat(model);
  const responses = new OpenAiResponses(model, files);
  const api = apiRouter(({ status, message }) => {
    const type = status === 429 ? "rate_limit_error" : "invalid_request_error";
    return { error: { message, type, param: null, code: null } };
  });

  api.post("/v1/chat/completions", async (c) => chat.answer(await c.req.json()));
  api.post("/v1/conversations", (c) => {
    return c.json({ id: responses.conversations.add([]), object: "conversation", created_at: 1 });
  });
  api.post("/v1/responses", async (c) => responses.answer(await c.req.json()));
  api.get("/v1/responses/:id", (c) => {
    responses.jobOf(c.req.param("id")).poll();
    return c.json(responses.view(c.req.param("id")));
  });
  api.post("/v1/responses/:id/cancel", (c) => {
    responses.jobOf(c.req.param("id")).cancel();
    return c.json(responses.view(c.req.param("id")));
  });

  const fileView = (id: string) => ({ id, object: "file", bytes: files.get(id).length });
  api.post("/v1/files", async (c) => {
    const file = (await c.req.formData()).get("file") as File;
    return c.json(fileView(files.add(await file.text())));
  });
  api.get("/v1/files/:id", (c) => c.json(fileView(c.req.param("id"))));
  api.get("/v1/files/:id/content", (c) => c.text(files.get(c.req.param("id"))));
  api.delete("/v1/files/:id", (c) => {
    files.delete(c.req.param("id"));
    return c.json({ id: c.req.param("id"), object: "file", deleted: true });
  });

  function batchView(id: string): object {
    const { status, result } = batches.get(id);
    return {
      id,
      object: "batch",
      status: status === "queued" ? "validating" : status,
      output_file_id: status === "completed" ? result : null,
    };
  }
  api.post("/v1/batches", async (c) => {
    const lines = files.get((await c.req.json()).input_file_id).trim().split("\n");
    const results = lines.map((line) => JSON.parse(line)).map(({ custom_id, body }) => ({
      custom_id,
      response: { status_code: 200, body: responses.view(responses.create(body)) },
    }));
    return c.json(batchView(batches.add(new Job(files.add(jsonLines(results))))));
  });
  api.get("/v1/batches/:id", (c) => {
    batches.get(c.req.param("id")).poll();
    return c.json(batchView(c.req.param("id")));
  });
  return api;
}
