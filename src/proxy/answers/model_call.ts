// One call of the model, which all equal requests share.
//
// The call belongs to the key, not to its first client. It claims the key, sends the request, and
// writes the answer into a buffer that each client reads by itself. The entry is stored, or the
// claim released, before any client sees the end or a failure. The client's next request therefore
// hits, or makes a new call.
import type { BodySource, Bytes } from "../body_source.ts";
import { free } from "../../bytes/buffer_pool.ts";
import { freePiece } from "../buffer_budget.ts";
import { type Cost, decodeAnswer, encodeEntry } from "../cache_entry.ts";
import type { Claims } from "../claims.ts";
import { ProxyError } from "../proxy_error.ts";
import {
  cacheDirectives,
  type Header,
  headerValue,
  sharedHeaders,
  storedHeaders,
} from "../proxy_headers.ts";
import { UNATTENDED_MS_MAX } from "../proxy_limits.ts";
import type { ProxyParts } from "../proxy_parts.ts";
import type { Api } from "../request_kind.ts";
import { storingObstacle, type UpstreamRequest } from "../upstream.ts";
import { AnswerBuffer } from "./answer_buffer.ts";
import { AnswerCheck } from "./answer_check.ts";

/** The request for a model call. It is plain data, because it is sent between workers. */
export interface CallRequest {
  readonly key: string;
  readonly model: string;
  readonly api: Api;
  readonly choices: number;
  readonly upstream: UpstreamRequest;
}

export interface CallHead {
  readonly status: number;
  readonly headers: Header[];
  /** The Cache-Status parameters that say whether the answer is stored, as far as that is known. */
  readonly storing: string;
  /** The body's length, or null if it is still arriving. */
  readonly lengthBytes: number | null;
}

/**
 * The outcome of a call: the head of its response, `stored` if a usable value was stored under the
 * key meanwhile, or `failed` if the store cannot serve the key.
 */
export type CallResult = CallHead | "stored" | "failed";

const EVENT_STREAM = /^text\/event-stream/i;
const OTHER_STREAM = /^application\/(?:x-)?(?:ndjson|jsonl|json-seq|stream\+json)|eventstream/i;
/** How long the last event is held back for an upstream that does not end its response after it. */
const LAST_EVENT_HOLD_MS = 250;
/** The estimated memory of the connection to the upstream and the call's objects. */
const CALL_BYTES = 32_768;

export class ModelCall {
  readonly result: Promise<CallResult>;
  readonly #parts: ProxyParts;
  readonly #request: CallRequest;
  readonly #claims: Claims;
  readonly #buffer: AnswerBuffer;
  readonly #check: AnswerCheck;
  readonly #abort = new AbortController();
  readonly #result = Promise.withResolvers<CallResult>();
  readonly #onRetired: () => void;
  #state: "claiming" | "calling" | "retired" = "claiming";
  #hasHead = false;
  #readersEver = 0;
  #unattendedTimer: ReturnType<typeof setTimeout> | undefined;

  /** `onRetired` is called when the call stops taking readers. Add the first reader at once. */
  constructor(parts: ProxyParts, request: CallRequest, body: Bytes, onRetired: () => void) {
    this.#parts = parts;
    this.#request = request;
    this.#onRetired = onRetired;
    this.#claims = parts.newClaims();
    this.#check = new AnswerCheck(request.api, request.choices);
    this.#buffer = new AnswerBuffer(parts.budget);
    this.#buffer.onReadersChanged = () => this.#watchReaders();
    this.result = this.#result.promise;
    this.#run(body).catch(parts.logError);
  }

  /**
   * Whether the call's claim still holds. It lapses, for example, after DELPREFIX, and the answer
   * is then outdated.
   */
  async isCurrent(): Promise<boolean> {
    return this.#state !== "calling" || await this.#claims.isValid(this.#request.key);
  }

  get isRetired(): boolean {
    return this.#state === "retired";
  }

  addReader(): BodySource {
    this.#readersEver++;
    return this.#buffer.addReader();
  }

  async #run(body: Bytes): Promise<void> {
    const charge = this.#parts.budget.open();
    charge.add(CALL_BYTES + body.length);
    try {
      const refusal = await this.#claim();
      if (refusal === null && !this.isRetired) return await this.#call(body);
      await this.#retire();
      this.#result.resolve(refusal ?? "failed");
      this.#buffer.finish("ended");
    } catch (error) {
      await this.#retire();
      if (!(error instanceof ProxyError)) this.#parts.logError(error);
      this.#fail(error instanceof ProxyError ? error : new ProxyError("internal", "see the log"));
    } finally {
      charge.release();
      this.#buffer.onReadersChanged = () => {};
      clearTimeout(this.#unattendedTimer);
    }
  }

  /**
   * Claims the key, waiting while another node of a cluster calls the model. Returns null once the
   * key is claimed.
   */
  async #claim(): Promise<"stored" | "failed" | null> {
    const { key, upstream } = this.#request, claims = this.#claims;
    const { refreshes, maxAgeS } = cacheDirectives(upstream.headers);
    if (refreshes) {
      await claims.seize([key]);
      return claims.has(key) ? null : "failed";
    }
    const decode = (value: Bytes) => decodeAnswer(value, maxAgeS);
    const result = await claims.wait(key, decode, this.#abort.signal);
    return result === "claimed" ? null : typeof result === "object" ? "stored" : "failed";
  }

  async #call(body: Bytes): Promise<void> {
    const { upstream, statistics } = this.#parts, { model, api } = this.#request;
    const startedAtMs = performance.now();
    this.#state = "calling";
    statistics.add(model, "calls");
    const answer = await upstream.send(this.#request.upstream, body, this.#abort.signal);
    const headers = sharedHeaders(answer.headers),
      type = headerValue(headers, "content-type") ?? "";
    const hasEvents = EVENT_STREAM.test(type) && api !== "custom" && api !== "rerank";
    const isLive = EVENT_STREAM.test(type) || OTHER_STREAM.test(type);
    let obstacle = isLive && !hasEvents ? "stream" : storingObstacle(answer);
    const sendHead = (storing: string, lengthBytes: number | null) =>
      this.#sendHead({ status: answer.status, headers, storing, lengthBytes });
    try {
      if (answer.status !== 200) await this.#retire();
      if (isLive) sendHead(obstacle === null ? "" : `; detail=${obstacle}`, null);
      await this.#receive(answer.body, hasEvents, () => sendHead("; detail=size", null));
    } finally {
      answer.body.close();
    }
    const check = this.#check, buffer = this.#buffer;
    // Read this before `isStreamComplete()` flushes the last event, which may be truncated.
    const wasMidway = hasEvents && !this.isRetired && check.isMidway;
    if (buffer.hasOverflowed) obstacle ??= "size";
    else if (obstacle === null) {
      const isComplete = hasEvents
        ? check.isStreamComplete()
        : check.isBodyComplete(buffer.bytes, type);
      if (!isComplete) obstacle = "incomplete";
    }
    const cost = { tokens: check.tokens, modelMs: Math.round(performance.now() - startedAtMs) };
    if (obstacle === null && !await this.#store(headers, cost)) obstacle = "store";
    await this.#retire();
    statistics.add(model, "callMs", cost.modelMs);
    if (obstacle !== null) statistics.add(model, "notStored");
    if (answer.status === 200) statistics.saved(model, cost, this.#readersEver - 1);
    sendHead(obstacle === null ? "; stored" : `; detail=${obstacle}`, buffer.lengthBytes);
    const isBroken = answer.isCloseDelimited && wasMidway && obstacle === "incomplete";
    buffer.finish(isBroken ? "cut" : "ended");
  }

  /**
   * Copies the body into the buffer. If the clients already have the response headers, each piece
   * is made available to them at once.
   */
  async #receive(body: BodySource, hasEvents: boolean, onOverflow: () => void): Promise<void> {
    const check = this.#check, buffer = this.#buffer;
    let hold: ReturnType<typeof setTimeout> | undefined;
    try {
      for (let piece; (piece = await body.read()) !== null;) {
        if (!buffer.hasOverflowed && !buffer.hasRoomFor(piece.length)) {
          buffer.overflow();
          await this.#retire();
          onOverflow();
        }
        if (hasEvents && !this.isRetired) check.feed(piece);
        if (check.hasFailed) await this.#retire();
        buffer.append(piece);
        // `feed()` has created views of the piece.
        if (hasEvents) free(piece);
        else freePiece(piece);
        // The SDKs stop reading at the last event, so that event is held back until the entry is
        // stored.
        if (check.hasLastEvent && !this.isRetired) {
          hold ??= setTimeout(() => {
            hold = undefined;
            buffer.publish();
          }, LAST_EVENT_HOLD_MS);
        } else if (this.#hasHead) buffer.publish();
        if (buffer.hasOverflowed) await buffer.drain();
      }
    } finally {
      clearTimeout(hold);
    }
  }

  async #store(headers: readonly Header[], cost: Cost): Promise<boolean> {
    const description = { storedAtMs: Date.now(), ...cost, headers: storedHeaders(headers) };
    const value = encodeEntry({ description, body: this.#buffer.bytes });
    const count = await this.#claims.store([[this.#request.key, value]]);
    free(value);
    return count === 1;
  }

  #sendHead(head: CallHead): void {
    this.#hasHead = true;
    this.#result.resolve(head);
  }

  /**
   * Aborts the responses whose headers have been sent. The other clients get the error as their
   * answer.
   */
  #fail(error: ProxyError): void {
    this.#parts.statistics.add(this.#request.model, "notStored");
    if (this.#hasHead) return this.#buffer.finish("cut");
    const body = new TextEncoder().encode(error.body), { status, headers } = error;
    this.#buffer.retract();
    this.#buffer.append(body);
    this.#buffer.finish("ended");
    this.#sendHead({ status, headers, storing: "", lengthBytes: body.length });
  }

  #retire(): Promise<void> {
    if (this.#state !== "retired") this.#onRetired();
    this.#state = "retired";
    return this.#claims.release();
  }

  #watchReaders(): void {
    clearTimeout(this.#unattendedTimer);
    if (this.#buffer.readerCount > 0) return;
    // A call that has retired accepts no new clients, so abort it without a delay.
    this.#unattendedTimer = setTimeout(() => {
      this.#retire().catch(this.#parts.logError);
      this.#abort.abort();
    }, this.isRetired ? 0 : UNATTENDED_MS_MAX);
  }
}
