// Traffic of each kind through a simulated proxy, to a model that can be swapped, vary or fail.
import { randomFrom } from "../../store/store_access.ts";
import { vectorOf } from "../model_answers.ts";
import { VersionSimulation } from "./version_simulation.ts";

/** What the model says about one input. Only a text shows `ending`. */
interface Output {
  readonly weights: number;
  readonly input: string;
  /** 0, unless the model has varied. */
  readonly ending: number;
}

export interface Kind {
  readonly name: string;
  readonly path: string;
  readonly isBatch?: true;
  readonly isVector?: true;
  /** Whether only a client's own request may be forwarded. */
  readonly isOwnOnly?: true;
  /** Whether its answers are so short that a warranty needs many matches. */
  readonly isShort?: true;
  readonly type?: string;
  answerOf(outputs: readonly Output[], model: string, callId: number): object | string;
}

export const FLAGS: readonly string[] = [
  ...["--proxy-cache-rows", "/invocations input=predictions"],
  ...["--proxy-cache-path", "/predict"],
];

function textOf({ weights, input, ending }: Output): string {
  return `<${weights}> says of ${input}: ${ending}${" and so on".repeat(20)}`;
}

function scoreOf({ weights, ending }: Output): number {
  return weights + 0.25 + ending / 4;
}

export const CHAT: Kind = {
  name: "chat",
  path: "/v1/chat/completions",
  answerOf: ([output], model, id) => ({
    id: `chat-${id}`,
    created: id,
    model,
    choices: [{ message: { content: textOf(output) }, finish_reason: "stop" }],
    usage: { total_tokens: 10 + id % 2 },
  }),
};
export const LETTER: Kind = {
  ...CHAT,
  name: "a short answer",
  isShort: true,
  answerOf: ([{ weights, ending }], model) => ({
    model,
    choices: [{ message: { content: `<${weights}>${ending || ""}` }, finish_reason: "stop" }],
  }),
};
/** Each call divides its text into other events. */
export const STREAM: Kind = {
  name: "a stream",
  path: "/v1/completions",
  type: "text/event-stream",
  answerOf([output], model, id) {
    const texts = [textOf(output).slice(0, 3 + id % 5), textOf(output).slice(3 + id % 5)];
    const choices = [...texts.map((text) => ({ text })), { finish_reason: "stop" }];
    const events = choices.map((choice) => JSON.stringify({ id, model, choices: [choice] }));
    return [...events, "[DONE]"].map((event) => `data: ${event}\n\n`).join("");
  },
};
export const RERANK: Kind = {
  name: "reranking",
  path: "/rerank",
  isShort: true,
  answerOf: ([output], model, id) => ({ id: `${id}`, model, results: [{ s: scoreOf(output) }] }),
};
export const LISTED: Kind = {
  name: "a listed path",
  path: "/predict",
  isOwnOnly: true,
  answerOf: ([output], model, id) => ({ model, latency_ms: id, label: textOf(output) }),
};
export const ROWS: Kind = {
  name: "rows",
  path: "/invocations",
  isShort: true,
  isBatch: true,
  answerOf: (outputs, model) => ({ model, predictions: outputs.map((it) => ({ s: scoreOf(it) })) }),
};
export const CLASSES: Kind = {
  name: "classification",
  path: "/classify",
  isShort: true,
  isBatch: true,
  isOwnOnly: true,
  answerOf: (outputs, model) => ({
    model,
    data: outputs.map((output) => [{ label: textOf(output), score: 1 }]),
  }),
};

function embeddingOf({ weights, input, ending }: Output): number[] {
  return [weights + 0.25, ...vectorOf([weights, input], 8).map((it) => 9 * it + ending / 100)];
}

export const VECTORS: Kind = {
  name: "vectors",
  path: "/v1/embeddings",
  isBatch: true,
  isVector: true,
  answerOf: (outputs, model) => ({
    model,
    data: outputs.map((output, index) => ({ index, embedding: embeddingOf(output) })),
  }),
};
export const VECTOR: Kind = {
  name: "a single vector",
  path: "/v1/models/m:embedContent",
  isVector: true,
  answerOf: ([output], model) => ({ model, embedding: { values: embeddingOf(output) } }),
};
export const KINDS: readonly Kind[] = [
  CHAT,
  LETTER,
  STREAM,
  RERANK,
  LISTED,
  ROWS,
  CLASSES,
  VECTORS,
  VECTOR,
];

export interface Reply {
  readonly status: number;
  readonly cache: string;
  /** The weights of each output. */
  readonly weights: number[];
  readonly text: string;
  readonly waitedMs: number;
}

export function inputs(start: number, end: number): string[] {
  return Array.from({ length: end - start }, (_, i) => `q${10_000 + start + i}`);
}

/** Returns the weights that these replies show. */
export function weightsOf(replies: readonly Reply[]): number[] {
  return [...new Set(replies.flatMap(({ weights }) => weights))];
}

export class Traffic extends VersionSimulation {
  readonly below: (limit: number) => number;
  /** The share of outputs that differ from the usual one. */
  noise: number = 0;
  weightsOf = (_input: string): number => this.model.weights;
  nameOf = (_input: string): string => "m";
  /** The status for a key, if it is not the model's. */
  readonly statuses = new Map<string, number>();
  /** The inputs of each request that has reached the model. */
  calls: string[][] = [];
  #callCount: number = 0;

  constructor(readonly kind: Kind, seed: number = 1, ...flags: string[]) {
    super(kind.path, undefined, ...FLAGS, ...flags);
    this.below = randomFrom(seed).below;
    this.random = () => this.below(2 ** 24) / 2 ** 24;
    this.headers = [["content-type", kind.type ?? "application/json"]];
    this.model.respond = (path, body, authorization) => {
      const status = this.statuses.get(authorization ?? "") ?? this.model.status;
      const { content, input = content ? [content] : [] } = JSON.parse(body || "{}");
      const asked: string[] = input;
      if (asked.length > 0) this.calls.push(asked);
      if (status !== 200 || asked.length === 0) return [status, { error: "no" }];
      const outputs = asked.map((input) => ({
        input,
        weights: this.weightsOf(input),
        ending: this.random() < this.noise ? this.random() : 0,
      }));
      const answering = [kind, ...KINDS].find((it) => it.path === path) ?? kind;
      const answer = answering.answerOf(outputs, this.nameOf(asked[0]), this.#callCount++);
      return [200, typeof answer === "string" ? new TextEncoder().encode(answer) : answer];
    };
  }

  /** Returns traffic that draws no audit, and whose entries for `all` have each hit once. */
  static async warm(kind: Kind, all: readonly string[], ...flags: string[]): Promise<Traffic> {
    const traffic = new Traffic(kind, 1, ...flags);
    traffic.random = () => 0.5;
    await traffic.job(all);
    await traffic.job(all);
    return traffic;
  }

  /** The matches that a warranty needs after a pause. */
  get matchCount(): number {
    return this.kind.isShort ? 32 : 1;
  }

  get sentCount(): number {
    return this.calls.flat().length;
  }

  bodyFor(asked: readonly string[]): object {
    const body = { model: "m", input: asked, temperature: 0, stream: this.kind === STREAM };
    if (this.kind === VECTOR) return { content: asked[0] };
    return this.kind.isBatch ? { model: "m", input: asked } : body;
  }

  /** Sends a request without advancing the clock. */
  async send(asked: readonly string[], headers: object = {}, fields: object = {}): Promise<Reply> {
    const startMs = Date.now();
    const [cache] = (await this.start({ ...this.bodyFor(asked), ...fields }, headers)).split(" ");
    const { status, text } = this.last;
    const found = text.matchAll(/<(\d)>|"(?:s|embedding|values)":\[?(\d)\./g);
    const weights = Array.from(found, ([, inText, inNumber]) => Number(inText ?? inNumber));
    return { status, cache, weights, text, waitedMs: Date.now() - startMs };
  }

  async ask(asked: readonly string[], headers: object = {}, fields: object = {}): Promise<Reply> {
    return await this.finish(this.send(asked, headers, fields));
  }

  /** Advances the clock until `work` has ended. */
  async finish<Result>(work: Promise<Result>): Promise<Result> {
    let hasEnded = false;
    const ended = work.finally(() => {
      hasEnded = true;
    });
    ended.catch(() => {});
    await this.clock.advance(1);
    while (!hasEnded) await this.clock.advance(10);
    return await ended;
  }

  /** Asks for all inputs in turn, in requests of this size where the API has batches. */
  async job(all: readonly string[], size: number = 10, headers: object = {}): Promise<Reply[]> {
    const step = this.kind.isBatch ? size : 1;
    const replies: Reply[] = [];
    for (let at = 0; at < all.length; at += step) {
      replies.push(await this.ask(all.slice(at, at + step), headers));
    }
    return replies;
  }

  /** Asks for each input in a request of its own, all at once. */
  together(all: readonly string[], headers: object = {}): Promise<Reply[]> {
    return this.finish(Promise.all(all.map((input) => this.send([input], headers))));
  }

  /** Asks for random inputs at a steady rate, without waiting for the replies. */
  async stream(
    all: readonly string[],
    seconds: number,
    perSecond: number,
    headers: object = {},
  ): Promise<Reply[]> {
    const replies: Promise<Reply>[] = [];
    for (let i = 0; i < seconds * perSecond; i++) {
      replies.push(this.send([all[this.below(all.length)]], headers));
      await this.clock.advance(1000 / perSecond);
    }
    return await this.finish(Promise.all(replies));
  }

  /** Lets seconds pass, and forgets the calls so far. */
  async pause(seconds: number): Promise<void> {
    await this.clock.advance(1000 * seconds);
    this.calls = [];
  }
}
