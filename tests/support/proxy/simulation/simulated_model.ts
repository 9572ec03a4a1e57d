// An upstream without sockets, whose answers a test sends step by step.
import { ProxyError } from "../../../../src/proxy/messages/proxy_error.ts";
import type {
  AnswerSink,
  Exchange,
  Upstream,
  UpstreamRequest,
} from "../../../../src/proxy/upstream/upstream.ts";
import { answerEvents, embeddingAnswer, wholeAnswer } from "../model_answers.ts";

export interface Question {
  readonly stream?: boolean;
  readonly input?: string[];
  readonly messages?: { content: string }[];
  /** The length of a filler in the answer. */
  readonly max_tokens?: number;
}

const PIECE_BYTES = 65_536;

export class SimulatedCall implements Exchange {
  state: "open" | "ended" | "failed" | "cancelled" = "open";
  status = 0;
  isPaused = false;
  sent = "";
  /** The good answer, which names this call. A vector is its input's number and the call's. */
  readonly text: string;
  readonly #pieces: string[];

  constructor(readonly question: Question, readonly sink: AnswerSink, readonly number: number) {
    const words = ["a", "b".repeat(question.max_tokens ?? 1)], id = `call-${number}`;
    const embed = (input: unknown) => [Number(input), number, 1];
    const json = JSON.stringify(
      question.input
        ? { ...embeddingAnswer(question, embed), filler: words[1] }
        : wholeAnswer("chat/completions", id, words),
    );
    const parts = question.stream
      ? answerEvents("chat/completions", id, words)
      : [json.slice(0, 20), json.slice(20, 40), json.slice(40)];
    this.text = parts.join("");
    this.#pieces = parts.flatMap((part) => part.match(new RegExp(`.{1,${PIECE_BYTES}}`, "gs"))!);
  }

  get isReady(): boolean {
    return this.state === "open" && !this.isPaused;
  }

  head(status = 200, lengthBytes = Infinity): this {
    const type = this.question.stream && status === 200 ? "text/event-stream" : "application/json";
    const headers: [string, string][] = [["content-type", type]];
    this.status = status;
    this.sink.onHead({ status, headers, lengthBytes, isCloseDelimited: false });
    return this;
  }

  send(text: string): void {
    const bytes = new TextEncoder().encode(text);
    this.sent += text;
    this.sink.onData(bytes);
    // The sink must have copied them.
    bytes.fill(0);
  }

  /** Sends the head, the next pieces or the end, for as long as the proxy reads. */
  step(count = 1): void {
    while (count-- > 0 && this.isReady) {
      if (this.status === 0) this.head();
      else if (this.#pieces.length > 0) this.send(this.#pieces.shift()!);
      else this.end();
    }
  }

  answer(): void {
    this.step(Infinity);
  }

  end(): void {
    this.state = "ended";
    this.sink.onEnd();
  }

  fail(): void {
    this.state = "failed";
    this.sink.onFailure(new ProxyError("upstreamFailed", "simulated"));
  }

  pause(): void {
    this.isPaused = true;
  }

  resume(): void {
    this.isPaused = false;
  }

  cancel(): void {
    if (this.state === "open") this.state = "cancelled";
  }
}

export class SimulatedModel implements Upstream {
  readonly calls: SimulatedCall[] = [];

  get open(): SimulatedCall[] {
    return this.calls.filter(({ state }) => state === "open");
  }

  send(_: UpstreamRequest, body: unknown, sink: AnswerSink): Exchange {
    const question = JSON.parse(new TextDecoder().decode(body as Uint8Array));
    this.calls.push(new SimulatedCall(question, sink, this.calls.length));
    return this.calls.at(-1)!;
  }

  isAwaited(): boolean {
    return this.open.some(({ sent }) => sent === "");
  }
}
