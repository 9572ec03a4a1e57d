// A call whose answer is recorded. Its clients read the answer as it arrives, and may leave.
import type { Bytes } from "../body_source.ts";
import type { Charge } from "../buffer_budget.ts";
import { AnswerBuffer } from "../calls/answer_buffer.ts";
import type { Presence } from "../departures.ts";
import { ProxyError } from "../proxy_error.ts";
import { ABANDONED_AFTER_MS, DEPARTURE_POLL_MS } from "../proxy_limits.ts";
import type { ProxyAnswer, ProxyParts } from "../proxy_parts.ts";
import { SWEEP_MS, type Swept } from "../sweep.ts";
import type { AnswerHead, AnswerSink, Exchange, UpstreamRequest } from "../upstream/upstream.ts";
import { isTransientStatus } from "./transient_answers.ts";

type Parts = Pick<ProxyParts, "upstream" | "budget" | "sweep" | "graceMs">;

/** A whole answer, or why there is none to record. */
export type CallOutcome = { readonly head: AnswerHead; readonly body: Bytes } | string;

export interface RecordingPlan {
  readonly request: UpstreamRequest;
  readonly body: Bytes;
  readonly answerBytesMax: number;
  /** An answer that no client has seen must not take a place in a sequence. */
  readonly isSequenced: boolean;
  /** Called once, before a client sees the answer's end. No client may join afterwards. */
  settle(outcome: CallOutcome): void;
}

export class RecordedCall implements AnswerSink, Swept {
  sweepIndex = -1;
  readonly #parts: Parts;
  readonly #plan: RecordingPlan;
  readonly #charge: Charge;
  readonly #buffer: AnswerBuffer;
  readonly #exchange: Exchange;
  readonly #started = Promise.withResolvers<AnswerHead>();
  #head: AnswerHead | null = null;
  #isSettled = false;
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

  async follow(client: Presence): Promise<ProxyAnswer> {
    const body = this.#buffer.addReader();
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
    await sweep.sleep(DEPARTURE_POLL_MS + SWEEP_MS);
    if (!this.hasClients && silentMs() >= ABANDONED_AFTER_MS) this.#settle("the upstream hung");
  }

  onHead(head: AnswerHead): void {
    const { status, lengthBytes } = this.#head = head;
    this.#heardAtMs = this.#parts.sweep.nowMs();
    this.#started.resolve(head);
    if (lengthBytes !== Infinity) this.#buffer.expectedBytes = lengthBytes;
    if (isTransientStatus(status)) this.#relay(`status ${status}`);
  }

  onData(piece: Uint8Array): void {
    const buffer = this.#buffer, { answerBytesMax } = this.#plan;
    this.#heardAtMs = this.#parts.sweep.recentMs;
    if (!this.#isSettled && !buffer.hasRoomFor(piece.length, answerBytesMax)) {
      this.#relay(`the answer exceeds ${answerBytesMax / 2 ** 20} MiB or the proxy's free buffers`);
      if (!this.hasClients) return;
    }
    buffer.append(piece);
    buffer.publish();
  }

  onEnd(): void {
    this.#settle({ head: this.#head!, body: this.#buffer.bytes });
    this.#buffer.finish("end");
  }

  onFailure(error: ProxyError): void {
    this.#settle(error.message);
    this.#started.reject(error);
    this.#buffer.finish("cut");
  }

  onSweep(nowMs: number): void {
    if (this.hasClients || nowMs - this.#leftAtMs < this.#parts.graceMs) return;
    this.#settle("the client left, and the answer did not end within --proxy-grace-time");
  }

  #onClientLeft(): void {
    this.#leftAtMs = this.#parts.sweep.nowMs();
    if (this.#isSettled) this.#freeIfUnused();
    else if (this.#plan.isSequenced && this.#head === null) {
      this.#settle("the client left before the answer");
    }
  }

  /** Passes the answer on without keeping it. */
  #relay(reason: string): void {
    this.#buffer.overflow(this.#exchange);
    this.#settle(reason);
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
