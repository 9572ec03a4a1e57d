// A simulated model server whose faults follow a plan, over HTTP or over HTTPS with HTTP/2.
//
// A request's content names its program. The program's plan and the number of the attempt decide the
// fault, so that two servers treat the same program alike, in whatever order its requests arrive.
import { Buffer } from "node:buffer";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { createSecureServer } from "node:http2";
import type { AddressInfo, Server, Socket } from "node:net";
import { EVENT_HEADERS } from "./mock_model.ts";
import {
  answerEvents,
  CHAT_APIS,
  embeddingAnswer,
  inputsOf,
  wholeAnswer,
} from "./model_answers.ts";
import { sleep } from "./paced_timers.ts";

export const FAULTS = [
  "slow",
  "late",
  "dripping",
  "hung",
  "hung in the body",
  "cut",
  "cut in the body",
  "429",
  "500",
  "503",
] as const;
export type Fault = typeof FAULTS[number];

/** The clients' timeout. A `slow` answer starts within it. A `late` or `dripping` one ends after it. */
export const TIMEOUT_MS = 3000;
const SLOW_MS = 800;
const LATE_MS = TIMEOUT_MS + 1500;
const DRIP_PIECES = 15;
/** Lets the first half of a body reach the client before its connection is cut. */
const CUT_MS = 300;
/** Shorter than the SDKs' first pause between retries. */
const RESTART_MS = 200;
/** Real front ends allow about 100. A lower limit shows without hundreds of calls. */
const HTTP2_STREAMS_MAX = 8;
const JSON_HEADERS = { "content-type": "application/json" };

/** The end of every generated text. */
export const LAST_WORD = "finis";

/** The work that one step of a program has caused. */
export interface Usage {
  calls: number;
  inputs: number;
}

export class FaultyModel implements AsyncDisposable {
  readonly #server: Server;
  readonly #scheme: string;
  readonly #sockets = new Set<Socket>();
  readonly #plans = new Map<string, { faults: readonly Fault[]; usage: Usage }>();
  readonly #storedIds = new Set<string>();
  #responseCount = 0;
  #port = 0;

  private constructor(tls: { cert: string; key: string } | null) {
    const serve = (request: unknown, response: unknown) =>
      this.#serve(request as IncomingMessage, response as ServerResponse);
    const settings = { maxConcurrentStreams: HTTP2_STREAMS_MAX };
    this.#scheme = tls === null ? "http" : "https";
    this.#server = tls === null
      ? createServer(serve)
      : createSecureServer({ ...tls, allowHTTP1: true, settings }, serve);
    this.#server.on("connection", (socket: Socket) => {
      this.#sockets.add(socket);
      socket.on("close", () => this.#sockets.delete(socket));
    });
  }

  static async start(tls: { cert: string; key: string } | null): Promise<FaultyModel> {
    const model = new FaultyModel(tls);
    await model.#listen();
    return model;
  }

  get url(): string {
    return `${this.#scheme}://127.0.0.1:${this.#port}`;
  }

  /** Sets the faults of a program's next calls. Returns the usage, which those calls update. */
  plan(program: string, faults: readonly Fault[]): Usage {
    const usage = { calls: 0, inputs: 0 };
    this.#plans.set(program, { faults, usage });
    return usage;
  }

  hasBeenCalledBy(program: string): boolean {
    return (this.#plans.get(program)?.usage.calls ?? 0) > 0;
  }

  /** Breaks all connections, and refuses new ones for a moment. */
  async restart(): Promise<void> {
    await this[Symbol.asyncDispose]();
    await sleep(RESTART_MS);
    await this.#listen();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const closed = new Promise((resolve) => this.#server.close(resolve));
    for (const socket of this.#sockets) socket.destroy();
    await closed;
  }

  async #listen(): Promise<void> {
    const address = { port: this.#port, host: "127.0.0.1", backlog: 4096 };
    await new Promise<void>((resolve) => this.#server.listen(address, resolve));
    this.#port = (this.#server.address() as AddressInfo).port;
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { remotePort } = request.socket, path = request.url!;
    // With HTTP/2, `request.socket.destroy()` would end only this request's stream.
    const cut = () => this.#sockets.values().find((it) => it.remotePort === remotePort)?.destroy();
    response.on("error", () => {});
    const pieces = await Array.fromAsync(request).catch(() => []);
    if (request.method === "DELETE") {
      const id = path.split("/").at(-1)!, deleted = this.#storedIds.delete(id);
      return void response.writeHead(deleted ? 200 : 404, JSON_HEADERS).end(
        JSON.stringify({ id, deleted }),
      );
    }
    // The client has left before it sent its body.
    if (pieces.length === 0) return;
    const text = Buffer.concat(pieces).toString(), json = JSON.parse(text);
    const [program] = /program-\d+/.exec(text)!, { faults, usage } = this.#plans.get(program)!;
    const fault: Fault | undefined = faults[usage.calls++];
    usage.inputs += inputsOf(json.input).length;
    if (fault === "hung") return;
    if (fault === "cut") return void cut();
    if (fault === "429" || fault === "500" || fault === "503") {
      const headers = { ...JSON_HEADERS, ...fault === "429" ? { "retry-after": "1" } : {} };
      return void response.writeHead(Number(fault), headers).end('{"error":{"message":"busy"}}');
    }
    if (fault === "slow" || fault === "late") await sleep(fault === "slow" ? SLOW_MS : LATE_MS);
    const body = Buffer.from(this.#answer(path, program, json));
    response.writeHead(200, json.stream ? EVENT_HEADERS : JSON_HEADERS);
    if (fault === "dripping") {
      const pieceBytes = Math.ceil(body.length / DRIP_PIECES), startedAtMs = Date.now();
      for (let at = 0; at < body.length; at += pieceBytes) {
        response.write(body.subarray(at, at + pieceBytes));
        // A fixed schedule keeps late timers from adding up.
        const dueAtMs = startedAtMs + LATE_MS * Math.min(1, (at + pieceBytes) / body.length);
        await sleep(Math.max(0, dueAtMs - Date.now()));
      }
      response.end();
    } else if (fault === "hung in the body" || fault === "cut in the body") {
      response.write(body.subarray(0, body.length >> 1));
      if (fault === "cut in the body") await sleep(CUT_MS).then(cut);
    } else response.end(body);
  }

  /** Returns a body that depends only on the request, except for the ID of a stored response. */
  #answer(path: string, program: string, json: Record<string, unknown>): string {
    const api = CHAT_APIS.find((each) => path.endsWith(`/${each}`));
    if (api === undefined) return JSON.stringify({ id: program, ...embeddingAnswer(json) });
    const words = [program, " wörd ", LAST_WORD];
    if (json.stream) return answerEvents(api, program, words).join("");
    if (api !== "responses") return JSON.stringify(wholeAnswer(api, program, words));
    const store = json.store !== false, id = store ? `resp_${++this.#responseCount}` : program;
    if (store) this.#storedIds.add(id);
    return JSON.stringify({ ...wholeAnswer(api, program, words), id, store });
  }
}
