// The call for a batch whose path is not proven; see proven_paths.ts. It relays the request and the
// answer unchanged, and stores the results if the answer has the API's shape.
import { flows } from "../answers/shape_check.ts";
import { pathReason } from "../apis/endpoints.ts";
import type { Bytes } from "../body_source.ts";
import { outputEncoder } from "../cache_entry.ts";
import { Call } from "../calls/call.ts";
import type { CallEntries, CallOwner } from "../calls/call_owner.ts";
import { withCacheStatus } from "../proxy_headers.ts";
import { CACHED_BYTES_MAX } from "../proxy_limits.ts";
import type { CacheableRequest, CacheResult, ProxyAnswer, ProxyParts } from "../proxy_parts.ts";
import type { AnswerHead } from "../upstream/upstream.ts";
import { splitAnswer } from "./batch_answer.ts";
import type { BatchOutputs } from "./batch_outputs.ts";
import { entriesOf } from "./output_entries.ts";
import { RequestCall } from "./request_call.ts";

export class BatchProbe extends RequestCall<CacheResult> implements CallOwner {
  override readonly isCommitted: boolean = true;
  protected readonly call: Call;
  #isForeign: boolean = false;

  constructor(parts: ProxyParts, request: CacheableRequest, readonly outputs: BatchOutputs) {
    super(parts, request);
    parts.budget.endTurn(this.charge);
    this.call = new Call(parts, {
      request: request.upstream,
      model: request.model,
      keys: outputs.slots.map(({ key }) => key),
      replaces: true,
      skipsBusyKeys: false,
      needsLease: false,
      waitMsMax: 0,
      bytesMax: CACHED_BYTES_MAX,
      isProbe: true,
    }, this);
  }

  bodyFor(): Bytes {
    return this.bodyWith(this.outputs.ordered, true);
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
      this.respond(this.reader, "");
    }
    this.buffer.publish();
  }

  async check(modelMs: number): Promise<CallEntries | string> {
    const { request, outputs, buffer, obstacle } = this;
    const { pacer, provenPaths, retention, versions } = this.parts;
    if (buffer.hasOverflowed || obstacle === "status") return obstacle ?? "size";
    // Splitting overwrites the answer.
    const copy = this.charge.allocate(buffer.lengthBytes);
    copy.set(buffer.bytes);
    const split = await pacer.run(splitAnswer(request.api, copy, outputs.ordered.length));
    this.#isForeign = split === null;
    provenPaths.note(request, split !== null);
    if (split === null) return "shape";
    if (obstacle !== null) return obstacle;
    const entries = entriesOf(split, request.inputs!, request, modelMs);
    if (!await versions.admit(request, entries, this.call.sentAtUnixMs)) return "version";
    const encode = outputEncoder();
    return {
      ttlMs: retention.ttlMs(request.api, request.model),
      formerKeys: (await outputs.formerKeys(outputs.slots)).flat(),
      encode: (key, memory) => encode(entries[outputs.slotOf(key).position], memory),
    };
  }

  protected respond(body: ProxyAnswer["body"], storing: string): void {
    const { slots, ordered } = this.outputs;
    const reason = this.#reason();
    const key = slots.length === 1 ? slots[0].key : undefined;
    const forward = reason === "request" ? "fwd=request" : "fwd=miss";
    const headers = withCacheStatus(this.head!.headers, forward + storing, key);
    this.parts.statistics.answered(this.request.report, "miss", reason, ordered.length);
    this.result.resolve({ kind: "answer", answer: { status: this.head!.status, headers, body } });
  }

  #reason(): string {
    const { request } = this;
    if (this.#isForeign) return pathReason(request.upstream);
    if (request.directives.refreshes) return "request";
    const isPartial = this.outputs.slots.some(({ output }) => output !== null);
    return isPartial ? "new" : this.parts.explain(request);
  }
}
