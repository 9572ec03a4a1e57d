// A simulated model server on loopback, which records its calls. Tests replace its behaviour.
import { Buffer } from "node:buffer";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import {
  answerEvents,
  CHAT_APIS,
  embeddingAnswer,
  vectorOf,
  wholeAnswer,
} from "./model_answers.ts";

export interface ModelCall {
  /** From 1, so that each call's answer differs. */
  readonly number: number;
  readonly method: string;
  /** The path and query as they were received. */
  readonly url: string;
  readonly headers: IncomingMessage["headers"];
  readonly body: Buffer;
  /** Empty unless the body is JSON. */
  // deno-lint-ignore no-explicit-any
  readonly json: any;
  readonly response: ServerResponse;
  /** Resolves when the response has ended, or its connection has closed. */
  readonly closed: Promise<void>;
}

export const EVENT_HEADERS = { "content-type": "text/event-stream", "cache-control": "no-cache" };

export function sendJson(
  { response }: ModelCall,
  value: unknown,
  status = 200,
  headers = {},
): void {
  response.writeHead(status, { "content-type": "application/json", ...headers });
  response.end(JSON.stringify(value));
}

export class MockModel implements AsyncDisposable {
  calls: ModelCall[] = [];
  callCount = 0;
  /** The requests whose bodies are arriving. */
  uploadCount = 0;
  /** Benchmarks turn this off, to keep no memory per call. */
  recordsCalls = true;
  behave: (call: ModelCall) => unknown = (call) => this.answer(call);
  /** The time before an answer, the time between two events, and the words of an answer. */
  delayMs = 0;
  eventMs = 0;
  wordCount = 3;
  /** The content of the default behaviour's answers. */
  wordsOf = ({ number }: ModelCall): string[] =>
    Array.from({ length: this.wordCount }, (_, i) => `wörd${number}.${i} `);
  vectorOf = vectorOf;
  readonly #server = createServer((request, response) => {
    this.#serve(request, response).catch(() => response.destroy());
  });

  /** Listens on `port`, or on a free one. Throws if the port is in use. */
  static async start(port = 0): Promise<MockModel> {
    const model = new MockModel();
    await new Promise<void>((resolve, reject) =>
      model.#server.once("error", reject).listen(
        { port, host: "127.0.0.1", backlog: 4096 },
        resolve,
      )
    );
    return model;
  }

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  /** Forgets the calls, and restores the default behaviour. */
  reset(): void {
    this.calls = [];
    this.behave = (call) => this.answer(call);
  }

  /** Makes calls wait with their answer until the returned function is called. */
  hold(): () => void {
    const { promise, resolve } = Promise.withResolvers<void>(), { behave } = this;
    this.behave = (call) => promise.then(() => behave(call));
    return resolve;
  }

  /** The default behaviour. Embeddings come in reverse order. */
  async answer(call: ModelCall): Promise<void> {
    const { number, json, response } = call, path = call.url.split("?")[0];
    if (this.delayMs > 0) await sleep(this.delayMs);
    if (path.endsWith("/embeddings") && "input" in json) {
      const answer = embeddingAnswer(json, this.vectorOf);
      return sendJson(call, { ...answer, data: answer.data.reverse() });
    }
    const api = CHAT_APIS.find((each) => path.endsWith(`/${each}`));
    if (api === undefined) return sendJson(call, { call: number });
    const words = this.wordsOf(call);
    if (json.stream !== true) return sendJson(call, wholeAnswer(api, `call-${number}`, words));
    response.writeHead(200, EVENT_HEADERS);
    for (const event of answerEvents(api, `call-${number}`, words)) {
      response.write(event);
      if (this.eventMs > 0) await sleep(this.eventMs);
    }
    response.end();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const closed = new Promise((resolve) => this.#server.close(resolve));
    this.#server.closeAllConnections();
    await closed;
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    if (request.headers["user-agent"] === "mayfly-version-poll") {
      return void response.end('{"models":[]}');
    }
    const closed = new Promise<void>((resolve) => response.on("close", resolve));
    this.uploadCount++;
    const pieces = await Array.fromAsync(request).finally(() => this.uploadCount--);
    const body = Buffer.concat(pieces), { method, url, headers } = request;
    let json = {};
    try {
      json = Object(JSON.parse(body.toString()));
    } catch {
      // Some tests send other formats.
    }
    const number = ++this.callCount;
    const call = { number, method: method!, url: url!, headers, body, json, response, closed };
    if (this.recordsCalls) this.calls.push(call);
    await this.behave(call);
  }
}
