// One model call of a batch: sends missing inputs, and splits the answer into their outputs.
import { runPaced } from "../../runtime/pacing.ts";
import type { UnstoredReason } from "../../telemetry/proxy_reasons.ts";
import { vectorFormat } from "../apis/vector_check.ts";
import { Call } from "../calls/call.ts";
import type { CallEnding, CallEntries, CallOwner } from "../calls/call_owner.ts";
import type { ProxyParts } from "../calls/proxy_parts.ts";
import type { ProxyAnswer } from "../messages/answer_source.ts";
import type { Bytes } from "../messages/body_source.ts";
import { type Header, headerValue, sharedHeaders } from "../messages/proxy_headers.ts";
import type { Storing } from "../outcomes/outcome.ts";
import type { CacheableRequest } from "../policy/cacheable_request.ts";
import { isPermutation, rowIndexOf } from "../policy/row_index.ts";
import { BATCH_ANSWER_BYTES_MAX } from "../resources/proxy_limits.ts";
import { STEP_MS } from "../resources/request_pacer.ts";
import { outputEncoder } from "../store/cache_entry.ts";
import type { AnswerHead } from "../upstream/upstream.ts";
import { splitAnswer } from "./batch_answer.ts";
import type { BatchOutputs, Slot } from "./batch_outputs.ts";
import type { Envelope } from "./envelope.ts";
import { entriesOf, type Output } from "./output_entries.ts";
import { RequestCall } from "./request_call.ts";
import type { Revalidation } from "./revalidation.ts";

/**
 * Which inputs a call sends: the missing ones that no other call has, all that are still missing
 * after waiting for those, the client's own request, or all distinct ones to replace their entries.
 * `unifying` is like `replacing`, but a canary's answer does not replace the main version's outputs.
 */
export type BatchMode = "vacant" | "missing" | "original" | "replacing" | "unifying";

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
  #sent: readonly Slot[] = [];
  #envelope: Envelope | null = null;

  /** `onProgress` gets the headers of a slow answer, or null for that of an awaited call. */
  constructor(
    parts: ProxyParts,
    request: CacheableRequest,
    readonly outputs: BatchOutputs,
    readonly mode: BatchMode,
    readonly revalidation: Revalidation | null,
    readonly onProgress: (headers: Header[] | null) => void,
  ) {
    super(parts, request);
    this.#bytesMax = Math.min(BATCH_ANSWER_BYTES_MAX, parts.budget.bytesMax);
    this.call = new Call(parts, {
      request: request.upstream,
      model: request.model,
      keys: outputs.missing().filter((slot) => outputs.maySend(slot)).map(({ key }) => key),
      replaces: this.#replaces,
      skipsBusyKeys: mode === "vacant",
      needsLease: false,
      waitMsMax: mode === "original" ? 0 : Infinity,
      bytesMax: this.#bytesMax,
    }, this);
    if (request.client.hasLeft) this.call.noteDeparture();
  }

  override async lookUp(keys: readonly string[]): Promise<readonly string[]> {
    const { outputs } = this, slots = keys.map((key) => outputs.slotOf(key));
    if (this.mode !== "original") await outputs.read(slots, false);
    this.parts.budget.endTurn(this.charge);
    return outputs.missing(slots).map(({ key }) => key);
  }

  override onAwaitedProgress(): boolean {
    this.onProgress(null);
    return true;
  }

  bodyFor(keys: readonly string[]): Bytes {
    const { outputs } = this;
    // An answer that cannot be buffered is of use only if it answers the client's own request.
    const prefersOriginal = this.mode === "original" || keys.length === outputs.ordered.length ||
      outputs.answerBytes(keys.length) > this.#bytesMax;
    const isOriginal = prefersOriginal && outputs.slots.every((slot) => outputs.maySend(slot));
    this.#sent = isOriginal
      ? outputs.ordered
      : keys.map((key) => outputs.slotOf(key)).sort((a, b) => a.position - b.position);
    return this.bodyWith(this.#sent, isOriginal);
  }

  onHead(head: AnswerHead): void {
    const { outputs, buffer: { expectedBytes } } = this;
    this.head = { ...head, headers: sharedHeaders(head.headers) };
    if (expectedBytes > this.#bytesMax) return;
    // One turn covers the dropped outputs too, or batches would hold memory while they wait for more.
    const bytes = (expectedBytes || outputs.answerBytes(this.#sent.length)) + outputs.droppedBytes;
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
    } else if (this.showsProgress) this.onProgress(this.head!.headers);
  }

  onSlow(): void {
    const head = this.head!, type = headerValue(head.headers, "content-type") ?? "json";
    this.showsProgress = this.call.isOpen && /json|^text/i.test(type) &&
      this.obstacle !== "encoding";
    if (this.showsProgress) this.onProgress(head.headers);
  }

  async check(modelMs: number): Promise<CallEntries | UnstoredReason> {
    const { request, outputs, buffer, parts: { pacer, retention, versions } } = this,
      sent = this.#sent;
    const obstacle = this.obstacle;
    if (outputs.droppedBytes === 0) this.charge.endReserve();
    if (buffer.hasOverflowed || obstacle === "status") return obstacle ?? "size";
    await pacer.wait();
    const pace = { sliceMs: STEP_MS, pause: () => pacer.wait() };
    const split = await runPaced(
      splitAnswer(request.api, buffer.bytes, sent.length, vectorFormat(request)),
      pace,
    );
    if (request.api.shape) this.noteShape(split?.envelope ?? null);
    if (!split) return obstacle ?? "incomplete";
    const isRowRule = request.api.list!.kind === "rows";
    const indexes = isRowRule ? split.items.map((item) => rowIndexOf(item.body, item)) : null;
    if (indexes !== null && isPermutation(indexes)) return "index";
    const inputs = sent.map(({ position }) => request.inputs![position]);
    // The batch may replace its outputs while a slow store still reads these.
    const byPosition = new Array<Output>(outputs.ordered.length);
    const entries = entriesOf(split, inputs, request, modelMs);
    entries.forEach((entry, i) => {
      byPosition[sent[i].position] = sent[i].output = entry;
      sent[i].isComputed = true;
      if (indexes !== null && indexes[i] !== null) entry.description.isIndexChecked = true;
    });
    this.#envelope = split.envelope;
    // A mismatch sets its mark first, so that these outputs count as later ones.
    if (this.revalidation !== null) await this.revalidation.compare(sent);
    if (obstacle !== null) return obstacle;
    const isCanary = this.mode === "unifying" && versions.isMinority(request, entries[0]);
    const isAdmitted = await versions.admit(request, entries, this.call.sentAtUnixMs);
    if (!isAdmitted || isCanary) return "version";
    const encode = outputEncoder();
    return {
      ttlMs: retention.ttlMs(request.api, request.model),
      faultyKeys: new Set([...split.faulty].map((i) => sent[i].key)),
      keptKeys: this.#replaces ? undefined : this.revalidation?.keptKeys,
      formerKeys: this.#replaces ? (await outputs.formerKeys(outputs.slots)).flat() : [],
      encode: (key, memory) => encode(byPosition[outputs.slotOf(key).position], memory),
    };
  }

  override onEnding(ending: CallEnding): void {
    if (ending === "found" && this.reader === null) this.result.resolve(null);
    else super.onEnding(ending);
  }

  get #replaces(): boolean {
    return this.mode === "replacing" || this.mode === "unifying";
  }

  protected respond(body: ProxyAnswer["body"], storing: Storing): void {
    const { status, headers } = this.head!;
    this.result.resolve({
      status,
      headers,
      body,
      storing,
      sent: this.#sent,
      envelope: this.#envelope,
    });
  }
}
