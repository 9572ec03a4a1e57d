// Two proxies that share a simulated store and model, as the nodes of a cluster do.
import assert from "node:assert/strict";
import { PROXY_BUFFERED_BYTES_MAX } from "../../../../src/limits.ts";
import { ProxyService } from "../../../../src/proxy/proxy_service.ts";
import { Sweep } from "../../../../src/proxy/resources/sweep.ts";
import { COUNTER } from "../../../../src/telemetry/metrics.ts";
import { EnginePath } from "../../engine/engine_path.ts";
import { SimulatedClock } from "./simulated_clock.ts";
import { type Question, SimulatedModel } from "./simulated_model.ts";
import { SimulatedStore } from "./simulated_store.ts";

/** Each vector names its call, so it would fail any comparison. */
const NO_AUDITS: readonly string[] = ["--proxy-audit-share", "0"];

export type Kind = "whole" | "stream" | "batch";
export const KINDS: readonly Kind[] = ["whole", "stream", "batch"];

/** Returns a cacheable request. The inputs of a batch must be numbers. */
export function question(kind: Kind, ...input: string[]): Question {
  const chat = { temperature: 0, stream: kind === "stream", messages: [{ content: input[0] }] };
  return kind === "batch" ? { input } : chat;
}

export class SimulatedClient {
  status = 0;
  cache = "";
  text = "";
  ending: "end" | "cut" | "left" | null = null;
  pieceCount = 0;
  /** The client reads no further piece before this resolves. */
  busy: Promise<void> | null = null;
  readonly #leaving = new AbortController();
  #reader: ReadableStreamDefaultReader<Uint8Array> | null = null;

  constructor(service: ProxyService, readonly question: Question, headers: object, path: string) {
    const body = JSON.stringify({ model: "m", ...question });
    const request = new Request(`http://localhost/v1/${path}`, {
      method: "POST",
      headers: { ...headers, "content-length": `${body.length}` },
      body,
      signal: this.#leaving.signal,
    });
    const remoteAddr = { transport: "tcp", hostname: "127.0.0.1", port: 1 } as const;
    void service.handle(request, { remoteAddr }).then((response) => this.#read(response));
  }

  leave(): void {
    this.ending ??= "left";
    this.#leaving.abort();
    this.#reader?.cancel().catch(() => {});
  }

  async #read({ status, headers, body }: Response): Promise<void> {
    const reader = this.#reader = body!.getReader();
    if (this.ending !== null) return this.leave();
    this.status = status;
    this.cache = headers.get("cache-status")!.replace(/^mayfly; |; key=.*/g, "");
    try {
      for (let piece; (piece = (await reader.read()).value); await this.busy) {
        this.text += new TextDecoder().decode(piece);
        this.pieceCount++;
      }
      this.ending ??= "end";
    } catch {
      this.ending ??= "cut";
    }
  }
}

/** The engines only provide settings and counters, and are slow to create. */
const enginesByFlags = new Map<string, EnginePath["engine"][]>();

export class Simulation {
  readonly clock = new SimulatedClock();
  readonly store = new SimulatedStore(this.clock);
  readonly model = new SimulatedModel();
  readonly clients: SimulatedClient[] = [];
  batchPath = "embeddings";
  readonly #sweep = new Sweep(this.clock);
  readonly #engines: EnginePath["engine"][];
  readonly #services: ProxyService[];
  readonly #errors: unknown[] = [];
  /** The requests that the proxies have logged as ended. */
  #endedCount = 0;
  #takenBytes = 0;

  constructor(...flags: string[]) {
    const all = ["--proxy", "http://model.invalid", "--proxy-log", "yes", ...NO_AUDITS, ...flags];
    const fail = (error: unknown) => void this.#errors.push(error);
    this.#engines = enginesByFlags.getOrInsertComputed(
      `${flags}`,
      () => [0, 1].map(() => new EnginePath(null, all).engine),
    );
    this.#services = this.#engines.map((engine) => {
      engine.metrics.counters[COUNTER.proxyBytesNow] = 0;
      new Uint8Array(engine.services.metrics.memory.callHomes).fill(0);
      const { proxy: { gates }, versions: { state } } = engine.services.metrics.memory;
      new Uint8Array(gates).fill(0);
      // The proxy has read that there are no model versions.
      new Int32Array(state).set([1, 0]);
      return new ProxyService({
        engine,
        metrics: engine.metrics,
        gate: null,
        turns: { isDue: false, wait: () => Promise.resolve() },
        logger: {
          info: (text) => void (this.#endedCount += Number(text === "proxy request")),
          warning: fail,
        },
        logError: fail,
        hasFiles: () => true,
        fail,
        replaced: { sweep: this.#sweep, store: this.store, upstream: this.model },
      });
    });
  }

  /** Sends a request, and runs all that follows at the same moment. */
  async ask(question: Question, node = 0, headers = {}): Promise<SimulatedClient> {
    const path = question.input ? this.batchPath : "chat/completions";
    const client = new SimulatedClient(this.#services[node], question, headers, path);
    this.clients.push(client);
    await this.clock.advance();
    return client;
  }

  /** Takes all of the proxies' buffers, or returns them. */
  fillBuffers(isFull: boolean): void {
    const bytes = (isFull ? PROXY_BUFFERED_BYTES_MAX : 0) - this.#takenBytes;
    this.#takenBytes += bytes;
    for (const { metrics } of this.#engines) metrics.counters[COUNTER.proxyBytesNow] += bytes;
  }

  /** Answers all calls, and asserts that each request has ended once and left nothing behind. */
  async finish(): Promise<void> {
    this.fillBuffers(false);
    for (let round = 0; round < 30; round++) {
      for (const call of this.model.open) call.answer();
      await this.clock.advance(1000);
    }
    assert.ifError(this.#errors[0]);
    assert.deepEqual(this.clients.filter(({ ending }) => ending === null), []);
    assert.equal(this.#endedCount, this.clients.length);
    assert.deepEqual([this.store.leases.size, this.#sweep.size, this.model.open.length], [0, 0, 0]);
    for (const { openCount } of this.#services) assert.equal(openCount, 0);
    for (const { metrics, services } of this.#engines) {
      assert.equal(metrics.counters[COUNTER.proxyBytesNow], 0);
      assert.ok(new Int32Array(services.metrics.memory.callHomes).every((word) => word === 0));
    }
  }
}
