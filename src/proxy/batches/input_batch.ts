// Answers one request whose inputs are cached one by one: texts to embed, or rows to predict.
//
// The batch looks its inputs up, and sends the missing ones that no other batch has claimed. A
// second call then waits for the rest, and sends them if those batches fail. If the outputs turn out
// to be of different models, the batch sends all inputs.
//
// An answer has to be complete before it can be put in order. While the model sends it slowly, the
// client gets the headers, and a space for each piece that arrives.
import { crc32 } from "node:zlib";
import type { BypassReason } from "../../telemetry/table/proxy_rows.ts";
import { ageS } from "../cache_entry.ts";
import { DeferredSource } from "../deferred_source.ts";
import { type Header, withCacheStatus } from "../proxy_headers.ts";
import type { CacheableRequest, ProxyAnswer, ProxyParts } from "../proxy_parts.ts";
import { joinAnswer } from "./batch_answer.ts";
import { BatchCall, type BatchMode } from "./batch_call.ts";
import { BatchOutputs } from "./batch_outputs.ts";
import { cachedEnvelope, type Envelope, withUsageOf } from "./envelope.ts";
import { findMismatch } from "./output_entries.ts";
import { Revalidation } from "./revalidation.ts";

/** What ends a batch early: the upstream's own answer, or a reason to pass the request through. */
type Exit = ProxyAnswer | BypassReason;

/** The estimated memory of an input's key, its slot, and its parts of the answer. */
const INPUT_OVERHEAD_BYTES = 1024;
const UNSPLIT_ENDPOINTS_MAX = 1024;
/** Answers that may refer to inputs by position, and so are wrong if only some were sent. */
const POSITIONAL_STATUSES: readonly number[] = [200, 400, 413, 422];

export class InputBatch {
  readonly #parts: ProxyParts;
  readonly #request: CacheableRequest;
  readonly #outputs: BatchOutputs;
  /** Resolves to the headers of the first answer that proves slow. */
  readonly #slow = Promise.withResolvers<Header[]>();
  #padded: DeferredSource | null = null;
  /** Whether all outputs are from the upstream's last answer. */
  #isOneAnswer = false;
  /** The envelope and headers of that answer, and whether it was stored. */
  #envelope: Envelope | null = null;
  #headers: Header[] = [["content-type", "application/json"]];
  #storing = "";
  /** The first parameter of Cache-Status. */
  #forward = "";
  /** Why the model is called, unless inputs are simply missing. */
  #reason: string | null = null;
  #sentCount = 0;

  constructor(parts: ProxyParts, request: CacheableRequest) {
    this.#parts = parts;
    this.#request = request;
    this.#outputs = new BatchOutputs(parts, request);
  }

  async answer(): Promise<Exit | "miss"> {
    const { directives, charge, inputs, client } = this.#request, outputs = this.#outputs;
    if (!await charge.reserve(0)) return "memory";
    charge.add(inputs!.length * INPUT_OVERHEAD_BYTES);
    await outputs.hash();
    const refusal = directives.refreshes ? null : await outputs.read(outputs.slots, true);
    charge.endReserve();
    if (refusal !== null) return refusal;
    const replaces = directives.refreshes || this.#discardIfMixed();
    const revalidation = await Revalidation.begin(this.#parts, this.#request, outputs.slots);
    if (outputs.missing().length === 0) return this.#assemble("hit");
    if (directives.onlyIfCached) return "miss";
    const work = this.#complete(replaces, revalidation);
    charge.keepFor(work);
    const first = await Promise.race([work, this.#slow.promise]);
    if (!Array.isArray(first)) return first;
    this.#padded = new DeferredSource(work, () => client.leave());
    return { status: 200, headers: first, body: this.#padded };
  }

  /** Answers a request that is not a hit. */
  async #complete(replaces: boolean, revalidation: Revalidation | null): Promise<Exit> {
    const { statistics, explain, budget, unsplitEndpoints } = this.#parts, outputs = this.#outputs;
    const { report, charge, directives: { refreshes } } = this.#request;
    const isPartial = outputs.slots.some(({ output }) => output !== null);
    // An answer to some inputs that cannot be split is useless, and would cost a second call.
    const isUnsplit = !isPartial && unsplitEndpoints.has(this.#endpoint);
    const dropped = outputs.dropCached();
    this.#forward = `fwd=${refreshes ? "request" : isPartial ? "partial" : "miss"}`;
    if (refreshes) this.#reason = "request";
    budget.endTurn(charge);
    const first = this.#call(replaces ? "replacing" : isUnsplit ? "original" : "vacant");
    let exit = await (revalidation === null ? first : this.#afterCheck(first, revalidation));
    exit ??= await this.#call("missing");
    exit ??= await this.#call(await outputs.readAgain(dropped) === null ? "missing" : "original");
    if (exit === null && !this.#isOneAnswer && this.#discardIfMixed()) {
      exit = await this.#call("replacing");
    }
    charge.endReserve();
    if (typeof exit === "string") return exit;
    const isCollapsed = exit === null && this.#envelope === null;
    const count = outputs.ordered.length;
    const saved = exit === null ? Math.max(0, count - this.#sentCount) : 0;
    if (isCollapsed) statistics.answered(report, "collapsed", "", count);
    else {
      const isPartial = this.#forward === "fwd=partial";
      const reason = this.#reason ?? (isPartial ? "new" : explain(this.#request));
      statistics.answered(report, isPartial ? "partial" : "miss", reason, count, saved);
    }
    const status = this.#forward + (isCollapsed ? "; collapsed" : this.#storing);
    if (exit === null) return this.#assemble(status);
    return { ...exit, headers: withCacheStatus(exit.headers, status) };
  }

  /** Awaits the call that checks old vectors. If it fails, they are missing like any others. */
  async #afterCheck(call: Promise<Exit | null>, revalidation: Revalidation): Promise<Exit | null> {
    const exit = await call.catch(() => null), hasDiscarded = await revalidation.end();
    this.#reason = hasDiscarded ? "changed" : "check";
    if (!hasDiscarded) return await call;
    if (typeof exit === "object" && exit !== null && "next" in exit.body) exit.body.close();
    if (this.#outputs.slots.every(({ output, isComputed }) => output === null || isComputed)) {
      this.#forward = "fwd=miss";
    }
    return null;
  }

  /** Runs a call, if any output is missing. */
  async #call(mode: BatchMode): Promise<Exit | null> {
    const outputs = this.#outputs, { api } = this.#request, unsplit = this.#parts.unsplitEndpoints;
    if (outputs.slots.every(({ output }) => output !== null)) return null;
    const onProgress = this.#showProgress.bind(this);
    const { result } = new BatchCall(this.#parts, this.#request, outputs, mode, onProgress);
    const answer = await result.promise;
    if (answer === null) return null;
    const { status, body, envelope, sentCount } = answer;
    this.#sentCount += sentCount;
    this.#storing = answer.storing;
    if (envelope !== null) {
      unsplit.delete(this.#endpoint);
      this.#envelope = withUsageOf(api, this.#envelope, envelope);
      this.#headers = answer.headers;
      this.#isOneAnswer = sentCount >= outputs.slots.length;
      return null;
    }
    // In OpenAI's format such an answer is a passing fault, not another API on the same path.
    const isOdd = status === 200 && !("next" in body) && !api.list!.isIndexed;
    if (isOdd && unsplit.size < UNSPLIT_ENDPOINTS_MAX) unsplit.add(this.#endpoint);
    if (sentCount === outputs.ordered.length || !POSITIONAL_STATUSES.includes(status)) {
      return answer;
    }
    if ("next" in body) body.close();
    return this.#padded === null ? "answer" : await this.#call("original");
  }

  #showProgress(headers: Header[] | null): void {
    if (this.#padded !== null) return this.#padded.pad();
    const collapsed = headers === null && this.#envelope === null ? "; collapsed" : "";
    this.#slow.resolve(withCacheStatus(headers ?? this.#headers, this.#forward + collapsed));
  }

  /** Discards the outputs, with a warning, if they are of different models or lengths. */
  #discardIfMixed(): boolean {
    const { slots } = this.#outputs, [{ key }] = slots;
    const mismatch = findMismatch(slots.map(({ output }) => output).filter((it) => it !== null));
    if (mismatch === null) return false;
    this.#parts.log.warnOnce(
      `the proxy found outputs ${mismatch} under one name, and computes such batches again; ` +
        `remove the old outputs with DELPREFIX ${key.slice(0, key.lastIndexOf(":") + 1)}`,
    );
    for (const slot of slots) slot.output = null;
    return true;
  }

  #assemble(status: string): ProxyAnswer {
    const { statistics } = this.#parts, { api, body, inputs, model, report } = this.#request;
    const { slots, ordered, hitKey } = this.#outputs, found = ordered.map(({ output }) => output!);
    const key = slots.length === 1 ? hitKey ?? slots[0].key : undefined;
    const headers = withCacheStatus(this.#headers, status, key);
    const cached = { count: 0, tokens: 0, modelMs: 0, storedAtMs: Infinity };
    for (const { output, isComputed } of slots) {
      if (isComputed) continue;
      const { tokens, modelMs, storedAtMs } = output!.description;
      cached.count++;
      cached.tokens += tokens;
      cached.modelMs += modelMs;
      cached.storedAtMs = Math.min(cached.storedAtMs, storedAtMs);
    }
    statistics.add(model, "cachedInputs", cached.count);
    statistics.saved(model, cached);
    if (status === "hit") {
      headers.push(["age", `${ageS(cached)}`]);
      statistics.answered(report, "hit", "", ordered.length);
    }
    const { description } = found.find((each) => "envelope" in each.description) ?? found[0];
    const envelope = this.#envelope ?? cachedEnvelope(description.model, description.envelope);
    const texts = () => inputs!.map(({ start, end }) => body.subarray(start, end));
    return { status: 200, headers, body: joinAnswer(api.list!, envelope, found, texts) };
  }

  get #endpoint(): number {
    return crc32(`${this.#request.report.path} ${this.#request.model}`);
  }
}
