// The routes of the simulated Gemini API, with resumable uploads, batches and background jobs.
import type { Hono } from "hono";
import { AgentModel, ApiError, Job, type Json, Resources } from "./agent_model.ts";
import { apiRouter } from "./api_answers.ts";
import { GeminiContent } from "./gemini_content.ts";

const STATUS_NAMES = {
  400: "INVALID_ARGUMENT",
  404: "NOT_FOUND",
  429: "RESOURCE_EXHAUSTED",
  529: "UNAVAILABLE",
};
/** The official SDKs call `/v1` since their version 3, and the others call `/v1beta`. */
const ROOT = "/:version{v1(?:beta)?}";
const UPLOADS = "/upload/v1beta/files";

/** `origin` is the API's own address, which its answers contain whatever the Host header says. */
export function geminiApi(origin: string): Hono {
  const api = apiRouter(({ status, message }) => (
    { error: { code: status, message, status: STATUS_NAMES[status] } }
  ));
  const model = new AgentModel();
  const content = new GeminiContent(model, addFiles(api, origin));
  const startBatch = addBatches(api, content);
  addInteractions(api, model);
  api.post(`${ROOT}/models/:call`, async (c) => {
    const method = c.req.param("call").split(":")[1];
    const request = await c.req.json();
    if (method === "generateContent") return c.json(content.create(request));
    if (method === "streamGenerateContent") return content.stream(request);
    if (method === "batchGenerateContent") return c.json(startBatch(request));
    return c.notFound();
  });
  return api;
}

/** Returns a function that reads a file by its URI. Only the URI that the API gave is valid. */
function addFiles(api: Hono, origin: string): (uri: string) => string {
  const uploads = new Resources<{ bytes: number; mimeType: string }>("upload");
  const files = new Resources<{ text: string; mimeType: string }>("file");
  const uriStart = `${origin}/v1beta/files/`;
  function view(id: string): object {
    const { mimeType } = files.get(id);
    return { name: `files/${id}`, uri: uriStart + id, mimeType, state: "ACTIVE" };
  }
  api.post(`/upload${ROOT}/files`, async (c) => {
    if (c.req.header("x-goog-upload-command") === "start") {
      const id = uploads.add({
        bytes: Number(c.req.header("x-goog-upload-header-content-length")),
        mimeType: c.req.header("x-goog-upload-header-content-type")!,
      });
      return c.body("", 200, {
        "x-goog-upload-status": "active",
        "x-goog-upload-url": `${origin}${UPLOADS}?upload_id=${id}&upload_protocol=resumable`,
      });
    }
    const id = c.req.query("upload_id") ?? "";
    const { bytes, mimeType } = uploads.get(id);
    const text = await c.req.text();
    if (text.length !== bytes) throw new ApiError(400, `${bytes} bytes were announced`);
    uploads.delete(id);
    const file = view(files.add({ text, mimeType }));
    return c.json({ file }, 200, { "x-goog-upload-status": "final" });
  });
  api.get(`${ROOT}/files/:id`, (c) => c.json(view(c.req.param("id"))));
  api.delete(`${ROOT}/files/:id`, (c) => {
    files.delete(c.req.param("id"));
    return c.json({});
  });
  return (uri) => files.get(uri.replace(uriStart, "")).text;
}

/** Returns a function that starts a batch of inlined requests. */
function addBatches(api: Hono, content: GeminiContent): (request: Json) => object {
  const batches = new Resources<Job<object[]>>("batch");
  function view(id: string): object {
    const { status, result } = batches.get(id);
    const done = status === "completed";
    const metadata = done
      ? {
        state: "BATCH_STATE_SUCCEEDED",
        output: { inlinedResponses: { inlinedResponses: result } },
      }
      : { state: "BATCH_STATE_PENDING" };
    return { name: `batches/${id}`, metadata, done };
  }
  api.get(`${ROOT}/batches/:id`, (c) => {
    batches.get(c.req.param("id")).poll();
    return c.json(view(c.req.param("id")));
  });
  return ({ batch }) => {
    const results = batch.inputConfig.requests.requests.map(({ request, metadata }: Json) => (
      { metadata, response: content.create(request) }
    ));
    return view(batches.add(new Job(results)));
  };
}

function addInteractions(api: Hono, model: AgentModel): void {
  const jobs = new Resources<Job<string>>("v1_");
  function view(id: string): object {
    const { status, result } = jobs.get(id);
    const outputs = status === "completed" ? [{ type: "text", text: result }] : [];
    const steps = outputs.map((output) => ({ type: "model_output", content: [output] }));
    return { id, status: status === "queued" ? "in_progress" : status, steps };
  }
  api.post(`${ROOT}/interactions`, async (c) => {
    const { input, background } = await c.req.json();
    if (!background) throw new ApiError(400, "background is required");
    const { text } = model.reply([{ kind: "question", text: input }], false);
    return c.json(view(jobs.add(new Job(text))));
  });
  api.get(`${ROOT}/interactions/:id`, (c) => {
    jobs.get(c.req.param("id")).poll();
    return c.json(view(c.req.param("id")));
  });
  api.post(`${ROOT}/interactions/:id/cancel`, (c) => {
    jobs.get(c.req.param("id")).cancel();
    return c.json(view(c.req.param("id")));
  });
}
