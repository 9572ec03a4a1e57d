// A request that the runtime's server has received as a `Request`, which is how HTTP/2 arrives.
import { totalBytes } from "../../bytes/piecewise_bytes.ts";
import { pooledBytes } from "../../bytes/pooled_arrays.ts";
import { HTTP_STALL_MS_MAX } from "../../limits.ts";
import { requestHeaderLines } from "../../runtime/request_parts.ts";
import { ownedResponse } from "../../runtime/response_parts.ts";
import { awaitInRuntime, noteRuntimeWork } from "../../runtime/runtime_work.ts";
import { BodyEnd } from "../../server/http/body_end.ts";
import { contentLength } from "../../server/http/content_length.ts";
import type { RemoteClient } from "../../server/http/request_context.ts";
import { COUNTER } from "../../telemetry/metrics.ts";
import type { Ending } from "../../telemetry/proxy_requests.ts";
import {
  type AnswerSource,
  type Piece,
  type ProxyAnswer,
  sourceOf,
} from "../messages/answer_source.ts";
import { type BodySource, type Bytes, partsReader } from "../messages/body_source.ts";
import { Presence } from "../messages/presence.ts";
import { ProxyError } from "../messages/proxy_error.ts";
import { forwardedHeaders, offeredEncodings, without } from "../messages/proxy_headers.ts";
import { BLOCK_BYTES, type BufferBudget, freePiece } from "../resources/buffer_budget.ts";
import { SWEEP_MS, type Swept } from "../resources/sweep.ts";
import { type RequestMemory, SlowReader } from "../resources/waiting_output.ts";
import { type ClientExchange, type RequestHead, STATUSES_WITHOUT_BODY } from "./client_exchange.ts";

/** A request's signal is polled from this age on, which is cheaper than a listener. */
const UNWATCHED_MS = 100;
/** The methods that `fetch` also accepts in lower case. */
const LOWER_CASE_METHOD = /^(?:delete|get|head|options|post|put)$/;

/** The error that ends a response's body on purpose, which resets its stream. It is not logged. */
export class AnswerCut extends Error {}

export interface WebClient extends RemoteClient {
  /** Its connection. Once that has ended, the runtime ignores a response, and its body. */
  readonly presence?: Presence;
  /** Called once the runtime has a whole response. */
  onResponseEnd?(): void;
}

/** A wait for the client. */
interface Stall {
  waitedMs: number;
  end(): void;
}

export class WebExchange extends Presence implements ClientExchange, Swept {
  sweepIndex = -1;
  readonly head: RequestHead;
  /** Set by `respond()`. */
  response: Response | null = null;
  onEnded: ((ending: Ending) => void) | null = null;
  readonly #signal: AbortSignal;
  #ageMs = 0;
  #memory: RequestMemory | undefined = undefined;
  #upload: Stall | null = null;
  #download: Stall | null = null;

  constructor(
    readonly request: Request,
    readonly remote: WebClient,
    readonly counters: Float64Array,
    readonly budget: BufferBudget,
  ) {
    const lines = requestHeaderLines(request);
    super(remote.presence, offeredEncodings(lines));
    const { method: sent, url } = request;
    const method = LOWER_CASE_METHOD.test(sent) ? sent.toUpperCase() : sent;
    const announced = contentLength(request);
    // `request.body` would double the cost of a request that has a length.
    const lengthBytes = announced < 0 && request.body === null ? 0 : announced;
    this.head = { method, url, lines, forwarded: forwardedHeaders(lines), lengthBytes };
    // A signal that is created later misses a departure that has already happened.
    this.#signal = request.signal;
    budget.sweep.add(this);
  }

  async readBody(): Promise<Bytes> {
    this.counters[COUNTER.bytesIn] += this.head.lengthBytes;
    const body = await this.#awaitClient(this.request.bytes());
    if (body.length < this.head.lengthBytes) throw ProxyError.incomplete();
    return body;
  }

  streamBody(): BodySource {
    const { lengthBytes } = this.head;
    const reader = (this.request.body ?? ReadableStream.from<Bytes>([])).getReader();
    // The constructor has already created the request's signal.
    const end = new BodyEnd(this.request, lengthBytes);
    let receivedBytes = 0;
    return {
      lengthBytes: lengthBytes < 0 ? undefined : lengthBytes,
      read: async () => {
        const piece = (await this.#awaitClient(reader.read())).value ?? null;
        this.counters[COUNTER.bytesIn] += piece?.length ?? 0;
        receivedBytes += piece?.length ?? 0;
        if (piece === null && await end.isPremature(receivedBytes)) throw ProxyError.incomplete();
        return piece;
      },
      close: () => void reader.cancel().catch(() => {}),
    };
  }

  respond(answer: ProxyAnswer, onEnd: () => void, memory?: RequestMemory): void {
    noteRuntimeWork();
    this.#memory = memory;
    this.response = this.#responseOf(answer, (ending) => {
      this.budget.sweep.delete(this);
      onEnd();
      this.onEnded?.(this.hasLeft ? "abandoned" : ending);
      this.remote.onResponseEnd?.();
    });
  }

  onSweep(): void {
    this.#ageMs += SWEEP_MS;
    const isWatched = this.response === null && this.#ageMs >= UNWATCHED_MS;
    if (isWatched && (this.#signal.aborted || this.connection?.hasLeft)) this.leave();
    if (this.#upload !== null) this.#advance(this.#upload, HTTP_STALL_MS_MAX);
    if (this.#download !== null) this.#advance(this.#download, this.budget.unreadMsMax);
  }

  #advance(stall: Stall, waitMsMax: number): void {
    stall.waitedMs += SWEEP_MS;
    if (stall.waitedMs > waitMsMax || this.connection?.hasLeft) stall.end();
  }

  #responseOf({ status, headers, body }: ProxyAnswer, onEnd: (ending: Ending) => void): Response {
    if (STATUSES_WITHOUT_BODY.includes(status)) {
      if ("next" in body) body.close();
      onEnd("whole");
      return new Response(null, { status, headers });
    }
    if ("next" in body) return new Response(this.#send(body, onEnd), { status, headers });
    const lengthBytes = totalBytes(body);
    if (lengthBytes > BLOCK_BYTES) {
      const sized = [...without(headers, "content-length"), ["content-length", `${lengthBytes}`]];
      return new Response(this.#send(sourceOf(body), onEnd), { status, headers: sized });
    }
    const buffer = pooledBytes(lengthBytes);
    partsReader(body)(buffer);
    onEnd("whole");
    this.counters[COUNTER.bytesOut] += lengthBytes;
    return status === 200
      ? ownedResponse(buffer, headers)
      : new Response(buffer, { status, headers });
  }

  /** Returns a body that takes each piece from `source` when the client is ready for it. */
  #send(source: AnswerSource, onEnd: (ending: Ending) => void): ReadableStream<Bytes> {
    let controller: ReadableStreamDefaultController<Bytes>;
    let isOpen = true;
    const handed: Bytes[] = [];
    const close = (ending: Ending): boolean => {
      noteRuntimeWork();
      if (!isOpen) return false;
      isOpen = false;
      reader.end();
      source.close();
      onEnd(ending);
      return true;
    };
    const cut = (ending: Ending = "abandoned"): void =>
      void (close(ending) && controller.error(new AnswerCut()));
    const reader = new SlowReader(this.budget.output, cut);
    const deliver = (piece: Piece): void => {
      if (piece === "cut") return cut("broken");
      if (piece === "end") return void (close("whole") && controller.close());
      if (!isOpen) return;
      this.#download = { waitedMs: 0, end: cut };
      this.counters[COUNTER.bytesOut] += piece.length;
      handed.push(piece);
      reader.begin(totalBytes(handed), this.#memory);
      controller.enqueue(piece);
      noteRuntimeWork();
    };
    this.#download = { waitedMs: 0, end: cut };
    return new ReadableStream<Bytes>(
      {
        start(started) {
          controller = started;
        },
        pull: () => {
          if (this.#download === null) return;
          this.#download = null;
          reader.end();
          // The runtime reads one piece ahead of the one that it sends.
          if (handed.length > 1) freePiece(handed.shift()!);
          source.next(deliver);
        },
        cancel: () => void close("abandoned"),
      },
      { highWaterMark: 0 },
    );
  }

  async #awaitClient<Value>(pending: Promise<Value>): Promise<Value> {
    const { promise, resolve, reject } = Promise.withResolvers<Value>();
    const end = (): void => reject(ProxyError.incomplete());
    this.#upload = { waitedMs: 0, end };
    pending.then(resolve, end);
    try {
      return await awaitInRuntime(promise);
    } finally {
      this.#upload = null;
    }
  }
}
