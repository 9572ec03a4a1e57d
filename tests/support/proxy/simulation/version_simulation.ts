// A proxy on a simulated clock and store, in front of a `VersionedModel`. It can be restarted.
import assert from "node:assert/strict";
import { ProxyError } from "../../../../src/proxy/messages/proxy_error.ts";
import { type Header, headerValue } from "../../../../src/proxy/messages/proxy_headers.ts";
import { ProxyService } from "../../../../src/proxy/proxy_service.ts";
import { Sweep } from "../../../../src/proxy/resources/sweep.ts";
import type {
  AnswerSink,
  Exchange,
  UpstreamRequest,
} from "../../../../src/proxy/upstream/upstream.ts";
import { createMetricsMemory } from "../../../../src/telemetry/metrics.ts";
import { plain } from "../../clients/resp_client.ts";
import { EngineClient } from "../../engine/engine_client.ts";
import { EnginePath } from "../../engine/engine_path.ts";
import { LIST_PATHS, outcomeOf, VersionedModel, versionedRequest } from "../versioned_model.ts";
import { SimulatedClock } from "./simulated_clock.ts";
import { SimulatedStore } from "./simulated_store.ts";

/** The engines only provide settings and counters, and are slow to create. */
const enginesByFlags = new Map<string, EnginePath["engine"]>();

export class VersionSimulation implements Disposable {
  readonly clock = new SimulatedClock();
  readonly store = new SimulatedStore(this.clock);
  readonly model = new VersionedModel();
  readonly log: string[] = [];
  /** How long the model takes for the requests that are sent from now on. */
  delayMs = 0;
  /** The same for a list of models, unless it is null. */
  listDelayMs: number | null = null;
  /** The text of the file with the model versions, and whether writing it fails. */
  file = "";
  isDiskFull = false;
  /** Reports an answer that the proxy has received in full. */
  onAnswer: (answer: object) => void = () => {};
  /** The headers of the model's answers. */
  headers: Header[] = [["content-type", "application/json"]];
  /** The last response that a client has received. */
  last = { status: 0, text: "", cacheStatus: "" };
  /** How far the system clock has been set back. */
  setBackMs = 0;
  /** Ends the requests that are sent while it is set. */
  signal: AbortSignal | null = null;
  onResponse: (headers: Headers, text: string) => void = () => {};
  /** By default no vector is drawn for an audit. */
  random = (): number => 0.5;
  /** The number of model calls by the `x-request-id` that `start()` gives each request. */
  readonly callCounts: Map<string, number> = new Map();
  /** The requests for a list of models. */
  readonly polls: UpstreamRequest[] = [];
  engine!: EnginePath["engine"];
  #service!: ProxyService;
  #kill = (): void => {};
  readonly #realNow = Date.now;

  /** `path` is the default for requests. */
  constructor(public path: string, readonly url = "http://model.invalid", ...flags: string[]) {
    const startMs = Date.now();
    Date.now = () => startMs + this.clock.nowMs() - this.setBackMs;
    try {
      this.restart(...flags);
    } catch (error) {
      this[Symbol.dispose]();
      throw error;
    }
  }

  [Symbol.dispose](): void {
    Date.now = this.#realNow;
  }

  /** Kills the proxy, and starts another on the same store and file. */
  restart(...flags: string[]): void {
    const all = ["--proxy", this.url, ...flags];
    const engine = enginesByFlags.getOrInsertComputed(
      `${all}`,
      () => new EnginePath(null, all).engine,
    );
    const { versions, proxy } = createMetricsMemory(1);
    const log = (text: string) => void this.log.push(text);
    let isKilled = false;
    const schedule = (run: () => void, ms?: number) =>
      this.clock.schedule(() => isKilled || run(), ms);
    Object.assign(engine.services.metrics.memory, { versions, proxy });
    this.#kill();
    this.#kill = () => void (isKilled = true);
    this.store.leases.clear();
    this.engine = engine;
    this.#service = new ProxyService({
      engine,
      metrics: engine.metrics,
      gate: null,
      turns: { isDue: false, wait: () => Promise.resolve() },
      logger: { info: log, warning: log },
      logError: assert.ifError,
      hasFiles: () => true,
      fail: assert.ifError,
      replaced: {
        sweep: new Sweep({ nowMs: () => this.clock.nowMs(), schedule }),
        store: this.store,
        random: () => this.random(),
        upstream: {
          send: (request, body, sink) => this.#send(request, body, sink, () => isKilled),
          isAwaited: () => false,
        },
        file: {
          read: () => Promise.resolve(this.file),
          write: (text) => {
            if (!this.isDiskFull && !isKilled) this.file = text;
            return Promise.resolve(!this.isDiskFull);
          },
        },
      },
    });
  }

  /** Shuts the proxy down in order. */
  async stop(): Promise<void> {
    await Promise.all([this.#service.stop(), this.clock.advance(1000)]);
  }

  /** Lets hours pass, in which the proxy has nothing left to do after the first seconds. */
  async skip(hours: number): Promise<void> {
    await this.wait(5);
    await this.clock.advance(hours * 3_600_000);
  }

  async wait(seconds: number): Promise<void> {
    while (seconds-- > 0) {
      this.#service.sweep();
      await this.clock.advance(1000);
    }
  }

  /** Sends a request without advancing the clock. */
  async start(json: object, headers = {}, path = this.path): Promise<string> {
    const body = JSON.stringify(json);
    const id = `${this.callCounts.size}`;
    this.callCounts.set(id, 0);
    const init = {
      method: "POST",
      headers: {
        "content-type": "application/json",
        ...headers,
        "x-request-id": id,
        "content-length": `${body.length}`,
      },
      body,
      signal: this.signal,
    };
    const remoteAddr = { transport: "tcp", hostname: "127.0.0.1", port: 1 } as const;
    const request = new Request(`http://localhost${path}`, init);
    const response = await this.#service.handle(request, { remoteAddr });
    const { status } = response;
    const cacheStatus = response.headers.get("cache-status")!;
    const decoder = new TextDecoder();
    let text = "";
    // The proxy frees each piece once the runtime would have sent it.
    for await (const piece of response.body ?? []) text += decoder.decode(piece, { stream: true });
    this.last = { status, text, cacheStatus };
    this.onResponse(response.headers, text);
    return status === 429 ? "429" : outcomeOf(cacheStatus, text);
  }

  async post(json: object, headers = {}, path = this.path): Promise<string> {
    let outcome = "";
    void this.start(json, headers, path).then((text) => outcome = text);
    while (outcome === "") await this.clock.advance(10);
    return outcome;
  }

  /** Returns a request that suits the default path. */
  requestFor(input: string, model = "m"): object {
    const isSingle = this.path.endsWith(":embedContent");
    return isSingle ? { content: input } : versionedRequest(input, model);
  }

  async expect(input: string, outcome: string, headers = {}, model = "m"): Promise<void> {
    assert.equal(await this.post(this.requestFor(input, model), headers), outcome);
  }

  /** Gets so many fresh answers from these weights. */
  async run(weights: number, count: number, headers = {}): Promise<void> {
    this.model.weights = weights;
    while (count-- > 0) await this.expect(`${Math.random()}`, `miss ${weights}`, headers);
  }

  /** Replaces the model's answers. A text is sent as it is. Returns the list of its later requests. */
  answerWith<Body = { input: string[] }>(
    answerOf: (request: Body) => object | string,
    status = 200,
  ): Body[] {
    const requests: Body[] = [];
    this.model.respond = (_, body) => {
      requests.push(JSON.parse(body || "{}"));
      const answer = answerOf(requests.at(-1)!);
      return [status, typeof answer === "string" ? new TextEncoder().encode(answer) : answer];
    };
    return requests;
  }

  /** Returns the text of INFO proxy. */
  async info(): Promise<string> {
    const [reply] = await new EngineClient(this.engine).pipeline([["INFO", "proxy"]]);
    return String(plain(reply));
  }

  declare(version: string): Promise<string | null> {
    return this.engine.services.declareVersion!(this.url, version);
  }

  /** A change of the model takes effect only at the end of its answer. */
  #send(
    request: UpstreamRequest,
    bytes: unknown,
    sink: AnswerSink,
    isKilled: () => boolean,
  ): Exchange {
    const { url, headers } = request;
    const body = new TextDecoder().decode(bytes as Uint8Array);
    const path = new URL(url).pathname;
    if (LIST_PATHS.includes(path)) this.polls.push(request);
    const delayMs = LIST_PATHS.includes(path) ? this.listDelayMs ?? this.delayMs : this.delayMs;
    const respond = () =>
      this.model.respond(path, body, headerValue(headers, "authorization") ?? null);
    const early = body.includes("weights") ? null : respond();
    const id = headerValue(headers, "x-request-id");
    if (id !== undefined) this.callCounts.set(id, this.callCounts.get(id)! + 1);
    let isCancelled = false;
    void this.clock.sleep(delayMs).then(async () => {
      if (isCancelled || isKilled()) return;
      if (early?.[0] === 0) return sink.onFailure(new ProxyError("upstreamFailed", "simulated"));
      sink.onHead({
        status: early?.[0] ?? 200,
        headers: this.headers,
        lengthBytes: Infinity,
        isCloseDelimited: false,
      });
      if (early === null) await this.clock.sleep(100);
      const [, answer] = early ?? respond();
      this.onAnswer(answer);
      sink.onData(
        answer instanceof Uint8Array ? answer : new TextEncoder().encode(JSON.stringify(answer)),
      );
      sink.onEnd();
    });
    return { pause() {}, resume() {}, cancel: () => void (isCancelled = true) };
  }
}
