// One model call of a batch: sends missing inputs, and splits the answer into their outputs.
import { Call } from "../calls/call.ts";
import type { CallEnding, CallOwner } from "../calls/call_owner.ts";
import type { ProxyAnswer } from "../messages/answer_source.ts";
import type { Bytes } from "../messages/body_source.ts";
import { cookiesOf, headerValue, without } from "../messages/proxy_headers.ts";
import type { Storing } from "../outcomes/outcome.ts";
import { BATCH_ANSWER_BYTES_MAX } from "../resources/proxy_limits.ts";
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

  constructor(batch: Batch, readonly mode: BatchMode) {
    super(batch, mode === "replacing");
    const { parts, request, slots } = batch;
    this.#bytesMax = Math.min(BATCH_ANSWER_BYTES_MAX, parts.budget.bytesMax);
    this.call = new Call(parts, {
      request: request.upstream,
      model: request.model,
      keys: slots.missing().filter((slot) => slots.maySend(slot)).map(({ key }) => key),
      alongKeys: batch.samples?.along
        .filter(({ output, isSent }) => output !== null && !isSent).map(({ key }) => key),
      replaces: this.replaces,
      skipsBusyKeys: mode === "missing" && !batch.outcome.hasCalled,
      needsLease: false,
      waitMsMax: mode === "original" ? 0 : Infinity,
      bytesMax: this.#bytesMax,
    }, this);
    if (request.client.hasLeft) this.call.noteDeparture();
  }

  override async lookUp(keys: readonly string[]): Promise<readonly string[]> {
    const { slots } = this.batch;
    const wanted = keys.map((key) => slots.slotOf(key));
    if (this.mode !== "original") await slots.read(wanted, false);
    this.parts.budget.endTurn(this.charge);
    return slots.missing(wanted).map(({ key }) => key);
  }

  override onAwaitedProgress(): boolean {
    this.batch.showProgress(null);
    return true;
  }

  bodyFor(keys: readonly string[]): Bytes {
    const { slots } = this.batch;
    // An answer that cannot be buffered is of use only if it answers the client's own request.
    const prefersOriginal = this.mode === "original" || keys.length === slots.ordered.length ||
      slots.answerBytes(keys.length) > this.#bytesMax ||
      !this.parts.provenPaths.allowsParts(this.request);
    const isOriginal = prefersOriginal && slots.distinct.every((slot) => slots.maySend(slot));
    const sent = isOriginal
      ? slots.ordered
      : keys.map((key) => slots.slotOf(key)).sort((a, b) => a.position - b.position);
    return this.bodyWith(sent, isOriginal);
  }

  onHead(head: AnswerHead): void {
    const { batch: { outcome, slots }, buffer: { expectedBytes } } = this;
    // Only this batch's client gets these headers, and it needs the cookies of all its calls.
    const headers = [...cookiesOf(outcome.headers), ...without(head.headers, "content-length")];
    this.head = { ...head, headers };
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
    this.showsProgress = this.call.isOpen && /json|^text/i.test(type) &&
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
    slots.fill(this.sent, outputs);
    outcome.bill.envelope = withUsageOf(this.request.api, outcome.bill.envelope, envelope);
    outcome.headers = this.head!.headers;
    const bySlot = new Map(this.sent.map((slot, i) => [slot, outputs[i]]));
    return samples?.compare(bySlot, this.call.sentAtUnixMs, this.head!.headers);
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
