// The watches of several workers on one model server, on a simulated clock.
import { headerValue } from "../../../../src/proxy/messages/proxy_headers.ts";
import { Sweep } from "../../../../src/proxy/resources/sweep.ts";
import type {
  AnswerSink,
  Exchange,
  UpstreamRequest,
} from "../../../../src/proxy/upstream/upstream.ts";
import type { ModelList } from "../../../../src/proxy/versions/model_lists.ts";
import { ModelWatch } from "../../../../src/proxy/versions/model_watch.ts";
import type { VersionParts } from "../../../../src/proxy/versions/version_parts.ts";
import { VersionRecords } from "../../../../src/proxy/versions/version_records.ts";
import { WatchTimes } from "../../../../src/proxy/versions/watch_times.ts";
import { createMetricsMemory } from "../../../../src/telemetry/metrics.ts";
import { VersionedModel } from "../versioned_model.ts";
import { SimulatedClock } from "./simulated_clock.ts";
import { SimulatedStore } from "./simulated_store.ts";

export interface WatchedRequest {
  readonly worker: number;
  readonly atMs: number;
  readonly waitMs: number;
  /** The weights whose entries would hit. */
  readonly weights: number;
}

export interface Poll {
  readonly worker: number;
  readonly atMs: number;
}

export class WatchSimulation implements Disposable {
  readonly clock: SimulatedClock = new SimulatedClock();
  readonly store: SimulatedStore = new SimulatedStore(this.clock);
  readonly model: VersionedModel = new VersionedModel();
  readonly watches: readonly ModelWatch[];
  /** The requests whose wait has ended. */
  readonly requests: WatchedRequest[] = [];
  readonly polls: Poll[] = [];
  /** Returns the delay of the next list, whose content is that of the poll's start. */
  listDelayMs: () => number = () => 0;
  readonly #realNow: () => number = Date.now;
  #sweepsAtMs: number = 1000;

  constructor(list: ModelList, workerCount: number) {
    const startMs = Date.now();
    const memory = createMetricsMemory(1).versions;
    const host = { memory, file: null, cluster: null, hasKeys: () => false, onLoad: () => [] };
    const times = new WatchTimes();
    const options = { list, times, root: "http://model.invalid", isOn: true, retentionMs: 1e9 };
    Date.now = () => startMs + this.clock.nowMs();
    this.watches = Array.from({ length: workerCount }, (_, worker) => {
      const parts = {
        store: this.store,
        sweep: new Sweep(this.clock),
        log: { warnOnce(): void {}, inform(): void {} },
        upstream: {
          send: (request: UpstreamRequest, _: unknown, sink: AnswerSink) =>
            this.#send(worker, request, sink),
        },
      } as unknown as VersionParts;
      return new ModelWatch(parts, new VersionRecords(parts, host), options);
    });
  }

  [Symbol.dispose](): void {
    Date.now = this.#realNow;
  }

  /** Lets the watches learn of the server from an answer. */
  async recognize(): Promise<void> {
    void this.watches[0].noteAnswer("m", () => []);
    await this.advance(5000);
  }

  /** Starts a request, without advancing the clock. */
  request(worker: number): void {
    const watch = this.watches[worker];
    const atMs = this.clock.nowMs();
    const finish = (): void => {
      const weights = Number(/\d+$/.exec(watch.models.recordOf("m")!.version));
      this.requests.push({ worker, atMs, waitMs: this.clock.nowMs() - atMs, weights });
    };
    const waiting = watch.ensure([]);
    if (waiting === null) finish();
    else void waiting.then(finish);
  }

  /** Advances the clock, with a sweep in each second. */
  async advance(ms: number): Promise<void> {
    const endMs = this.clock.nowMs() + ms;
    for (; this.#sweepsAtMs <= endMs; this.#sweepsAtMs += 1000) {
      await this.clock.advance(this.#sweepsAtMs - this.clock.nowMs());
      for (const watch of this.watches) watch.sweep();
    }
    await this.clock.advance(endMs - this.clock.nowMs());
  }

  #send(worker: number, { url, headers }: UpstreamRequest, sink: AnswerSink): Exchange {
    const key = headerValue(headers, "authorization") ?? null;
    const [status, answer] = this.model.respond(new URL(url).pathname, "", key);
    this.polls.push({ worker, atMs: this.clock.nowMs() });
    void this.clock.sleep(this.listDelayMs()).then(() => {
      sink.onHead({ status, headers: [], lengthBytes: Infinity, isCloseDelimited: false });
      sink.onData(new TextEncoder().encode(JSON.stringify(answer)));
      sink.onEnd();
    });
    return { pause(): void {}, resume(): void {}, cancel(): void {} };
  }
}
