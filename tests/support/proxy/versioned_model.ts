// A model server whose weights a test swaps. It has Ollama's and OpenAI's paths.

export class VersionedModel {
  /** Every output is this number. 0 means that the model is deleted. */
  weights = 1;
  /** Whether answers name the weights, instead of repeating the requested model. */
  namesVersion = false;
  fingerprint = (): string => `fp_${Math.random()}`;
  /** The Authorization header that it demands. */
  password: string | null = null;
  pollCount = 0;

  /** Returns the status and the answer. */
  respond(path: string, body: string, authorization: string | null): [number, object] {
    const { weights } = this, request = JSON.parse(body || "{}");
    if (path === "/api/tags") this.pollCount++;
    if (this.password !== null && authorization !== this.password) return [401, {}];
    if (path === "/api/tags") {
      const models = [{ name: "other:1b", digest: "x" }, {
        name: "m:latest",
        digest: `${weights}`,
      }];
      return [200, { models: models.slice(0, weights === 0 ? 1 : 2) }];
    }
    if ("weights" in request) {
      this.weights = request.weights;
      return [200, { status: "success" }];
    }
    if (weights === 0) return [404, {}];
    const model = this.namesVersion ? `m-${weights}` : request.model;
    const embeddings: number[][] = request.input.map(() => [weights, 0.5]);
    if (path === "/api/embed") return [200, { model, embeddings }];
    if (path === "/v1/embeddings") {
      return [200, { model, data: embeddings.map((embedding, index) => ({ index, embedding })) }];
    }
    const choices = [{ message: { content: `[${weights},0.5]` }, finish_reason: "stop" }];
    return [200, { model, system_fingerprint: this.fingerprint(), choices }];
  }
}

/** Returns a request that suits all paths. */
export function versionedRequest(input: string, model = "m"): object {
  return { model, input: input.split(" "), temperature: 0, messages: [{ content: "a" }] };
}

/** Describes an answer as `hit 1` or `miss 2 2`, with the weights of each output. */
export function outcomeOf(cacheStatus: string, text: string): string {
  const weights = text.matchAll(/\[(\d),0\.5\]/g).map((match) => match[1]);
  return [/hit|miss|partial|bypass/.exec(cacheStatus)?.[0] ?? "error", ...weights].join(" ");
}
