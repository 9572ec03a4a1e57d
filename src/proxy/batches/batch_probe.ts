// The call for a batch whose path is not proven; see proven_paths.ts. It relays the request and the
// answer unchanged, and stores the results if the answer has the API's shape.
import { pathReason } from "../apis/endpoints.ts";
import { Call } from "../calls/call.ts";
import type { CallOwner } from "../calls/call_owner.ts";
import type { ProxyAnswer } from "../messages/answer_source.ts";
import type { Bytes } from "../messages/body_source.ts";
import type { Storing } from "../outcomes/outcome.ts";
import type { CacheResult } from "../policy/cacheable_request.ts";
import { flows } from "../policy/shape_check.ts";
import { CACHED_BYTES_MAX } from "../resources/proxy_limits.ts";
import type { AnswerHead } from "../upstream/upstream.ts";
import { batchReason } from "./batch_reason.ts";
import { type Batch, RequestCall } from "./request_call.ts";

export class BatchProbe extends RequestCall<CacheResult> implements CallOwner {
  override readonly isCommitted: boolean = true;
  protected readonly call: Call;

  constructor(batch: Batch) {
    super(batch, true);
    const { parts, request, slots } = batch;
    this.call = new Call(parts, {
      request: request.upstream,
      model: request.model,
      keys: slots.distinct.map(({ key }) => key),
      replaces: true,
      skipsBusyKeys: false,
      needsLease: false,
      waitMsMax: 0,
      bytesMax: CACHED_BYTES_MAX,
      isProbe: true,
    }, this);
  }

  bodyFor(): Bytes {
    return this.bodyWith(this.batch.slots.ordered, true);
  }

  onHead(head: AnswerHead): void {
    this.head = head;
    if (flows(head)) this.onSlow();
  }

  onData(): void {
    if (this.reader !== null || this.buffer.hasOverflowed) this.onSlow();
  }

  onSlow(): void {
    if (this.reader === null) {
      this.reader = this.buffer.addReader();
      this.respond(this.reader, "unknown");
    }
    this.buffer.publish();
  }

  protected respond(body: ProxyAnswer["body"], storing: Storing): void {
    const { request } = this;
    const { distinct, ordered } = this.batch.slots;
    const { status, headers } = this.head!;
    const isForeign = storing === "shape";
    request.report.settle({
      kind: "forwarded",
      cause: request.directives.refreshes && !isForeign ? "request" : "miss",
      isCollapsed: false,
      storing,
      key: distinct.length === 1 ? distinct[0].key : undefined,
      reason: isForeign ? pathReason(request.upstream) : this.#reason(),
      inputCount: ordered.length,
    });
    this.result.resolve({ kind: "answer", answer: { status, headers, body } });
  }

  #reason(): string {
    const { slots } = this.batch;
    return batchReason(this.parts, this.request, slots, slots.present().length > 0);
  }
}
