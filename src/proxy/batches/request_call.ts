// What the model calls of a batch have in common. Each serves one request and uses its memory, and
// `check()` alone decides what of its answer may be stored.
import type { UnstoredReason } from "../../telemetry/proxy_reasons.ts";
import { embeds } from "../apis/api.ts";
import { fieldsOf, isFilled } from "../apis/request_kind.ts";
import { vectorFormat } from "../apis/vector_check.ts";
import { AnswerBuffer } from "../calls/answer_buffer.ts";
import type { Call } from "../calls/call.ts";
import type { CallEnding, CallEntries } from "../calls/call_owner.ts";
import type { ProxyParts } from "../calls/proxy_parts.ts";
import type { AnswerSource, ProxyAnswer } from "../messages/answer_source.ts";
import type { Bytes } from "../messages/body_source.ts";
import { ProxyError } from "../messages/proxy_error.ts";
import type { Header } from "../messages/proxy_headers.ts";
import type { Storing } from "../outcomes/outcome.ts";
import type { CacheableRequest } from "../policy/cacheable_request.ts";
import { isPermutation, rowIndexOf } from "../policy/row_index.ts";
import { hitLimits, limitedTtlMs, storingObstacle } from "../policy/storing_policy.ts";
import type { Charge } from "../resources/buffer_budget.ts";
import { outputEncoder } from "../store/cache_entry.ts";
import type { AnswerHead } from "../upstream/upstream.ts";
import { splitAnswer } from "./batch_answer.ts";
import type { BatchOutcome } from "./batch_outcome.ts";
import { partialBody } from "./batch_request.ts";
import type { BatchSamples } from "./batch_samples.ts";
import type { BatchSlots, Slot } from "./batch_slots.ts";
import type { Envelope } from "./envelope.ts";
import { entriesOf, type Output } from "./output_entries.ts";

/** What a call needs of its batch. */
export interface Batch {
  readonly parts: ProxyParts;
  readonly request: CacheableRequest;
  readonly slots: BatchSlots;
  readonly outcome: BatchOutcome;
  /** Null if the outputs are never compared. */
  readonly samples: BatchSamples | null;
  /** Takes the headers of a slow answer, or null for that of an awaited call. */
  showProgress(headers: Header[] | null): void;
}

export abstract class RequestCall<Result> {
  readonly parts: ProxyParts;
  readonly request: CacheableRequest;
  readonly buffer: AnswerBuffer;
  readonly charge: Charge;
  readonly result: PromiseWithResolvers<Result> = Promise.withResolvers();
  readonly isCommitted: boolean = false;
  readonly isStopped: boolean = false;
  showsProgress: boolean = false;
  protected abstract readonly call: Call;
  protected sent: readonly Slot[] = [];
  protected head: AnswerHead | null = null;
  /** Set once the client gets the answer as it arrives. */
  protected reader: AnswerSource | null = null;

  /** If it `replaces`, its outputs take the place of all stored ones. */
  constructor(readonly batch: Batch, readonly replaces: boolean) {
    const { parts, request } = batch;
    const onLeft = () => this.call.noteDeparture();
    this.parts = parts;
    this.request = request;
    request.client.onLeft = onLeft;
    this.charge = request.charge;
    this.buffer = new AnswerBuffer(this.charge, onLeft);
  }

  get hasClients(): boolean {
    return this.reader === null ? !this.request.client.hasLeft : this.buffer.readerCount > 0;
  }

  lookUp(keys: readonly string[]): Promise<readonly string[]> {
    return Promise.resolve(keys);
  }

  onAwaitedProgress(): boolean {
    return false;
  }

  async check(modelMs: number): Promise<CallEntries | UnstoredReason> {
    const { request, buffer, sent, obstacle, replaces, batch: { slots } } = this;
    const { pacer, retention, versions } = this.parts;
    const { api, isProbe } = request;
    if (slots.droppedBytes === 0) this.charge.endReserve();
    if (buffer.hasOverflowed || obstacle === "status") return obstacle ?? "size";
    // Splitting overwrites the answer, which a probe relays.
    const answer = isProbe ? this.charge.allocate(buffer.lengthBytes) : buffer.bytes;
    if (isProbe) answer.set(buffer.bytes);
    await pacer.wait();
    const split = await pacer.run(splitAnswer(api, answer, sent.length, vectorFormat(request)));
    if (api.shape) this.#noteShape(split?.envelope ?? null);
    if (split === null) return isProbe ? "shape" : obstacle ?? "incomplete";
    const rows = api.list!.kind === "rows" ? split.items : [];
    const indexes = rows.map((item) => rowIndexOf(item.body, item));
    if (indexes.length > 0 && isPermutation(indexes)) return "index";
    const inputs = sent.map(({ position }) => request.inputs![position]);
    const entries = entriesOf(split, inputs, request, modelMs);
    const limits = hitLimits(this.parts, this.head!);
    for (const { description } of entries) Object.assign(description, limits);
    indexes.forEach((index, i) => {
      if (index !== null) entries[i].description.isIndexChecked = true;
    });
    // A mismatch sets its mark first, so that these outputs count as later ones.
    const keptKeys = await this.take(entries, split.envelope);
    if (obstacle !== null) return obstacle;
    if (!await versions.admit(request, entries)) return "version";
    // The batch may replace its outputs while a slow store still reads these.
    const byKey = new Map(sent.map(({ key }, i) => [key, entries[i]]));
    const encode = outputEncoder(embeds(api));
    return {
      ttlMs: limitedTtlMs(retention.ttlMs(api, request.model), limits),
      faultyKeys: new Set([...split.faulty].map((i) => sent[i].key)),
      keptKeys: replaces ? undefined : keptKeys,
      formerKeys: replaces ? (await slots.formerKeys(slots.distinct)).flat() : [],
      encode: (key, memory) => encode(byKey.get(key)!, memory),
    };
  }

  onEnding(ending: CallEnding): void {
    const isAnswered = ending === "stored" || ending === "unstored" || ending === "storeSlow";
    if (this.reader !== null) this.buffer.finish(isAnswered ? "end" : "cut");
    else if (isAnswered) this.respond([this.buffer.bytes], this.call.storing);
    else this.result.reject(this.call.error ?? ProxyError.departed());
  }

  /** Gets the outputs for `sent`. Returns the keys whose stored entries stay as they are. */
  protected take(
    _outputs: Output[],
    _envelope: Envelope,
  ): Promise<ReadonlySet<string>> | undefined {
    return undefined;
  }

  /** Resolves `result`. */
  protected abstract respond(body: ProxyAnswer["body"], storing: Storing): void;

  protected get obstacle(): UnstoredReason | null {
    return storingObstacle(this.parts, this.request.upstream, this.head!);
  }

  /** Takes the envelope of an answer in its API's shape, or null. A mere error is no sign of another API. */
  #noteShape(envelope: Envelope | null): void {
    const { request, buffer: { bytes }, parts: { provenPaths } } = this;
    const isOwn = envelope === null
      ? isFilled(bytes, fieldsOf(bytes)?.get(request.api.list!.outputs))
      : request.api.shape!.hasOwnField!(envelope);
    if (isOwn) provenPaths.markAsOwn(request);
    else provenPaths.note(request, envelope !== null);
    provenPaths.noteMaker(request, envelope?.id, this.head!.headers);
  }

  /** Counts the inputs as sent, and returns a body with them: the client's own if `isOriginal`. */
  protected bodyWith(slots: readonly Slot[], isOriginal: boolean): Bytes {
    this.sent = slots;
    this.request.report.noteCall();
    this.batch.slots.noteSent(slots);
    this.batch.outcome.bill.sentCount += slots.length;
    this.parts.statistics.add(this.request.model, "sentInputs", slots.length);
    if (isOriginal) return this.request.body;
    const body = partialBody(this.request, slots.map(({ position }) => position));
    this.charge.add(body.length);
    return body;
  }
}
