// One model call of a batch: sends missing inputs, and splits the answer into their outputs.
import { Call } from "../calls/call.ts";
import type { CallEnding, CallOwner } from "../calls/call_owner.ts";
import type { ProxyAnswer } from "../messages/answer_source.ts";
import type { Bytes } from "../messages/body_source.ts";
import { headerValue, sharedHeaders } from "../messages/proxy_headers.ts";
import type { Storing } from "../outcomes/outcome.ts";
import { BATCH_ANSWER_BYTES_MAX } from "../resources/proxy_limits.ts";
import { SWEEP_MS } from "../resources/sweep.ts";
import { SILENCE_MS_MAX, UNATTENDED_MS_MAX } from "../revalidation/check_gate.ts";
import { isRefusal, unlessSilent } from "../revalidation/optional_call.ts";
import type { AnswerHead } from "../upstream/upstream.ts";
import type { Slot } from "./batch_slots.ts";
import { type Envelope, withUsageOf } from "./envelope.ts";
import type { Output } from "./output_entries.ts";
import { type Batch, RequestCall } from "./request_call.ts";

/**
 * What a call sends: the missing inputs that other calls do not supply, the client's own request, or
 * the missing inputs regardless of other calls, to replace their entries.
 */
export type BatchMode = "missing" | "original" | "replacing";

/** The model's answer to a call. */
export interface BatchAnswer extends ProxyAnswer {
  /** Null if the answer could not be split. Only then is the body valid. */
  readonly envelope: Envelope | null;
  readonly storing: Storing;
  readonly sent: readonly Slot[];
}

/** Its result is null if other calls have computed the inputs. */
export class BatchCall extends RequestCall<BatchAnswer | null> implements CallOwner {
  protected readonly call: Call;
  readonly #bytesMax: number;
  #envelope: Envelope | null = null;
  /** The time on the sweep's clock until which a check goes on without a client. */
  #wantedUntilMs: number;
  /** Whether the batch has been answered without it. */
  #isDetached: boolean = false;

  /** An optional call only checks outputs, which the batch may serve instead; see `succeeds()`. */
  constructor(batch: Batch, readonly mode: BatchMode, readonly isOptional: boolean = false) {
    super(batch, mode === "replacing");
    const { parts, request, slots } = batch;
    // A client whose timeout is short would otherwise never find that the model hangs.
    this.#wantedUntilMs = isOptional ? parts.sweep.nowMs() + SILENCE_MS_MAX + SWEEP_MS : 0;
    this.#bytesMax = Math.min(BATCH_ANSWER_BYTES_MAX, parts.budget.bytesMax);
    this.call = new Call(parts, {
      request: request.upstream,
      model: request.model,
      keys: slots.missing().filter((slot) => slots.maySend(slot)).map(({ key }) => key),
      replaces: this.replaces,
      skipsBusyKeys: mode === "missing" && !batch.outcome.hasCalled,
      needsLease: false,
      waitMsMax: mode === "original" ? 0 : Infinity,
      bytesMax: this.#bytesMax,
    }, this);
    if (request.client.hasLeft) this.call.noteDeparture();
  }

  override get hasClients(): boolean {
    const { sweep, budget } = this.parts;
    if (this.#isDetached) return sweep.nowMs() < this.#wantedUntilMs && !budget.isSpent;
    return super.hasClients || this.reader === null && sweep.nowMs() < this.#wantedUntilMs;
  }

  /** Returns false if the model fails or is silent. The call then no longer changes the batch. */
  async succeeds(): Promise<boolean> {
    const { sweep } = this.parts;
    const { gate } = this.batch.samples!;
    const ended = this.result.promise.then((answer) => !this.#isFailure(answer), () => false);
    const timely = await unlessSilent(sweep, gate, ended);
    // The comparison of an answer may take further calls.
    const result = timely === null && this.#envelope !== null ? await ended : timely;
    if (result === true) return true;
    const isFirstSilent = result === null && !gate.isExcused;
    this.#isDetached = true;
    this.#wantedUntilMs = isFirstSilent ? sweep.nowMs() + UNATTENDED_MS_MAX : 0;
    if (isFirstSilent) gate.noteSilence();
    else if (result === false) gate.noteFailure();
    void ended.then(() => this.reader?.close());
    return false;
  }

  override async lookUp(keys: readonly string[]): Promise<readonly string[]> {
    const { slots } = this.batch;
    const wanted = keys.map((key) => slots.slotOf(key));
    if (this.#isDetached) return keys;
    if (this.mode !== "original") await slots.read(wanted, false);
    this.parts.budget.endTurn(this.charge);
    return slots.missing(wanted).map(({ key }) => key);
  }

  override onAwaitedProgress(): boolean {
    if (!this.isOptional) this.batch.showProgress(null);
    return true;
  }

  bodyFor(keys: readonly string[]): Bytes {
    const { slots } = this.batch;
    // An answer that cannot be buffered is of use only if it answers the client's own request.
    const prefersOriginal = this.mode === "original" || keys.length === slots.ordered.length ||
      slots.answerBytes(keys.length) > this.#bytesMax;
    const isOriginal = prefersOriginal && slots.distinct.every((slot) => slots.maySend(slot));
    const sent = isOriginal
      ? slots.ordered
      : keys.map((key) => slots.slotOf(key)).sort((a, b) => a.position - b.position);
    return this.bodyWith(sent, isOriginal);
  }

  onHead(head: AnswerHead): void {
    const { batch: { slots }, buffer: { expectedBytes } } = this;
    this.head = { ...head, headers: sharedHeaders(head.headers) };
    if (expectedBytes > this.#bytesMax) return;
    // One turn covers the dropped outputs too, or batches would hold memory while they wait for more.
    const bytes = (expectedBytes || slots.answerBytes(this.sent.length)) + slots.droppedBytes;
    const turn = this.charge.reserve(Math.min(bytes, this.#bytesMax), true);
    if (turn instanceof Promise) this.call.pauseFor(turn);
  }

  onData(): void {
    if (this.buffer.hasOverflowed) {
      if (this.reader === null) {
        this.reader = this.buffer.addReader();
        this.respond(this.reader, this.obstacle ?? "size");
      }
      this.buffer.publish();
    } else if (this.showsProgress) this.batch.showProgress(this.head!.headers);
  }

  onSlow(): void {
    const head = this.head!;
    const type = headerValue(head.headers, "content-type") ?? "json";
    this.showsProgress = !this.isOptional && this.call.isOpen && /json|^text/i.test(type) &&
      this.obstacle !== "encoding";
    if (this.showsProgress) this.batch.showProgress(head.headers);
  }

  override onEnding(ending: CallEnding): void {
    if (ending === "found" && this.reader === null) this.result.resolve(null);
    else super.onEnding(ending);
  }

  protected override take(
    outputs: Output[],
    envelope: Envelope,
  ): Promise<ReadonlySet<string>> | undefined {
    const { slots, samples, outcome } = this.batch;
    this.#envelope = envelope;
    if (!this.#isDetached) {
      slots.fill(this.sent, outputs);
      outcome.bill.envelope = withUsageOf(this.request.api, outcome.bill.envelope, envelope);
      outcome.headers = this.head!.headers;
    }
    const bySlot = new Map(this.sent.map((slot, i) => [slot, outputs[i]]));
    return samples?.compare(bySlot, this.call.sentAtUnixMs, !this.#isDetached);
  }

  /** On a route that may have side effects, any answer with status 200 is the client's. */
  #isFailure(answer: BatchAnswer | null): boolean {
    if (answer === null || answer.envelope !== null || isRefusal(answer.status)) return false;
    return answer.status !== 200 || !this.request.upstream.isUnrepeatable;
  }

  protected respond(body: ProxyAnswer["body"], storing: Storing): void {
    const { status, headers } = this.head!;
    this.batch.outcome.storing = storing;
    this.result.resolve({
      status,
      headers,
      body,
      storing,
      sent: this.sent,
      envelope: this.#envelope,
    });
  }
}
