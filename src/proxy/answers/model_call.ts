// One call of the model, which all equal requests share.
//
// The call belongs to the key, not to its first client. It claims the key, sends the request, and
// writes the answer into a buffer that each client reads by itself. The entry is stored, or the
// claim released, before any client sees the end or a failure. The client's next request therefore
// hits, or makes a new call.
import { apiNamed, LISTED } from "../apis/api_table.ts";
import { type BodySource, type Bytes, whenSlow } from "../body_source.ts";
import { free } from "../../bytes/buffer_pool.ts";
import { freePiece } from "../buffer_budget.ts";
import {
  type AnswerDescription,
  decodeAnswer,
  encodeEntry,
  encodeStream,
  type Entry,
} from "../cache_entry.ts";
import { CallWatch } from "../call_watch.ts";
import { type Claims, type Decoder, REPLACE_ANY } from "../claims.ts";
import { ProxyError } from "../proxy_error.ts";
import {
  cacheDirectives,
  type Header,
  headerValue,
  sharedHeaders,
  storedHeaders,
} from "../proxy_headers.ts";
import { STREAM_WAIT_MS_MAX } from "../proxy_limits.ts";
import type { ProxyParts } from "../proxy_parts.ts";
import { storingObstacle, type UpstreamAnswer } from "../upstream.ts";
import type { UpstreamRequest } from "../upstream/upstream.ts";
import { AnswerBuffer } from "./answer_buffer.ts";
import { AnswerCheck, isStreamType } from "./answer_check.ts";

/** The request for a model call. It is plain data, because it is sent between workers. */
export interface CallRequest {
  readonly key: string;
  /** A key of the first version, whose entry must not reappear after this answer has expired. */
  readonly replacedKey: string | null;
  readonly refreshes: boolean;
  readonly model: string;
  readonly apiName: string;
  readonly isListed: boolean;
  readonly choices: number;
  readonly isStreamed: boolean;
  /** Whether the model server may keep the answer, and the client has not agreed to share one. */
  readonly needsOwnState: boolean;
  readonly impliesDeparture: boolean;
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

type Answer = Entry<AnswerDescription>;

/** How long the last event is held back for an upstream that does not end its response after it. */
const LAST_EVENT_HOLD_MS = 250;
/** The estimated memory of the connection to the upstream and the call's objects. */
const CALL_BYTES = 32_768;

export class ModelCall {
  readonly request: CallRequest;
  readonly result: Promise<CallResult>;
  /** Whether the answer says that the model server keeps it. Null if no answer says either. */
  readonly isKept: Promise<boolean | null>;
  readonly #parts: ProxyParts;
  readonly #claims: Claims;
  readonly #decode: Decoder<Answer>;
  readonly #buffer: AnswerBuffer;
  readonly #abort = new AbortController();
  readonly #result = Promise.withResolvers<CallResult>();
  readonly #isKept = Promise.withResolvers<boolean | null>();
  readonly #onRetired: () => void;
  #watch: CallWatch<Answer>;
  #state: "claiming" | "calling" | "retired" = "claiming";
  #hasHead = false;
  #isOver = false;
  #readersEver = 0;
  /** When the wait for another node's call ends, because the clients would see none of its progress. */
  #waitEndsAtMs = Infinity;
  /** The answer of another call that has finished first. */
  #substitute: Answer | null = null;

  /** `onRetired` is called when the call stops taking readers. Add the first reader at once. */
  constructor(parts: ProxyParts, request: CallRequest, body: Bytes, onRetired: () => void) {
    const { refreshes } = request, { maxAgeS } = cacheDirectives(request.upstream.headers);
    this.#parts = parts;
    this.request = request;
    this.#onRetired = onRetired;
    this.#claims = parts.newClaims();
    this.#decode = refreshes ? REPLACE_ANY : (value) => decodeAnswer(value, maxAgeS);
    this.#buffer = new AnswerBuffer(parts.budget, () => this.noteDeparture());
    this.#watch = this.#startWatch(false);
    if (request.impliesDeparture) this.#watch.noteDeparture();
    this.result = this.#result.promise;
    this.isKept = this.#isKept.promise;
    this.#run(body).catch(parts.logError);
  }

  /**
   * Whether an equal request should join the call. It should not if the call is abandoned, or if
   * its answer is outdated, for example after DELPREFIX.
   */
  async isCurrent(): Promise<boolean> {
    if (this.#state !== "calling") return true;
    const claims = this.#claims, watch = this.#watch;
    await watch.awaitDepartures();
    const isClaimed = await claims.isValid(this.request.key);
    if (isClaimed) watch.abandonIfStalled();
    if (watch.doubt !== null) return await watch.doubt.then(() => this.isCurrent());
    return isClaimed || !watch.isSilent && await claims.isBackupValid();
  }

  get isRetired(): boolean {
    return this.#state === "retired" || this.#abort.signal.aborted;
  }

  addReader(): BodySource {
    this.#readersEver++;
    return this.#buffer.addReader();
  }

  noteDeparture(): void {
    if (!this.isRetired) this.#watch.noteDeparture();
    // A call that has retired accepts no new clients, so abort it without a delay.
    else if (this.#buffer.readerCount === 0 && !this.#isOver) this.#abort.abort();
  }

  async #run(body: Bytes): Promise<void> {
    const charge = this.#parts.budget.open();
    charge.add(CALL_BYTES + body.length);
    try {
      const refusal = await this.#claim();
      await this.#watch.stop();
      if (refusal === null && !this.#abort.signal.aborted) return await this.#call(body);
      await this.#retire();
      this.#result.resolve(refusal ?? "failed");
      this.#buffer.finish("ended");
    } catch (error) {
      await this.#retire();
      if (!(error instanceof ProxyError)) this.#parts.logError(error);
      if (this.#substitute !== null) return this.#replay(this.#substitute);
      this.#fail(ProxyError.of(error));
    } finally {
      this.#isOver = true;
      charge.release();
      this.#isKept.resolve(null);
    }
  }

  /**
   * Claims the key, waiting while another node of a cluster calls the model. Returns null if the
   * model is to be called.
   */
  async #claim(): Promise<"stored" | "failed" | null> {
    const { key, isStreamed } = this.request, claims = this.#claims;
    if (this.#decode === REPLACE_ANY) {
      await claims.seize([key], REPLACE_ANY);
      if (claims.keyCount === 0) return "failed";
    } else {
      if (isStreamed) this.#waitEndsAtMs = performance.now() + STREAM_WAIT_MS_MAX;
      const isOver = () => this.#abort.signal.aborted || performance.now() >= this.#waitEndsAtMs;
      const result = await claims.wait(key, this.#decode, isOver);
      if (result === "claimed") return null;
      if (result !== "busy") return result === "failed" ? result : "stored";
    }
    await claims.takeBackup([key]);
    return null;
  }

  async #call(body: Bytes): Promise<void> {
    const { upstream, statistics } = this.#parts,
      { model, isListed, isStreamed, choices } = this.request;
    const startedAtMs = performance.now();
    this.#state = "calling";
    this.#watch = this.#startWatch(true);
    statistics.add(model, "calls");
    const answer = await upstream.send(this.request.upstream, body, this.#abort.signal);
    this.#watch.noteHeaders();
    const headers = sharedHeaders(answer.headers),
      type = headerValue(headers, "content-type") ?? "";
    const isStream = isStreamType(type);
    const api = isListed && !isStream ? LISTED : apiNamed(this.request.apiName);
    const check = new AnswerCheck(api, type, choices), { hasEvents } = check, buffer = this.#buffer;
    // Gemini may stream with the content type of plain JSON.
    const isLive = isStream || isStreamed && api.generation?.streamsByDefault === true;
    let obstacle = isStream && !hasEvents ? "stream" : storingObstacle(answer);
    const sendHead = (detail: string | null, lengthBytes: number | null = null) => {
      const stored = lengthBytes === null ? "" : "; stored";
      const storing = detail === null ? stored : `; detail=${detail}`;
      this.#sendHead({ status: answer.status, headers, storing, lengthBytes });
    };
    // A prompt answer is held back, so that its headers can say whether it was stored.
    const endHold = whenSlow(() => buffer.lengthBytes, () => {
      if (this.#hasHead) return;
      sendHead(obstacle);
      buffer.publish();
    });
    try {
      if (answer.status !== 200) await this.#retire();
      if (isLive) sendHead(obstacle);
      await this.#receive(answer.body, check, () => sendHead("size"));
    } finally {
      endHold();
      answer.body.close();
    }
    await this.#watch.stop();
    // Read this before `isStreamComplete()` flushes the last event, which may be truncated.
    const wasMidway = hasEvents && !this.isRetired && check.isMidway;
    const flaw = this.#findFlaw(answer, check);
    this.#isKept.resolve(check.isKept);
    obstacle ??= flaw;
    const cost = { tokens: check.tokens, modelMs: Math.round(performance.now() - startedAtMs) };
    const description: AnswerDescription = {
      storedAtMs: Date.now(),
      ...cost,
      headers: storedHeaders(headers),
      ...check.isKept && { isKept: true },
    };
    if (obstacle === null && !await this.#store(description, isLive)) obstacle = "store";
    await this.#retire();
    statistics.add(model, "callMs", cost.modelMs);
    if (obstacle !== null) statistics.notStored(model, obstacle);
    if (answer.status === 200 && flaw !== "stateful") {
      statistics.saved(model, cost, this.#readersEver - 1);
    }
    sendHead(obstacle, buffer.lengthBytes);
    const isBroken = answer.isCloseDelimited && wasMidway && obstacle === "incomplete";
    buffer.finish(isBroken ? "cut" : "ended");
  }

  /**
   * Copies the body into the buffer. If the clients already have the response headers, each piece
   * is made available to them at once.
   */
  async #receive(body: BodySource, check: AnswerCheck, onOverflow: () => void): Promise<void> {
    const { hasEvents } = check, buffer = this.#buffer;
    let hold: ReturnType<typeof setTimeout> | undefined;
    try {
      for (let piece; (piece = await body.read()) !== null;) {
        this.#watch.noteProgress();
        if (!buffer.hasOverflowed && !buffer.hasRoomFor(piece.length)) {
          buffer.overflow();
          await this.#retire();
          onOverflow();
        }
        if (hasEvents && !this.isRetired) check.feed(piece);
        if (check.isKept !== null) this.#isKept.resolve(check.isKept);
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
        if (buffer.hasOverflowed) {
          // A reader that waits for this would hold up the buffer.
          this.#isKept.resolve(check.isKept);
          await buffer.drain();
        }
      }
    } finally {
      clearTimeout(hold);
    }
  }

  /** Returns why the content of a received answer must not be stored, or null. */
  #findFlaw({ status }: UpstreamAnswer, check: AnswerCheck): string | null {
    const buffer = this.#buffer;
    if (buffer.hasOverflowed) return "size";
    if (status !== 200) return "status";
    const isComplete = check.hasEvents
      ? check.isStreamComplete()
      : check.isBodyComplete(buffer.bytes);
    if (check.unknownReason !== null) {
      this.#parts.log.warnOnce(
        `the proxy does not store answers that end with the reason ${check.unknownReason}, ` +
          "because they are not known to be complete",
      );
    }
    if (!isComplete) return "incomplete";
    return check.isKept && this.request.needsOwnState ? "stateful" : null;
  }

  async #store(description: AnswerDescription, isStream: boolean): Promise<boolean> {
    const { key, replacedKey } = this.request;
    const value = (isStream ? encodeStream : encodeEntry)({
      description,
      body: this.#buffer.bytes,
    });
    const isStored = await this.#claims.store([[key, value]], this.#decode) === 1;
    free(value);
    if (isStored && replacedKey) await this.#parts.client.onPrimary([["DEL", replacedKey]]);
    return isStored;
  }

  #sendHead(head: CallHead): void {
    this.#hasHead = true;
    this.#result.resolve(head);
  }

  /** Gives the clients another call's answer. Those without headers look it up themselves. */
  #replay({ body }: Answer): void {
    this.#buffer.retract();
    if (this.#hasHead) this.#buffer.append(body);
    this.#buffer.finish("ended");
    this.#result.resolve("stored");
  }

  /**
   * Aborts the responses whose headers have been sent. The other clients get the error as their
   * answer.
   */
  #fail(error: ProxyError): void {
    this.#parts.statistics.notStored(this.request.model, "status");
    if (this.#hasHead) return this.#buffer.finish("cut");
    const { status, headers, body } = error;
    this.#buffer.retract();
    this.#buffer.append(body);
    this.#buffer.finish("ended");
    this.#sendHead({
      status,
      headers,
      storing: `; detail=${error.detail}`,
      lengthBytes: body.length,
    });
  }

  async #retire(): Promise<void> {
    if (this.#state !== "retired") this.#onRetired();
    this.#state = "retired";
    if (this.#buffer.readerCount === 0) this.#abort.abort();
    await this.#watch.stop();
    await this.#claims.release();
  }

  #startWatch(isCalling: boolean): CallWatch<Answer> {
    const { key, isStreamed, needsOwnState } = this.request, buffer = this.#buffer;
    const abort = () => this.#abort.abort();
    return new CallWatch({
      claims: this.#claims,
      isCalling,
      decode: this.#decode,
      keys: () => [key],
      hasClients: () => buffer.readerCount > 0,
      // Without readers, the request that waits is probably a retry, and should get this answer.
      isRelaying: () => this.#hasHead && !isStreamed && buffer.readerCount > 0,
      onProgress: () => this.#waitEndsAtMs = 0,
      onFound: (_, answer) => {
        const hasStarted = this.#hasHead && buffer.lengthBytes > 0 && buffer.readerCount > 0;
        if (hasStarted || needsOwnState && answer.description.isKept) return;
        this.#substitute = answer;
        abort();
      },
      abort,
      logError: this.#parts.logError,
    });
  }
}
