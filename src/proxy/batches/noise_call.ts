// A model call for some of a batch's inputs, whose outputs are only compared, and never stored.
import type { UnstoredReason } from "../../telemetry/proxy_reasons.ts";
import { vectorFormat } from "../apis/vector_check.ts";
import { Call } from "../calls/call.ts";
import type { CallEntries, CallOwner } from "../calls/call_owner.ts";
import type { ProxyParts } from "../calls/proxy_parts.ts";
import { type Bytes, NO_BYTES } from "../messages/body_source.ts";
import type { CacheableRequest } from "../policy/cacheable_request.ts";
import { CACHED_BYTES_MAX } from "../resources/proxy_limits.ts";
import type { AnswerHead } from "../upstream/upstream.ts";
import { type SplitAnswer, splitAnswer } from "./batch_answer.ts";
import type { Slot } from "./batch_outputs.ts";
import { RequestCall } from "./request_call.ts";

/** Its result is null if the call fails in any way. */
export class NoiseCall extends RequestCall<SplitAnswer | null> implements CallOwner {
  protected readonly call: Call;

  constructor(parts: ProxyParts, request: CacheableRequest, readonly slots: readonly Slot[]) {
    super(parts, request);
    this.call = new Call(parts, {
      request: request.upstream,
      model: request.model,
      keys: [slots[0].key],
      replaces: false,
      skipsBusyKeys: false,
      needsLease: false,
      waitMsMax: 0,
      bytesMax: CACHED_BYTES_MAX,
    }, this);
  }

  override get hasClients(): boolean {
    return super.hasClients && !this.buffer.hasOverflowed;
  }

  bodyFor(): Bytes {
    return this.bodyWith(this.slots, false);
  }

  onHead(head: AnswerHead): void {
    this.head = head;
  }

  onData(): void {}

  onSlow(): void {}

  async check(): Promise<CallEntries | UnstoredReason> {
    const { request, buffer, slots } = this;
    if (this.head!.status !== 200) return "status";
    if (buffer.hasOverflowed) return "size";
    const splitting = splitAnswer(request.api, buffer.bytes, slots.length, vectorFormat(request));
    this.result.resolve(await this.parts.pacer.run(splitting));
    return { ttlMs: 0, keptKeys: new Set([slots[0].key]), formerKeys: [], encode: () => NO_BYTES };
  }

  override onEnding(): void {
    this.respond();
  }

  protected respond(): void {
    this.result.resolve(null);
  }
}
