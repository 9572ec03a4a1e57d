// The model behind all simulated APIs: it calls tools, counts turns, and fails once on request.

/** A request's JSON, whose shape is the client's choice. */
// deno-lint-ignore no-explicit-any
export type Json = any;

/** A part of a transcript. The `id` of a result is that of its call. */
export type Turn =
  | { readonly kind: "question"; readonly text: string }
  | { readonly kind: "call"; readonly id: string }
  | { readonly kind: "result"; readonly id: string; readonly text: string };

/** Either a text, or the cities for which to call the tool `weather`. */
export interface Reply {
  readonly text: string;
  readonly cities: readonly string[];
}

/** An error that each API sends in its own format. */
export class ApiError extends Error {
  constructor(readonly status: 400 | 404 | 429 | 529, message: string) {
    super(message);
  }
}

export function randomId(prefix: string): string {
  return prefix + crypto.randomUUID().replaceAll("-", "").slice(0, 24);
}

/** Objects under random IDs. An unknown ID is a 404. */
export class Resources<Value> {
  readonly #values = new Map<string, Value>();

  constructor(readonly prefix: string) {}

  add(value: Value): string {
    const id = randomId(this.prefix);
    this.#values.set(id, value);
    return id;
  }

  get(id: string): Value {
    const value = this.#values.get(id);
    if (value === undefined) throw new ApiError(404, `${id} was not found`);
    return value;
  }

  delete(id: string): void {
    this.get(id);
    this.#values.delete(id);
  }
}

/** A background job or a batch, which ends at its second poll. */
export class Job<Result> {
  status: "queued" | "in_progress" | "completed" | "cancelled" = "queued";
  readonly #end = Promise.withResolvers<void>();
  readonly ended: Promise<void> = this.#end.promise;

  constructor(readonly result: Result) {}

  poll(): void {
    if (this.status === "queued") this.status = "in_progress";
    else if (this.status === "in_progress") this.#finish("completed");
  }

  cancel(): void {
    if (this.status === "completed") throw new ApiError(400, "the job has completed");
    this.#finish("cancelled");
  }

  #finish(status: "completed" | "cancelled"): void {
    this.status = status;
    this.#end.resolve();
  }
}

/** The calls that follow each number of results: two in parallel, and then a third. */
const CITIES: Readonly<Record<number, string[]>> = { 0: ["Oslo", "Rome"], 2: ["Lima"] };

export class AgentModel {
  readonly #attempts = new Map<string, number>();

  /** Answers a transcript. No two texts are equal, as with a sampled model. */
  reply(turns: readonly Turn[], hasTools: boolean): Reply {
    checkToolResults(turns);
    const questions = turns.filter((turn) => turn.kind === "question");
    const results = turns.filter((turn) => turn.kind === "result");
    const question = questions.at(-1)?.text;
    if (question === undefined) throw new ApiError(400, "a user message is required");
    if (hasTools && results.length in CITIES) return { text: "", cities: CITIES[results.length] };

    const attempt = (this.#attempts.get(question) ?? 0) + 1;
    this.#attempts.set(question, attempt);
    if (attempt === 1 && question.includes("rate limit")) {
      // LangChain.js retries a 429 only if it says when, and its client for Gemini sees no headers.
      throw new ApiError(429, "Too many requests. Try again in 1ms");
    }
    if (attempt === 1 && question.includes("overload")) throw new ApiError(529, "Overloaded");
    const sources = [question, ...results.map(({ text }) => text)].join(" | ");
    const text = `Turn ${questions.length}, attempt ${attempt}: ${sources} ${randomId("#")}`;
    return { text, cities: [] };
  }
}

function checkToolResults(turns: readonly Turn[]): void {
  const open: string[] = [];
  for (const turn of turns) {
    if (turn.kind === "call") open.push(turn.id);
    if (turn.kind !== "result") continue;
    if (!open.includes(turn.id)) throw new ApiError(400, `the result ${turn.id} has no call`);
    open.splice(open.indexOf(turn.id), 1);
  }
  if (open.length > 0) throw new ApiError(400, `the call ${open[0]} has no result`);
}
