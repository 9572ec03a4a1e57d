// What a batch has sent to the model and got back, and the answer and the counts that follow from it.
import type { ProxyParts } from "../calls/proxy_parts.ts";
import type { ProxyAnswer } from "../messages/answer_source.ts";
import { type Header, withTokensSaved } from "../messages/proxy_headers.ts";
import type { Forwarded, Storing } from "../outcomes/outcome.ts";
import type { CacheableRequest } from "../policy/cacheable_request.ts";
import { ageS } from "../store/cache_entry.ts";
import { joinAnswer } from "./batch_answer.ts";
import { batchReason } from "./batch_reason.ts";
import type { BatchSlots, Slot } from "./batch_slots.ts";
import { cachedEnvelope, type Envelope } from "./envelope.ts";
import { roundedSize } from "./output_entries.ts";

/** What the client pays for. A late audit keeps it, so it refers to nothing else of the batch. */
export interface Bill {
  sentCount: number;
  /** The envelope of the last answer, with the usage of all. */
  envelope: Envelope | null;
}

export class BatchOutcome {
  /** Whether the batch has needed a call, other than an audit. */
  hasCalled = false;
  /** Whether its cached outputs stand in for an error of the model. */
  isStale = false;
  cause: Forwarded["cause"] = "partial";
  /** Why cached outputs were computed again, as in proxy_reasons.ts. */
  reason: "audit" | "check" | "changed" | null = null;
  /** The slots whose cached outputs have saved nothing, whenever their comparison ends. */
  readonly audited = new Set<Slot>();
  readonly bill: Bill = { sentCount: 0, envelope: null };
  headers: Header[] = [["content-type", "application/json"]];
  storing: Storing = "unknown";

  constructor(
    readonly parts: ProxyParts,
    readonly request: CacheableRequest,
    readonly slots: BatchSlots,
  ) {}

  /** Reports what is known when the headers of a slow answer are sent. */
  anticipate(isCollapsed: boolean): void {
    const { cause, slots: { ordered: { length: inputCount } } } = this;
    const storing = "unknown";
    this.request.report.anticipate({ kind: "forwarded", cause, isCollapsed, storing, inputCount });
  }

  /** Reports a request that is not a hit. Unless it `isAssembled`, it gets the model's own answer. */
  settle(isAssembled: boolean): void {
    const { distinct, ordered } = this.slots;
    const isCollapsed = isAssembled && this.bill.envelope === null;
    const isAllSent = distinct.every((slot) => slot.isComputed || this.audited.has(slot));
    this.request.report.settle({
      kind: "forwarded",
      cause: this.reason !== null && isAllSent ? "miss" : this.cause,
      isCollapsed,
      storing: isCollapsed ? "unknown" : this.storing,
      key: isAssembled ? this.#key : undefined,
      reason: isCollapsed ? undefined : this.reason ?? this.#missReason(),
      inputCount: ordered.length,
      savedCount: isAssembled ? this.#savedCount : 0,
    });
  }

  /** Joins the outputs, and reports the request. */
  assemble(): ProxyAnswer {
    const { statistics, zeroesHitUsage } = this.parts;
    const { api, body, inputs, model, report } = this.request;
    const { distinct, ordered } = this.slots;
    const cached = { count: 0, tokens: 0, modelMs: this.#savedMs(), storedAtMs: Infinity };
    for (const slot of distinct) {
      if (slot.isComputed) continue;
      const { tokens, storedAtMs } = slot.output!.description;
      cached.storedAtMs = Math.min(cached.storedAtMs, storedAtMs);
      if (this.audited.has(slot)) continue;
      cached.count++;
      cached.tokens += tokens;
    }
    statistics.add(model, "cachedInputs", cached.count);
    statistics.saved(model, cached);
    const isHit = !this.hasCalled && this.reason === null;
    if (isHit) {
      const counts = { inputCount: ordered.length, savedCount: this.#savedCount };
      report.settle({
        kind: "hit",
        key: this.#key,
        ageS: ageS(cached),
        isStale: this.isStale,
        ...counts,
      });
    } else this.settle(true);
    const found = ordered.map(({ output }) => output!);
    const { description } = found.find((each) => "envelope" in each.description) ?? found[0];
    const billed = isHit ? null : this.bill.envelope;
    const envelope = billed ?? cachedEnvelope(description.model, description.envelope);
    const texts = () => inputs!.map(({ start, end }) => body.subarray(start, end));
    const namesSavings = zeroesHitUsage && (isHit || cached.count > 0);
    return {
      status: 200,
      headers: namesSavings ? withTokensSaved(this.headers, cached.tokens) : this.headers,
      body: joinAnswer(api.list!, envelope, found, texts),
    };
  }

  /**
   * Estimates the time of one call for all inputs, less that of the batch's own calls. It takes the
   * lowest time per byte, because an input from a small call carries most of a call's fixed time.
   */
  #savedMs(): number {
    let msPerByte = Infinity;
    let bytes = 0;
    let spentMs = 0;
    for (const slot of this.slots.distinct) {
      const { modelMs } = slot.output!.description;
      const size = roundedSize(this.request.inputs![slot.position]);
      msPerByte = Math.min(msPerByte, modelMs / size);
      if (slot.isComputed) spentMs += modelMs;
      if (slot.isComputed || !this.audited.has(slot)) bytes += size;
    }
    return Math.max(0, msPerByte * bytes - spentMs);
  }

  #missReason(): string {
    const [{ output, isComputed }] = this.slots.distinct;
    const isShared = output !== null && !isComputed;
    return batchReason(this.parts, this.request, this.slots, isShared || this.cause === "partial");
  }

  get #savedCount(): number {
    return Math.max(0, this.slots.ordered.length - this.bill.sentCount);
  }

  /** The entry's key, if the batch has only one. */
  get #key(): string | undefined {
    const { distinct } = this.slots;
    return distinct.length === 1 ? distinct[0].storedKey : undefined;
  }
}
