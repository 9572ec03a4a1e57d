// The call for a batch whose path is not proven; see proven_paths.ts. It relays the request and the
// answer unchanged, and stores the results if the answer has the API's shape.
import { shortLived } from "../../runtime/short_lived.ts";
import type { AnswerSource } from "../answer_source.ts";
import { flows } from "../answers/shape_check.ts";
import { pathReason } from "../apis/endpoints.ts";
import type { Bytes } from "../body_source.ts";
import type { Charge } from "../buffer_budget.ts";
import { outputEncoder } from "../cache_entry.ts";
import { AnswerBuffer } from "../calls/answer_buffer.ts";
import { Call } from "../calls/call.ts";
import type { CallEnding, CallEntries, CallOwner } from "../calls/call_owner.ts";
import { storingObstacle } from "../calls/storing_obstacle.ts";
import { ProxyError } from "../proxy_error.ts";
import { withCacheStatus } from "../proxy_headers.ts";
import { CACHED_BYTES_MAX } from "../proxy_limits.ts";
import type { CacheableRequest, CacheResult, ProxyAnswer, ProxyParts } from "../proxy_parts.ts";
import type { AnswerHead } from "../upstream/upstream.ts";
import { splitAnswer } from "./batch_answer.ts";
import type { BatchOutputs } from "./batch_outputs.ts";
import { entriesOf } from "./output_entries.ts";

export class BatchProbe implements CallOwner {
  readonly buffer: AnswerBuffer;
  readonly charge: Charge;
  readonly result: PromiseWithResolvers<CacheResult> = Promise.withResolvers();
  readonly isCommitted: boolean = true;
  readonly isStopped: boolean = false;
  readonly showsProgress: boolean = false;
  readonly #call: Call;
  #head: AnswerHead | null = null;
  /** Set once the client gets the answer as it arrives. */
  #reader: AnswerSource | null = null;
  #isForeign: boolean = false;

  constructor(
    readonly parts: ProxyParts,
    readonly request: CacheableRequest,
    readonly outputs: BatchOutputs,
  ) {
    const onLeft = shortLived(() => this.#call.noteDeparture());
    request.client.onLeft = onLeft;
    this.charge = request.charge;
    this.buffer = new AnswerBuffer(this.charge, onLeft);
    parts.budget.endTurn(this.charge);
    this.#call = new Call(parts, {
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

  get hasClients(): boolean {
    return this.#reader === null ? !this.request.client.hasLeft : this.buffer.readerCount > 0;
  }

  lookUp(keys: readonly string[]): Promise<readonly string[]> {
    return Promise.resolve(keys);
  }

  onAwaitedProgress(): boolean {
    return false;
  }

  bodyFor(): Bytes {
    this.parts.statistics.add(this.request.model, "sentInputs", this.outputs.ordered.length);
    return this.request.body;
  }

  onHead(head: AnswerHead): void {
    this.#head = head;
    if (flows(head)) this.onSlow();
  }

  onData(): void {
    if (this.#reader !== null || this.buffer.hasOverflowed) this.onSlow();
  }

  onSlow(): void {
    if (this.#reader === null) {
      this.#reader = this.buffer.addReader();
      this.#respond(this.#reader, "");
    }
    this.buffer.publish();
  }

  async check(modelMs: number): Promise<CallEntries | string> {
    const { request, outputs, buffer } = this;
    const { pacer, provenPaths, retention, versions, ignoresNoStore } = this.parts;
    const obstacle = storingObstacle(this.#head!, request.upstream.url, ignoresNoStore);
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
    if (!await versions.admit(request, entries, this.#call.sentAtUnixMs)) return "version";
    const encode = outputEncoder();
    return {
      ttlMs: retention.ttlMs(request.api, request.model),
      formerKeys: (await outputs.formerKeys(outputs.slots)).flat(),
      encode: (key, memory) => encode(entries[outputs.slotOf(key).position], memory),
    };
  }

  onEnding(ending: CallEnding): void {
    const isAnswered = ending === "stored" || ending === "unstored" || ending === "storeSlow";
    if (this.#reader !== null) this.buffer.finish(isAnswered ? "end" : "cut");
    else if (isAnswered) this.#respond([this.buffer.bytes], this.#call.storing);
    else this.result.reject(this.#call.error ?? ProxyError.departed());
  }

  #respond(body: ProxyAnswer["body"], storing: string): void {
    const { slots, ordered } = this.outputs;
    const reason = this.#reason();
    const key = slots.length === 1 ? slots[0].key : undefined;
    const forward = reason === "request" ? "fwd=request" : "fwd=miss";
    const headers = withCacheStatus(this.#head!.headers, forward + storing, key);
    this.parts.statistics.answered(this.request.report, "miss", reason, ordered.length);
    this.result.resolve({ kind: "answer", answer: { status: this.#head!.status, headers, body } });
  }

  #reason(): string {
    const { request } = this;
    if (this.#isForeign) return pathReason(request.upstream);
    if (request.directives.refreshes) return "request";
    const isPartial = this.outputs.slots.some(({ output }) => output !== null);
    return isPartial ? "new" : this.parts.explain(request);
  }
}
