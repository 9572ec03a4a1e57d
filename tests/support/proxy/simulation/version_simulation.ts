// A proxy on a simulated clock and store, in front of a `VersionedModel`. It can be restarted.
import assert from "node:assert/strict";
import { headerValue } from "../../../../src/proxy/proxy_headers.ts";
import { ProxyService } from "../../../../src/proxy/proxy_service.ts";
import { Sweep } from "../../../../src/proxy/sweep.ts";
import type { Upstream } from "../../../../src/proxy/upstream/upstream.ts";
import { EnginePath } from "../../engine/engine_path.ts";
import { outcomeOf, VersionedModel, versionedRequest } from "../versioned_model.ts";
import { SimulatedClock } from "./simulated_clock.ts";
import { SimulatedStore } from "./simulated_store.ts";

export class VersionSimulation implements Disposable {
  readonly clock = new SimulatedClock();
  readonly store = new SimulatedStore(this.clock);
  readonly model = new VersionedModel();
  readonly log: string[] = [];
  /** How long the model takes for the requests that are sent from now on. */
  delayMs = 0;
  engine!: EnginePath["engine"];
  #service!: ProxyService;
  readonly #realNow = Date.now;

  /** `path` is the default for requests. */
  constructor(public path: string, readonly url = "http://model.invalid", ...flags: string[]) {
    const startMs = Date.now();
    Date.now = () => startMs + this.clock.nowMs();
    this.restart(...flags);
  }

  [Symbol.dispose](): void {
    Date.now = this.#realNow;
  }

  restart(...flags: string[]): void {
    const { engine } = new EnginePath(null, ["--proxy", this.url, ...flags]);
    const log = (text: string) => void this.log.push(text);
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
        sweep: new Sweep(this.clock),
        store: this.store,
        upstream: { send: this.#send, isAwaited: () => false },
      },
    });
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
    const init = {
      method: "POST",
      headers: { ...headers, "content-length": `${body.length}` },
      body,
    };
    const remoteAddr = { transport: "tcp", hostname: "127.0.0.1", port: 1 } as const;
    const request = new Request(`http://localhost${path}`, init);
    const response = await this.#service.handle(request, { remoteAddr });
    return outcomeOf(response.headers.get("cache-status")!, await response.text());
  }

  async post(json: object, headers = {}, path = this.path): Promise<string> {
    let outcome = "";
    void this.start(json, headers, path).then((text) => outcome = text);
    while (outcome === "") await this.clock.advance(10);
    return outcome;
  }

  async expect(input: string, outcome: string, headers = {}, model = "m"): Promise<void> {
    assert.equal(await this.post(versionedRequest(input, model), headers), outcome);
  }

  /** Gets so many fresh answers from these weights. */
  async run(weights: number, count: number, headers = {}): Promise<void> {
    this.model.weights = weights;
    while (count-- > 0) await this.expect(`${Math.random()}`, `miss ${weights}`, headers);
  }

  declare(version: string): Promise<string | null> {
    return this.engine.services.declareVersion!(this.url, version);
  }

  /** A change of the model takes effect only at the end of its answer. */
  readonly #send: Upstream["send"] = ({ url, headers }, bytes, sink) => {
    const body = new TextDecoder().decode(bytes as Uint8Array), { delayMs } = this;
    const respond = () =>
      this.model.respond(
        new URL(url).pathname,
        body,
        headerValue(headers, "authorization") ?? null,
      );
    const early = body.includes("weights") ? null : respond();
    let isCancelled = false;
    void this.clock.sleep(delayMs).then(async () => {
      if (isCancelled) return;
      sink.onHead({
        status: early?.[0] ?? 200,
        headers: [["content-type", "application/json"]],
        lengthBytes: Infinity,
        isCloseDelimited: false,
      });
      if (early === null) await this.clock.sleep(100);
      sink.onData(new TextEncoder().encode(JSON.stringify((early ?? respond())[1])));
      sink.onEnd();
    });
    return { pause() {}, resume() {}, cancel: () => void (isCancelled = true) };
  };
}
