// A model server whose weights a test swaps. It has the paths of Ollama, OpenAI and vLLM.

export const LIST_PATHS: readonly string[] = ["/api/tags", "/v1/models"];
export const VLLM_FINGERPRINT = "vllm-0.36.0-0123abcd";

/** Returns the row in vLLM's list for a model whose folder is named after its weights. */
export function vllmCard(id: string, weights: number): object {
  return { id, object: "model", owned_by: "vllm", root: `/step-${weights}`, parent: null };
}

export class VersionedModel {
  /** Every output is this number. 0 means that the model is deleted. */
  weights = 1;
  /** Whether answers name the weights, instead of repeating the requested model. */
  namesVersion = false;
  /** It follows the number in each chat answer. */
  padding = "";
  fingerprint = (): string => `fp_${Math.random()}`;
  /** The Authorization header that it demands. */
  password: string | null = null;
  pollCount = 0;
  /** The inputs of each answer with outputs. */
  readonly calls: string[][] = [];
  /** The status of all answers. 0 means that the server is down. */
  status = 200;
  /** The model's rows in Ollama's list. */
  rows = (): object[] =>
    this.weights === 0 ? [] : [{ name: "m:latest", digest: `${this.weights}` }];
  /** The rows of vLLM's list, or a status. */
  cards = (): object[] | number => [vllmCard("m", this.replica())];
  /** The weights that answer one request. */
  replica = (): number => this.weights;
  labelOf = (weights: number, _input: string): string => `m-${weights}`;
  vectorOf = (
    weights: number,
    _input: string,
    _batch: readonly string[],
  ): number[] => [weights, 0.5];

  /** Returns the status and the answer. */
  respond(path: string, body: string, authorization: string | null): [number, object] {
    const request = JSON.parse(body || "{}");
    if (LIST_PATHS.includes(path)) this.pollCount++;
    if (this.status !== 200) return [this.status, {}];
    if (this.password !== null && authorization !== this.password) return [401, {}];
    if (path === "/api/tags") {
      return [200, { models: [{ name: "other:1b", digest: "x" }, ...this.rows()] }];
    }
    if (path === "/v1/models") {
      const data = this.cards();
      return typeof data === "number" ? [data, {}] : [200, { object: "list", data }];
    }
    if ("weights" in request) {
      this.weights = request.weights;
      return [200, { status: "success" }];
    }
    if (this.weights === 0) return [404, {}];
    const weights = this.replica();
    const input: string[] = request.input ?? [request.content];
    const model = this.namesVersion ? this.labelOf(weights, input[0]) : request.model;
    const embeddings = input.map((each) => this.vectorOf(weights, each, input));
    this.calls.push(input);
    if (path === "/api/embed") return [200, { model, embeddings }];
    if (path.endsWith(":embedContent")) return [200, { embedding: { values: embeddings[0] } }];
    if (path === "/v1/embeddings") {
      return [200, { model, data: embeddings.map((embedding, index) => ({ index, embedding })) }];
    }
    const content = `[${weights},0.5]${this.padding}`;
    const choices = [{ message: { content }, finish_reason: "stop" }];
    return [200, { model, system_fingerprint: this.fingerprint(), choices }];
  }
}

/** Returns a request that suits all paths. */
export function versionedRequest(input: string, model = "m"): object {
  return { model, input: input.split(" "), temperature: 0, messages: [{ content: "a" }] };
}

/** Describes an answer as `hit 1` or `miss 2 2`, with the weights of each output. */
export function outcomeOf(cacheStatus: string, text: string): string {
  const weights = text.matchAll(/\[(\d),0\.5[,\]]/g).map((match) => match[1]);
  return [/hit|miss|partial|bypass/.exec(cacheStatus)?.[0] ?? "error", ...weights].join(" ");
}
