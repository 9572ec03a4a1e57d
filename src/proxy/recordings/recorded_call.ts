// A call whose answer is recorded. Its clients read the answer as it arrives, and may leave.
import { skipBlanks } from "../../bytes/json_skipping.ts";
import { jsonErrorOffset } from "../../bytes/json_syntax.ts";
import { AnswerBuffer } from "../calls/answer_buffer.ts";
import type { ProxyParts } from "../calls/proxy_parts.ts";
import type { ProxyAnswer } from "../messages/answer_source.ts";
import type { Bytes } from "../messages/body_source.ts";
import type { Presence } from "../messages/presence.ts";
import { ProxyError } from "../messages/proxy_error.ts";
import { without } from "../messages/proxy_headers.ts";
import type { Charge } from "../resources/buffer_budget.ts";
import { ABANDONED_AFTER_MS, DEPARTURE_MS_MAX } from "../resources/proxy_limits.ts";
import type { Swept } from "../resources/sweep.ts";
import type { AnswerHead, AnswerSink, Exchange, UpstreamRequest } from "../upstream/upstream.ts";
import type { TransientCheck } from "./transient_answers.ts";
import { differingNames, type UnmatchedHeaders } from "./unmatched_headers.ts";

type Parts = Pick<ProxyParts, "upstream" | "budget" | "sweep" | "graceMs">;

export interface WholeAnswer {
  readonly head: AnswerHead;
  readonly body: Bytes;
  /** Whether a client has got at least its header. */
  readonly isDelivered: boolean;
}

/** A whole answer, or why there is none to record. The status is 0 if no header has arrived. */
export type CallOutcome = WholeAnswer | { readonly reason: string; readonly status: number };
type Rewriter = (body: Bytes) => Bytes;

export interface RecordingPlan {
  readonly request: UpstreamRequest;
  readonly body: Bytes;
  readonly answerBytesMax: number;
  /** An answer that no client has seen must not take a place in a sequence. */
  readonly isSequenced: boolean;
  readonly unmatchedHeaders: UnmatchedHeaders;
  checkFor(head: AnswerHead): TransientCheck;
  /** Returns a function that changes a JSON body, which is then held back until it is whole. */
  rewriterFor(head: AnswerHead): Rewriter | null;
  /** Called once, before a client sees the answer's end. No client may join afterwards. */
  settle(outcome: CallOutcome): void;
}

/** How often a body that is held back is checked for being a stream, which must flow. */
const STREAM_CHECK_MS = 250;
const OPEN_ARRAY = 91;

export class RecordedCall implements AnswerSink, Swept {
  sweepIndex = -1;
  readonly #parts: Parts;
  readonly #plan: RecordingPlan;
  readonly #charge: Charge;
  readonly #buffer: AnswerBuffer;
  readonly #exchange: Exchange;
  readonly #started = Promise.withResolvers<AnswerHead>();
  #head: AnswerHead | null = null;
  #check: TransientCheck | null = null;
  /** Set while the body is held back. */
  #rewrite: Rewriter | null = null;
  #checksAtMs = 0;
  #isSettled = false;
  #isDelivered = false;
  #heardAtMs: number;
  #leftAtMs = 0;

  /** Sends the request. Call `follow()` at once. */
  constructor(parts: Parts, plan: RecordingPlan) {
    this.#parts = parts;
    this.#plan = plan;
    this.#charge = parts.budget.open();
    this.#charge.add(plan.body.length);
    this.#buffer = new AnswerBuffer(this.#charge, () => this.#onClientLeft());
    this.#heardAtMs = parts.sweep.nowMs();
    this.#exchange = parts.upstream.send(plan.request, plan.body, this);
    parts.sweep.add(this);
  }

  get hasClients(): boolean {
    return this.#buffer.readerCount > 0;
  }

  get isSettled(): boolean {
    return this.#isSettled;
  }

  /** Whether its client has left before the answer, so that a request with these headers may be the retry. */
  awaitsRetry(headers: UnmatchedHeaders): boolean {
    return !this.hasClients && !this.#isDelivered &&
      differingNames(this.#plan.unmatchedHeaders, headers).length === 0;
  }

  async follow(client: Presence): Promise<ProxyAnswer> {
    const body = this.#buffer.addReader();
    this.#isDelivered ||= this.#head !== null;
    try {
      const { status, headers } = await new Promise<AnswerHead>((resolve, reject) => {
        client.onLeft = () => reject(ProxyError.departed());
        this.#started.promise.then(resolve, reject);
      });
      return { status, headers, body };
    } catch (error) {
      body.close();
      throw error;
    }
  }

  /** Ends the call if it is silent and its clients have left, so that it captures no retry. */
  async endIfHung(): Promise<void> {
    const { sweep } = this.#parts, silentMs = () => sweep.nowMs() - this.#heardAtMs;
    if (silentMs() < ABANDONED_AFTER_MS) return;
    // A retry can arrive before the news that its client has left.
    await sweep.sleep(DEPARTURE_MS_MAX);
    if (!this.hasClients && silentMs() >= ABANDONED_AFTER_MS) this.#fail("the upstream hung");
  }

  onHead(head: AnswerHead): void {
    this.#head = head;
    this.#isDelivered = this.hasClients;
    this.#check = this.#plan.checkFor(head);
    this.#rewrite = this.#plan.rewriterFor(head);
    this.#heardAtMs = this.#parts.sweep.nowMs();
    this.#checksAtMs = this.#heardAtMs + STREAM_CHECK_MS;
    const headers = this.#rewrite ? without(head.headers, "content-length") : head.headers;
    this.#started.resolve({ ...head, headers });
    if (head.lengthBytes !== Infinity) this.#buffer.expectedBytes = head.lengthBytes;
    const failure = this.#check.ofHead();
    if (failure !== null) this.#relay(failure);
  }

  onData(piece: Uint8Array): void {
    const buffer = this.#buffer;
    this.#heardAtMs = this.#parts.sweep.recentMs;
    const obstacle = this.#isSettled ? null : this.#obstacleIn(piece);
    if (obstacle !== null) {
      this.#relay(obstacle);
      if (!this.hasClients) return;
    }
    buffer.append(piece);
    if (this.#rewrite === null) buffer.publish();
  }

  onEnd(): void {
    this.#release();
    const body = this.#buffer.bytes;
    const failure = this.#isSettled ? null : this.#check!.ofBody(body);
    if (failure === null) this.#settle({ head: this.#head!, body, isDelivered: this.#isDelivered });
    else this.#fail(failure);
    this.#buffer.finish("end");
  }

  onFailure(error: ProxyError): void {
    this.#fail(error.message);
    this.#started.reject(error);
    this.#buffer.finish("cut");
  }

  onSweep(nowMs: number): void {
    if (this.#rewrite !== null && nowMs >= this.#checksAtMs) this.#releaseIfStream(nowMs);
    if (this.hasClients || nowMs - this.#leftAtMs < this.#parts.graceMs) return;
    this.#fail("the client left, and the answer did not end within --proxy-grace-time");
  }

  #obstacleIn(piece: Uint8Array): string | null {
    const { answerBytesMax } = this.#plan;
    if (this.#buffer.hasRoomFor(piece.length, answerBytesMax)) return this.#check!.ofPiece(piece);
    return `the answer exceeds ${answerBytesMax / 2 ** 20} MiB or the proxy's free buffers`;
  }

  /** Passes on what has arrived, unless that is the start of an object, which no client can use. */
  #releaseIfStream(nowMs: number): void {
    const { bytes } = this.#buffer;
    this.#checksAtMs = nowMs + STREAM_CHECK_MS;
    const isObject = bytes[skipBlanks(bytes, 0)] !== OPEN_ARRAY;
    if (isObject && jsonErrorOffset(bytes) === bytes.length) return;
    this.#release();
    this.#buffer.publish();
  }

  #onClientLeft(): void {
    this.#leftAtMs = this.#parts.sweep.nowMs();
    if (this.#isSettled) this.#freeIfUnused();
    else if (this.#plan.isSequenced && this.#head === null) {
      this.#fail("the client left before the answer");
    }
  }

  /** Passes the answer on without keeping it. */
  #relay(reason: string): void {
    this.#buffer.overflow(this.#exchange);
    this.#release();
    this.#fail(reason);
  }

  /** Ends the holding back of the body. */
  #release(): void {
    const { bytes } = this.#buffer;
    const rewritten = this.#rewrite?.(bytes) ?? bytes;
    if (rewritten !== bytes) this.#buffer.replace(rewritten);
    this.#rewrite = null;
  }

  #fail(reason: string): void {
    this.#settle({ reason, status: this.#head?.status ?? 0 });
  }

  #settle(outcome: CallOutcome): void {
    if (this.#isSettled) return;
    this.#isSettled = true;
    this.#parts.sweep.delete(this);
    this.#plan.settle(outcome);
    this.#freeIfUnused();
  }

  #freeIfUnused(): void {
    if (this.hasClients) return;
    this.#exchange.cancel();
    this.#charge.release();
  }
}
