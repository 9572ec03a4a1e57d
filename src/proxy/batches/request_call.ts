// What the model calls of a batch have in common: each serves one request, and uses its memory.
import { shortLived } from "../../runtime/short_lived.ts";
import type { UnstoredReason } from "../../telemetry/proxy_reasons.ts";
import { fieldsOf, isFilled } from "../apis/request_kind.ts";
import { AnswerBuffer } from "../calls/answer_buffer.ts";
import type { Call } from "../calls/call.ts";
import type { CallEnding } from "../calls/call_owner.ts";
import type { ProxyParts } from "../calls/proxy_parts.ts";
import type { AnswerSource, ProxyAnswer } from "../messages/answer_source.ts";
import type { Bytes } from "../messages/body_source.ts";
import { ProxyError } from "../messages/proxy_error.ts";
import type { Storing } from "../outcomes/outcome.ts";
import type { CacheableRequest } from "../policy/cacheable_request.ts";
import { storingObstacle } from "../policy/storing_policy.ts";
import type { Charge } from "../resources/buffer_budget.ts";
import type { AnswerHead } from "../upstream/upstream.ts";
import type { Slot } from "./batch_outputs.ts";
import { partialBody } from "./batch_request.ts";
import type { Envelope } from "./envelope.ts";

export abstract class RequestCall<Result> {
  readonly buffer: AnswerBuffer;
  readonly charge: Charge;
  readonly result: PromiseWithResolvers<Result> = Promise.withResolvers();
  readonly isCommitted: boolean = false;
  readonly isStopped: boolean = false;
  showsProgress: boolean = false;
  protected abstract readonly call: Call;
  protected head: AnswerHead | null = null;
  /** Set once the client gets the answer as it arrives. */
  protected reader: AnswerSource | null = null;

  constructor(readonly parts: ProxyParts, readonly request: CacheableRequest) {
    const onLeft = shortLived(() => this.call.noteDeparture());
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

  onEnding(ending: CallEnding): void {
    const isAnswered = ending === "stored" || ending === "unstored" || ending === "storeSlow";
    if (this.reader !== null) this.buffer.finish(isAnswered ? "end" : "cut");
    else if (isAnswered) this.respond([this.buffer.bytes], this.call.storing);
    else this.result.reject(this.call.error ?? ProxyError.departed());
  }

  /** Resolves `result`. */
  protected abstract respond(body: ProxyAnswer["body"], storing: Storing): void;

  protected get obstacle(): UnstoredReason | null {
    return storingObstacle(this.head!, this.request.upstream.url, this.parts.ignoresNoStore);
  }

  /** Takes the envelope of an answer in its API's shape, or null. A mere error is no sign of another API. */
  protected noteShape(envelope: Envelope | null): void {
    const { request, buffer: { bytes }, parts: { provenPaths } } = this;
    const isOwn = envelope === null
      ? isFilled(bytes, fieldsOf(bytes)?.get(request.api.list!.outputs))
      : request.api.shape!.hasOwnField!(envelope);
    if (isOwn) provenPaths.markAsOwn(request);
    else provenPaths.note(request, envelope !== null);
  }

  /** Counts the inputs as sent, and returns a body with them: the client's own if `isOriginal`. */
  protected bodyWith(slots: readonly Slot[], isOriginal: boolean): Bytes {
    this.parts.statistics.add(this.request.model, "sentInputs", slots.length);
    for (const slot of slots) slot.isSent = true;
    if (isOriginal) return this.request.body;
    const body = partialBody(this.request, slots.map(({ position }) => position));
    this.charge.add(body.length);
    return body;
  }
}
