// The call for a batch whose path is not proven; see proven_paths.ts. It relays the request and the
// answer unchanged, and stores the results if the answer has the API's shape.
import type { UnstoredReason } from "../../telemetry/proxy_reasons.ts";
import { pathReason } from "../apis/endpoints.ts";
import { Call } from "../calls/call.ts";
import type { CallEntries, CallOwner } from "../calls/call_owner.ts";
import type { ProxyParts } from "../calls/proxy_parts.ts";
import type { ProxyAnswer } from "../messages/answer_source.ts";
import type { Bytes } from "../messages/body_source.ts";
import type { Storing } from "../outcomes/outcome.ts";
import type { CacheableRequest, CacheResult } from "../policy/cacheable_request.ts";
import { flows } from "../policy/shape_check.ts";
import { CACHED_BYTES_MAX } from "../resources/proxy_limits.ts";
import { outputEncoder } from "../store/cache_entry.ts";
import type { AnswerHead } from "../upstream/upstream.ts";
import { splitAnswer } from "./batch_answer.ts";
import type { BatchOutputs } from "./batch_outputs.ts";
import { entriesOf } from "./output_entries.ts";
import { RequestCall } from "./request_call.ts";

export class BatchProbe extends RequestCall<CacheResult> implements CallOwner {
  override readonly isCommitted: boolean = true;
  protected readonly call: Call;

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
      this.respond(this.reader, "unknown");
    }
    this.buffer.publish();
  }

  async check(modelMs: number): Promise<CallEntries | UnstoredReason> {
    const { request, outputs, buffer, obstacle } = this;
    const { pacer, retention, versions } = this.parts;
    if (buffer.hasOverflowed || obstacle === "status") return obstacle ?? "size";
    // Splitting overwrites the answer.
    const copy = this.charge.allocate(buffer.lengthBytes);
    copy.set(buffer.bytes);
    const split = await pacer.run(splitAnswer(request.api, copy, outputs.ordered.length));
    this.noteShape(split?.envelope ?? null);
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

  protected respond(body: ProxyAnswer["body"], storing: Storing): void {
    const { request } = this;
    const { slots, ordered } = this.outputs;
    const { status, headers } = this.head!;
    const isForeign = storing === "shape";
    request.report.settle({
      kind: "forwarded",
      cause: request.directives.refreshes && !isForeign ? "request" : "miss",
      isCollapsed: false,
      storing,
      key: slots.length === 1 ? slots[0].key : undefined,
      reason: isForeign ? pathReason(request.upstream) : this.#reason(),
      inputCount: ordered.length,
    });
    this.result.resolve({ kind: "answer", answer: { status, headers, body } });
  }

  #reason(): string {
    if (this.request.directives.refreshes) return "request";
    return this.outputs.present().length > 0 ? "new" : this.parts.explain(this.request);
  }
}
