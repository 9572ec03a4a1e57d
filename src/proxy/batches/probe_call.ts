// A model call for some of a batch's inputs, whose outputs are only compared, and never stored.
import { shortLived } from "../../runtime/short_lived.ts";
import { vectorFormat } from "../apis/vector_check.ts";
import { type Bytes, NO_BYTES } from "../body_source.ts";
import type { Charge } from "../buffer_budget.ts";
import { AnswerBuffer } from "../calls/answer_buffer.ts";
import { Call } from "../calls/call.ts";
import type { CallEntries, CallOwner } from "../calls/call_owner.ts";
import { CACHED_BYTES_MAX } from "../proxy_limits.ts";
import type { CacheableRequest, ProxyParts } from "../proxy_parts.ts";
import type { AnswerHead } from "../upstream/upstream.ts";
import { type SplitAnswer, splitAnswer } from "./batch_answer.ts";
import type { Slot } from "./batch_outputs.ts";
import { partialBody } from "./batch_request.ts";

export class ProbeCall implements CallOwner {
  readonly buffer: AnswerBuffer;
  readonly charge: Charge;
  /** Resolves to null if the call fails in any way. */
  readonly result = Promise.withResolvers<SplitAnswer | null>();
  readonly isCommitted = false;
  readonly isStopped = false;
  readonly showsProgress = false;
  #status = 0;

  constructor(
    readonly parts: ProxyParts,
    readonly request: CacheableRequest,
    readonly slots: readonly Slot[],
  ) {
    this.charge = request.charge;
    this.buffer = new AnswerBuffer(this.charge, () => {});
    const call = new Call(parts, {
      request: request.upstream,
      model: request.model,
      keys: [slots[0].key],
      replaces: false,
      skipsBusyKeys: false,
      needsLease: false,
      waitMsMax: 0,
      bytesMax: CACHED_BYTES_MAX,
    }, this);
    request.client.onLeft = shortLived(() => call.noteDeparture());
  }

  get hasClients(): boolean {
    return !this.request.client.hasLeft && !this.buffer.hasOverflowed;
  }

  lookUp(keys: readonly string[]): Promise<readonly string[]> {
    return Promise.resolve(keys);
  }

  onAwaitedProgress(): boolean {
    return false;
  }

  bodyFor(): Bytes {
    const body = partialBody(this.request, this.slots.map(({ position }) => position));
    this.parts.statistics.add(this.request.model, "sentInputs", this.slots.length);
    this.charge.add(body.length);
    return body;
  }

  onHead({ status }: AnswerHead): void {
    this.#status = status;
  }

  onData(): void {}

  onSlow(): void {}

  async check(): Promise<CallEntries | string> {
    const { request, buffer, slots } = this;
    if (this.#status !== 200) return "status";
    if (buffer.hasOverflowed) return "size";
    const splitting = splitAnswer(request.api, buffer.bytes, slots.length, vectorFormat(request));
    this.result.resolve(await this.parts.pacer.run(splitting));
    return { ttlMs: 0, keptKeys: new Set([slots[0].key]), formerKeys: [], encode: () => NO_BYTES };
  }

  onEnding(): void {
    this.result.resolve(null);
  }
}
