// The whole answer of one model call, which all equal requests share.
//
// It belongs to the key, not to its first client. Each client reads the buffer by itself. A prompt
// answer is held back, so that its headers can say whether it was stored. So is a stream's last
// event, at which the SDKs stop reading.
//
// A long answer counts as waiting output once it is complete or only relayed, so that paused readers
// hold none of the buffers that other calls need. While they fill its allowance, none is kept whole.
import type { UnstoredReason } from "../../telemetry/proxy_reasons.ts";
import { TERMS_VERSION } from "../apis/answer_terms.ts";
import { apiNamed } from "../apis/api_table.ts";
import { requestDirectives } from "../apis/gateway_directives.ts";
import { fieldsOf } from "../apis/request_kind.ts";
import { AnswerBuffer } from "../calls/answer_buffer.ts";
import { Call } from "../calls/call.ts";
import type { CallEnding, CallEntries, CallOwner } from "../calls/call_owner.ts";
import type { ProxyParts } from "../calls/proxy_parts.ts";
import type { AnswerSource } from "../messages/answer_source.ts";
import { type Bytes, NO_BYTES } from "../messages/body_source.ts";
import type { ProxyError } from "../messages/proxy_error.ts";
import {
  cacheDirectives,
  cookiesOf,
  type Header,
  sharedHeaders,
  storedHeaders,
} from "../messages/proxy_headers.ts";
import type { Storing } from "../outcomes/outcome.ts";
import { judgeEntry } from "../policy/hit_policy.ts";
import { isUntyped } from "../policy/listed_answers.ts";
import { AnswerInspection, hitLimits, limitedTtlMs } from "../policy/storing_policy.ts";
import type { Charge } from "../resources/buffer_budget.ts";
import {
  CACHED_BYTES_MAX,
  PIECE_BYTES_MAX,
  STREAM_WAIT_MS_MAX,
} from "../resources/proxy_limits.ts";
import {
  type AnswerDescription,
  decodeAnswer,
  encodeEntry,
  encodeStream,
  encodeVectors,
  type Entry,
} from "../store/cache_entry.ts";
import type { AnswerHead } from "../upstream/upstream.ts";
import { cancelCheck, confirmAnswer, failCheck } from "./answer_review.ts";
import type { CallRequest } from "./call_request.ts";
import { isUnfit } from "./earlier_entries.ts";

export interface CallHead {
  readonly status: number;
  readonly headers: Header[];
  readonly storing: Storing;
  /** Set if the call has failed, and this is the head of the proxy's error. */
  readonly error?: Pick<ProxyError, "kind" | "message">;
  /** The body's length, or null if it is still arriving. */
  readonly lengthBytes: number | null;
}

/** The estimated memory of the connection to the upstream and the call's objects. */
const CALL_BYTES = 32_768;

export class SharedAnswer implements CallOwner {
  readonly call: Call;
  readonly buffer: AnswerBuffer;
  readonly charge: Charge;
  /** The head of the response, or how the call has ended without one. */
  readonly result = Promise.withResolvers<CallHead | CallEnding>();
  /** Whether the answer says that the model server keeps it. Null if no answer says either. */
  readonly isKept = Promise.withResolvers<boolean | null>();
  isStopped = false;
  /** The Set-Cookie headers, which `result` lacks. They are for the client that started the call. */
  cookies: readonly Header[] = [];
  readonly #parts: ProxyParts;
  readonly #onEnded: () => void;
  #body: Bytes;
  #received: AnswerInspection | null = null;
  #headers: Header[] = [];
  #hasSentHead = false;
  #isTruncated = false;
  #isCompared = false;
  #readersEver = 0;
  /** The answer of another call that has finished first. */
  #substitute = NO_BYTES;

  /** Starts the call. Add the first reader at once. */
  constructor(parts: ProxyParts, readonly request: CallRequest, body: Bytes, onEnded: () => void) {
    this.#parts = parts;
    this.#body = body;
    this.#onEnded = onEnded;
    this.charge = parts.budget.open();
    this.charge.add(CALL_BYTES + body.length);
    this.buffer = new AnswerBuffer(this.charge, () => this.#onReaderLeft());
    this.call = new Call(parts, {
      request: request.upstream,
      model: request.model,
      keys: [request.key],
      replaces: request.refreshes,
      skipsBusyKeys: false,
      needsLease: true,
      waitMsMax: request.isStreamed ? STREAM_WAIT_MS_MAX : Infinity,
      bytesMax: CACHED_BYTES_MAX,
      isProbe: request.isProbe,
    }, this);
  }

  get hasClients(): boolean {
    return this.buffer.readerCount > 0;
  }

  get isCommitted(): boolean {
    return this.#hasSentHead && this.buffer.lengthBytes > 0 && this.hasClients;
  }

  /** Without clients, a request that waits is probably a retry, and should get this answer. */
  get showsProgress(): boolean {
    return this.#hasSentHead && !this.request.isStreamed && this.hasClients;
  }

  addReader(): AnswerSource {
    this.#readersEver++;
    this.isStopped = false;
    return this.buffer.addReader();
  }

  async lookUp(keys: readonly string[]): Promise<readonly string[]> {
    const entry = await this.#read(keys[0]);
    const { apiName, upstream } = this.request;
    const { headers } = upstream;
    const parsed = { body: this.#body, fields: fieldsOf(this.#body) };
    const request = {
      ...this.request,
      ...parsed,
      api: apiNamed(apiName),
      directives: requestDirectives(cacheDirectives(headers), headers, parsed, []),
    };
    if (entry === null || judgeEntry(this.#parts.versions, request, entry) !== "hit") return keys;
    if (isUnfit(this.#parts, request, keys[0], entry)) return keys;
    this.#substitute = entry.body;
    return [];
  }

  /** The clients would see nothing of another node's answer until its end. */
  onAwaitedProgress(): boolean {
    return false;
  }

  bodyFor(): Bytes {
    return this.#body;
  }

  onHead(head: AnswerHead): void {
    this.#headers = sharedHeaders(head.headers);
    this.cookies = cookiesOf(head.headers);
    this.#received = new AnswerInspection(this.#parts, this.request, head);
    const lacksMemory = this.buffer.expectedBytes > PIECE_BYTES_MAX &&
      this.#parts.budget.output.isHeldUp;
    if (lacksMemory || this.#received.obstacle === "length") this.call.stopBuffering();
    if (this.#received.flows) this.#publish();
  }

  onData(piece: Uint8Array): void {
    const { call, buffer } = this, received = this.#received!, { check } = received;
    const isGrowing = !buffer.hasOverflowed &&
      buffer.lengthBytes > Math.max(PIECE_BYTES_MAX, buffer.expectedBytes);
    if (isGrowing && this.#parts.budget.output.isHeldUp) call.stopBuffering();
    if (buffer.hasOverflowed) {
      received.obstacle ??= "size";
      this.charge.becomeOutput();
    }
    if (check.hasEvents && call.isOpen) check.feed(piece);
    if (received.needsRetry) call.relay();
    // After an overflow, a reader that waited for this would hold up the buffer.
    if (check.isKept !== null || buffer.hasOverflowed) this.isKept.resolve(check.isKept);
    if (check.hasLastEvent && call.isOpen) call.holdBack();
    else if (this.#hasSentHead || buffer.hasOverflowed) this.#publish();
  }

  onSlow(): void {
    this.#publish();
  }

  /** Gives the clients the headers, and all that has arrived. */
  #publish(): void {
    if (!this.#hasSentHead) this.#sendHead(this.#received!.obstacle ?? "unknown", null);
    this.buffer.publish();
  }

  async check(modelMs: number): Promise<CallEntries | UnstoredReason> {
    const headers = this.#headers;
    const { head, check, isLive, obstacle } = this.#received!;
    const { model, formerKeys, apiName, checked } = this.request;
    const { statistics, retention, versions } = this.#parts;
    // Read this before the check flushes the last event, which may be truncated.
    const wasMidway = check.hasEvents && check.isMidway;
    const flaw = head.status !== 200 || this.buffer.hasOverflowed
      ? null
      : this.#received!.findFlaw(this.buffer.bytes);
    const description: AnswerDescription = {
      storedAtMs: Date.now(),
      tokens: check.tokens,
      outputTokens: check.outputTokens,
      modelMs: Math.round(modelMs),
      headers: storedHeaders(headers),
      named: check.named,
      ...this.request.isAboutUrl && { isAboutUrl: true },
      ...apiNamed(apiName).generation && check.doubt === null && { meetsTerms: TERMS_VERSION },
      ...check.isKept && { isKept: true },
      ...hitLimits(this.#parts, head, check.expiresAtMs),
      ...this.request.isListed && isUntyped(headers) && { hadLength: true },
    };
    this.#isTruncated = head.isCloseDelimited && wasMidway && flaw === "incomplete";
    if (head.status === 200 && flaw !== "stateful" && this.#readersEver > 1) {
      statistics.saved(model, description, this.#readersEver - 1);
    }
    const refusal = obstacle ?? flaw, entry = { description, body: this.buffer.bytes };
    if (refusal !== null) return refusal;
    const isConfirmed = checked !== null && await this.#confirm(entry);
    if (!await versions.admit(this.request, [entry], check.fingerprint)) {
      return "version";
    }
    const api = apiNamed(apiName);
    const ttlMs = retention.ttlMs(api, model);
    // An entry without a TTL is kept for replays.
    if (ttlMs > 0 && check.expiresAtMs <= Date.now()) return "single-use";
    const encodeWhole = api.hasVectors ? encodeVectors : encodeEntry;
    return {
      ttlMs: limitedTtlMs(ttlMs, description),
      keptKeys: isConfirmed ? new Set([this.request.key]) : undefined,
      formerKeys,
      encode: (_, memory) => (isLive ? encodeStream : encodeWhole)(entry, memory),
    };
  }

  onEnding(ending: CallEnding): void {
    const { buffer, call: { error, storing } } = this, received = this.#received;
    this.#onEnded();
    if (!this.#isCompared) {
      const isCancelled = ending === "unattended" || ending === "preempted" || ending === "found";
      (isCancelled ? cancelCheck : failCheck)(this.#parts, this.request);
    }
    this.isKept.resolve(received?.check.isKept ?? null);
    if (ending === "stored" || ending === "unstored" || ending === "storeSlow") {
      if (!this.#hasSentHead) this.#sendHead(storing, buffer.lengthBytes);
      buffer.finish(this.#isTruncated ? "cut" : "end");
    } else if (ending === "found" && this.#hasSentHead) {
      buffer.replace(this.#substitute);
      buffer.finish("end");
    } else if (error !== null && !this.#hasSentHead) {
      buffer.replace(error.body);
      const { status, headers, kind, message } = error;
      this.result.resolve({
        status,
        headers,
        storing: "unknown",
        error: { kind, message },
        lengthBytes: buffer.lengthBytes,
      });
      buffer.finish("end");
    } else {
      if (!this.#hasSentHead) this.result.resolve(ending);
      buffer.finish("cut");
    }
    this.charge.add(-CALL_BYTES - this.#body.length);
    this.#body = NO_BYTES;
    if (!this.hasClients) this.charge.release();
    else if (buffer.lengthBytes > PIECE_BYTES_MAX) this.charge.becomeOutput();
  }

  async #read(key: string): Promise<Entry<AnswerDescription> | null> {
    const options = { memory: this.charge, bytesMax: Infinity, isLookup: false };
    const [value] = await this.#parts.store.read([key], options);
    return typeof value === "object" ? decodeAnswer(value, this.charge) : null;
  }

  async #confirm(entry: Entry<AnswerDescription>): Promise<boolean> {
    const { request, charge, call: { sentAtUnixMs: sentAtMs } } = this;
    const fresh = { request, requestBody: this.#body, entry, sentAtMs, charge };
    this.#isCompared = true;
    return await confirmAnswer(this.#parts, fresh, await this.#read(request.checked!.key));
  }

  #onReaderLeft(): void {
    const received = this.#received;
    if (this.call.state === "ended") {
      if (!this.hasClients) this.charge.release();
      return;
    }
    if (received?.isLive && !this.hasClients) {
      const { hasEvents, eventCount, isMidway } = received.check;
      this.isStopped = hasEvents ? eventCount > 0 && isMidway : this.buffer.lengthBytes > 0;
    }
    this.call.noteDeparture();
  }

  #sendHead(storing: Storing, lengthBytes: number | null): void {
    const { status } = this.#received!.head;
    this.result.resolve({ status, headers: this.#headers, storing, lengthBytes });
    this.#hasSentHead = true;
  }
}
