// Answers one request whose inputs are cached one by one: texts to embed, or rows to predict.
//
// The batch looks its inputs up, claims the missing ones, and sends those in one request. Only then
// does it wait for the inputs that other batches have claimed, so no two batches wait for each
// other. If one of those batches fails, this batch sends all inputs that it still lacks, and does
// not wait again. If the outputs turn out to be of different models, it sends all inputs.
import { crc32 } from "node:zlib";
import { runPaced } from "../../runtime/pacing.ts";
import { shortLived } from "../../runtime/short_lived.ts";
import type { BypassReason } from "../../telemetry/table/proxy_rows.ts";
import { spanAt } from "../apis/request_kind.ts";
import { type BodySource, type Bytes, gather, whenSlow } from "../body_source.ts";
import { ageS, decodeOutput, encodeEntry } from "../cache_entry.ts";
import { CallWatch } from "../call_watch.ts";
import { type Claims, type Decoder, REPLACE_ANY } from "../claims.ts";
import type { Span } from "../json_spans.ts";
import { type Header, headerValue, sharedHeaders, withCacheStatus } from "../proxy_headers.ts";
import { BATCH_ANSWER_BYTES_MAX } from "../proxy_limits.ts";
import type { CacheableRequest, ProxyAnswer, ProxyParts } from "../proxy_parts.ts";
import { STEP_MS } from "../request_pacer.ts";
import { storingObstacle, type UpstreamAnswer } from "../upstream.ts";
import { joinAnswer, splitAnswer } from "./batch_answer.ts";
import { partialBody } from "./batch_request.ts";
import { cachedEnvelope, type Envelope, withUsageOf } from "./envelope.ts";
import { entriesOf, estimateOutputBytes, findMismatch, type Output } from "./output_entries.ts";
import { PaddedAnswer } from "./padded_answer.ts";

/** What ends a batch early: the upstream's own answer, or a reason to pass the request through. */
type Exit = ProxyAnswer | BypassReason;

/** The number of keys that are hashed, read, claimed or stored before other clients get a turn. */
const KEYS_PER_STEP = 128;
/** The estimated memory of an input's key, its entries in the maps, and its parts of the answer. */
const INPUT_OVERHEAD_BYTES = 1024;
/** Allows for outputs of unequal size, and for the overhead of buffering an answer. */
const ANSWER_MARGIN = 1.1;
const UNSPLIT_ENDPOINTS_MAX = 1024;
/** Cached outputs that take more of the budget are not held during a call, but read again. */
const HELD_FRACTION_MAX = 1 / 16;

export class InputBatch {
  readonly #parts: ProxyParts;
  readonly #request: CacheableRequest;
  /** The request's list of inputs. */
  readonly #list: Span;
  readonly #claims: Claims;
  /** The cache key of each input, in the request's order. */
  readonly #keys: string[] = [];
  /** The first input with each key. Equal inputs have the same key. */
  readonly #inputs = new Map<string, Span>();
  #firstKeyOf: ((input: Span) => string) | null = null;
  readonly #found = new Map<string, Output>();
  /** The keys among those whose outputs this batch has computed. */
  readonly #computed = new Set<string>();
  /** Whether all outputs are from the upstream's last answer. */
  #isOneAnswer = false;
  /** The memory of the cached outputs that have been freed, and whose bodies are invalid. */
  #droppedBytes = 0;
  readonly #padded = new PaddedAnswer();
  /** Decodes a stored value that an attempt to claim its key has returned. */
  #decode: Decoder<Output> = shortLived((value: Bytes) => {
    this.#request.charge.add(value.length);
    return decodeOutput(value, this.#request.directives.maxAgeS);
  });
  /** The envelope of the upstream's last answer. */
  #envelope: Envelope | null = null;
  #headers: Header[] = [["content-type", "application/json"]];
  /** The parameters of Cache-Status. */
  #forward = "";
  #storing = "";
  /** The key under which the last cached output was found. */
  #hitKey: string | null = null;

  constructor(parts: ProxyParts, request: CacheableRequest) {
    this.#parts = parts;
    this.#request = request;
    this.#list = spanAt(request, request.api.list!.inputs)!;
    this.#claims = parts.newClaims();
  }

  async answer(): Promise<Exit | "miss"> {
    const { api, directives, charge } = this.#request, inputs = this.#request.inputs!;
    if (!await charge.reserve(0)) return "memory";
    charge.add(inputs.length * INPUT_OVERHEAD_BYTES);
    const keyOf = this.#parts.keys.ofInputs(this.#request, this.#list, api.list!.outputs);
    await this.#inSteps(inputs, (some) => {
      for (const input of some) {
        const key = keyOf(input);
        this.#keys.push(key);
        this.#inputs.getOrInsert(key, input);
      }
    });
    const refusal = directives.refreshes ? null : await this.#lookUp();
    if (refusal !== null) return refusal;
    if (directives.refreshes || this.#isMixed()) this.#discardOutputs();
    if (this.#found.size === this.#inputs.size) return this.#assemble("hit");
    if (directives.onlyIfCached) return "miss";
    const work = this.#complete();
    charge.keepFor(work);
    return await this.#padded.race(work);
  }

  async #lookUp(): Promise<BypassReason | null> {
    const { budget } = this.#parts, { charge } = this.#request;
    let refusal: BypassReason | null = null, isReserved = charge.hasReserve;
    const all = this.#missing();
    let leftCount = all.length;
    await this.#inSteps(all, async (keys) => {
      if (refusal === null && !isReserved) {
        isReserved = this.#found.size > 0;
        const bytes = isReserved ? Math.min(this.#answerBytes(leftCount), budget.bytesMax) : 0;
        if (!await charge.reserve(bytes, true)) refusal = "memory";
      }
      // After a call it is too late to pass the request through.
      if (this.#envelope === null && charge.allocatedBytes > budget.bytesMax) refusal ??= "memory";
      if (refusal !== null) return;
      const isRead = await this.#read(keys, keys);
      const absent = keys.filter((key) => !this.#found.has(key));
      if (!isRead || !await this.#read(absent, this.#firstKeys(absent))) refusal = "store";
      leftCount -= keys.length;
    });
    charge.endReserve();
    return refusal;
  }

  /** Reads the outputs of `keys`, which are stored under `storedKeys`. False if the store fails. */
  async #read(keys: readonly string[], storedKeys: readonly string[]): Promise<boolean> {
    if (storedKeys.length === 0) return true;
    const { charge, directives } = this.#request;
    const values = await this.#parts.client.read(["MGET", ...storedKeys], charge);
    if (!Array.isArray(values)) return false;
    values.forEach((value, i) => {
      const output = decodeOutput(value as Bytes | null, directives.maxAgeS);
      if (output === null) return;
      this.#found.set(keys[i], output);
      this.#hitKey = storedKeys[i];
    });
    return true;
  }

  /** Returns the first version of these keys, or nothing if the API had none. */
  #firstKeys(keys: readonly string[]): string[] {
    if (keys.length === 0) return [];
    const keyOf = this.#firstKeyOf ??=
      this.#parts.keys.formerOfInputs(this.#request, this.#list)[0];
    if (!keyOf) return [];
    return keys.map((key) => keyOf(this.#inputs.get(key)!));
  }

  /** Answers a request that is not a hit. */
  async #complete(): Promise<Exit> {
    const { report, directives: { refreshes } } = this.#request, isPartial = this.#found.size > 0;
    this.#forward = `fwd=${refreshes ? "request" : isPartial ? "partial" : "miss"}`;
    try {
      const dropped = this.#dropCached();
      this.#parts.budget.endTurn(this.#request.charge);
      let exit = await this.#compute() ?? await this.#readAgain(dropped);
      if (exit === null && !this.#isOneAnswer && this.#isMixed()) {
        this.#discardOutputs();
        exit = await this.#compute();
      }
      if (typeof exit === "string") return exit;
      const isCollapsed = exit === null && this.#envelope === null;
      const { statistics, explain } = this.#parts;
      if (isCollapsed) statistics.answered(report, "collapsed");
      else if (isPartial) statistics.answered(report, "partial", "new");
      else statistics.answered(report, "miss", refreshes ? "request" : explain(this.#request));
      const status = this.#forward + (isCollapsed ? "; collapsed" : this.#storing);
      if (exit === null) return this.#assemble(status);
      return { ...exit, headers: withCacheStatus(exit.headers, status) };
    } finally {
      await this.#claims.release();
    }
  }

  /** Frees the cached outputs if they are large. Returns their keys, which still count as found. */
  #dropCached(): string[] {
    const { charge } = this.#request, { allocatedBytes } = charge;
    if (allocatedBytes <= this.#parts.budget.shareBytes * HELD_FRACTION_MAX) return [];
    this.#droppedBytes = allocatedBytes;
    charge.freeBlocks();
    return [...this.#found.keys()];
  }

  /** Reads dropped outputs, and computes those that have been removed meanwhile. */
  async #readAgain(dropped: readonly string[]): Promise<Exit | null> {
    this.#droppedBytes = 0;
    for (const key of dropped) if (!this.#computed.has(key)) this.#found.delete(key);
    if (await this.#lookUp() !== null) return await this.#send(this.#missing(), true);
    return this.#found.size === this.#inputs.size ? null : await this.#compute();
  }

  /** Gets the missing inputs from the upstream and from other batches. */
  async #compute(): Promise<Exit | null> {
    const claims = this.#claims;
    if (this.#decode === REPLACE_ANY) {
      await this.#inSteps(this.#missing(), (keys) => claims.seize(keys, REPLACE_ANY));
      await claims.takeBackup(this.#keys);
      return await this.#send(this.#missing());
    }
    const awaited = await this.#claimMissing();
    // An answer to some inputs that cannot be split is useless, and would cost a second call.
    if (this.#found.size === 0 && this.#parts.unsplitEndpoints.has(this.#endpoint)) {
      return await this.#send(this.#missing(), true);
    }
    const exit = await this.#send(this.#missing().filter((key) => !awaited.has(key)));
    if (exit !== null || this.#found.size === this.#inputs.size) return exit;
    await claims.release();
    await this.#watched(null, async (_, signal) => {
      for (const key of this.#missing()) {
        const result = await claims.wait(key, this.#decode, () => signal.aborted);
        if (typeof result === "string") break;
        this.#found.set(key, result.found);
        if (this.#parts.turns.isDue) await this.#parts.turns.wait();
      }
    });
    // Release the lease, so that the next waiting batch learns of the failure too.
    await claims.release();
    this.#request.signal().throwIfAborted();
    await this.#claimMissing();
    return await this.#send(this.#missing());
  }

  /** Claims the missing keys. Returns the keys that other batches have claimed. */
  async #claimMissing(): Promise<Set<string>> {
    const busy = new Set<string>();
    await this.#inSteps(this.#missing(), async (keys) => {
      (await this.#claims.take(keys, this.#decode)).forEach((result, i) => {
        if (result === "busy") busy.add(keys[i]);
        else if (typeof result === "object") this.#found.set(keys[i], result.found);
      });
    });
    return busy;
  }

  /** Estimates the memory for the outputs of `count` inputs. */
  #answerBytes(count: number): number {
    const [known] = this.#found.values();
    return count * (known?.body.length ?? estimateOutputBytes(this.#request)) * ANSWER_MARGIN;
  }

  /** Sends the inputs of these keys, or the whole request, and stores their outputs. */
  async #send(missing: readonly string[], sendsAll = false): Promise<Exit | null> {
    if (missing.length === 0) return null;
    const { statistics, pacer, budget, unsplitEndpoints: unsplit } = this.#parts;
    const { api, body, model, charge } = this.#request;
    const bytesMax = Math.min(BATCH_ANSWER_BYTES_MAX, budget.bytesMax);
    // An answer that cannot be buffered is of use only if it answers the client's own request.
    const isOriginal = sendsAll || missing.length === this.#keys.length ||
      this.#answerBytes(missing.length) > bytesMax;
    const keys = isOriginal ? this.#keys : missing;
    const inputs = keys.map((key) => this.#inputs.get(key)!), startedAtMs = performance.now();
    const positions = new Map(this.#request.inputs!.map((input, i) => [input, i]));
    const sent = isOriginal
      ? body
      : partialBody(this.#request, inputs.map((input) => positions.get(input)!));
    if (!isOriginal) charge.add(sent.length);
    statistics.add(model, "calls");
    statistics.add(model, "sentInputs", keys.length);
    const fetched = await this.#fetch(sent, missing, keys.length, bytesMax);
    if (fetched === null) return null;
    const { answer, content } = fetched, headers = sharedHeaders(answer.headers);
    const modelMs = performance.now() - startedAtMs, obstacle = storingObstacle(answer);
    const isWhole = content instanceof Uint8Array;
    statistics.add(model, "callMs", Math.round(modelMs));
    const pace = { sliceMs: STEP_MS, pause: () => pacer.wait() };
    await pacer.wait();
    const split = answer.status === 200 && isWhole
      ? await runPaced(splitAnswer(api, content, keys.length), pace) ?? null
      : null;
    if (split !== null) unsplit.delete(this.#endpoint);
    else {
      // In OpenAI's format such an answer is a passing fault, not another API on the same path.
      const isOdd = answer.status === 200 && isWhole && !api.list!.isIndexed;
      if (isOdd && unsplit.size < UNSPLIT_ENDPOINTS_MAX) unsplit.add(this.#endpoint);
      this.#noteStoring(obstacle ?? (isWhole ? "incomplete" : "size"));
      if (isOriginal || !mayDependOnInputs(answer.status)) {
        return { status: answer.status, headers, body: isWhole ? [content] : content };
      }
      if (!isWhole) content.close();
      return this.#padded.hasStarted ? await this.#send(missing, true) : "answer";
    }
    entriesOf(split, inputs, this.#request, modelMs).forEach((entry, i) => {
      this.#found.set(keys[i], entry);
      this.#computed.add(keys[i]);
    });
    this.#envelope = withUsageOf(api, this.#envelope, split.envelope);
    this.#headers = headers;
    this.#isOneAnswer = keys.length >= this.#inputs.size;
    this.#noteStoring(obstacle ?? (await this.#store(missing) ? null : "store"));
    return null;
  }

  #noteStoring(failure: string | null): void {
    if (failure !== null) this.#parts.statistics.notStored(this.#request.model, failure);
    this.#storing = failure === null ? "; stored" : `; detail=${failure}`;
  }

  /**
   * Sends a body to the upstream and reads the answer. Returns null if other batches have stored
   * the outputs of all `keys` first.
   */
  async #fetch(body: Bytes, keys: readonly string[], sentCount: number, bytesMax: number) {
    try {
      return await this.#watched(keys, async (watch, signal) => {
        const answer = await this.#parts.upstream.send(this.#request.upstream, body, signal);
        watch.noteHeaders();
        return { answer, content: await this.#receive(answer, watch, sentCount, bytesMax) };
      });
    } catch (error) {
      if (keys.every((key) => this.#found.has(key))) return null;
      throw error;
    } finally {
      if (this.#droppedBytes === 0) this.#request.charge.endReserve();
    }
  }

  /** Returns the answer's body, or a source for it if it cannot be buffered. */
  async #receive(
    answer: UpstreamAnswer,
    watch: CallWatch<Output>,
    sentCount: number,
    bytesMax: number,
  ): Promise<Bytes | BodySource> {
    const { body, headers } = answer, { charge } = this.#request;
    const lengthBytes = Number(headerValue(headers, "content-length") ?? NaN);
    const type = headerValue(headers, "content-type") ?? "json";
    const mayPad = answer.status === 200 && /json|^text/i.test(type) &&
      storingObstacle(answer) !== "encoding";
    const answerBytes = lengthBytes * ANSWER_MARGIN || this.#answerBytes(sentCount);
    // One turn covers the dropped outputs too, or batches would hold memory while they wait for more.
    const neededBytes = Math.min(answerBytes + this.#droppedBytes, bytesMax);
    if (lengthBytes > bytesMax || !await charge.reserve(neededBytes, true)) return body;
    let receivedBytes = 0;
    const read = async () => {
      const piece = await body.read();
      receivedBytes += piece?.length ?? 0;
      watch.noteProgress();
      this.#padded.noteProgress();
      return piece;
    };
    const endHold = whenSlow(() => receivedBytes, () => {
      if (mayPad) this.#padded.start(withCacheStatus(sharedHeaders(headers), this.#forward));
    });
    return await gather({ read, close: () => body.close() }, charge, bytesMax, true).finally(
      endHold,
    );
  }

  /**
   * Runs a call for `keys`, or with null a wait for other batches. It continues for a while after
   * the client has left; see call_watch.ts.
   */
  async #watched<Result>(
    keys: readonly string[] | null,
    run: (watch: CallWatch<Output>, signal: AbortSignal) => Promise<Result>,
  ): Promise<Result> {
    const client = this.#request.signal(), controller = new AbortController();
    const missing = () => keys?.filter((key) => !this.#found.has(key)) ?? this.#missing();
    client.throwIfAborted();
    const watch = new CallWatch({
      claims: this.#claims,
      isCalling: keys !== null,
      decode: this.#decode,
      keys: missing,
      hasClients: () => !client.aborted,
      isRelaying: () => this.#padded.hasStarted,
      onProgress: () => {
        const status = this.#forward + (this.#envelope === null ? "; collapsed" : "");
        this.#padded.start(withCacheStatus(this.#headers, status));
        this.#padded.noteProgress();
      },
      onFound: (key, output) => {
        this.#found.set(key, output);
        if (keys!.findLast((each) => !this.#found.has(each)) === undefined) controller.abort();
      },
      abort: () => controller.abort(),
      logError: this.#parts.logError,
    });
    const onLeft = () => watch.noteDeparture();
    if (keys === null && this.#request.impliesDeparture) onLeft();
    client.addEventListener("abort", onLeft);
    try {
      return await run(watch, controller.signal);
    } finally {
      client.removeEventListener("abort", onLeft);
      await watch.stop();
    }
  }

  async #store(all: readonly string[]): Promise<boolean> {
    let count = 0;
    await this.#inSteps(all, async (keys) => {
      const charge = this.#parts.budget.open();
      const values = keys.map((key) => [key, encodeEntry(this.#found.get(key)!, charge)] as const);
      const stored = await this.#claims.store(values, this.#decode);
      // A command that has timed out may still read its value.
      if (stored < keys.length) charge.forgetBlocks();
      charge.release();
      count += stored;
      if (this.#decode !== REPLACE_ANY || stored < keys.length) return;
      await this.#parts.client.onPrimary(this.#firstKeys(keys).map((key) => ["DEL", key]));
    });
    return count === all.length;
  }

  /** Whether the outputs are of different models or lengths. Warns if they are. */
  #isMixed(): boolean {
    const mismatch = findMismatch(this.#found.values()), [key] = this.#keys;
    if (mismatch === null) return false;
    this.#parts.log.warnOnce(
      `the proxy found outputs ${mismatch} under one name, and computes such batches again; ` +
        `remove the old outputs with DELPREFIX ${key.slice(0, key.lastIndexOf(":") + 1)}`,
    );
    return true;
  }

  /** Makes the batch compute all of its inputs, and replace their entries. */
  #discardOutputs(): void {
    this.#found.clear();
    this.#decode = REPLACE_ANY;
  }

  #assemble(status: string): ProxyAnswer {
    const { statistics } = this.#parts, { api, body, inputs, model, report } = this.#request;
    const found = this.#keys.map((key) => this.#found.get(key)!);
    const key = this.#inputs.size === 1 ? this.#hitKey ?? this.#keys[0] : undefined;
    const headers = withCacheStatus(this.#headers, status, key);
    for (const [key, { description }] of this.#found) {
      if (this.#computed.has(key)) continue;
      statistics.add(model, "cachedInputs");
      statistics.saved(model, description);
    }
    if (status === "hit") {
      const oldestS = found.reduce((s, { description }) => Math.max(s, ageS(description)), 0);
      headers.push(["age", `${oldestS}`]);
      statistics.answered(report, "hit");
    }
    const { description } = found.find((each) => "envelope" in each.description) ?? found[0];
    const envelope = this.#envelope ?? cachedEnvelope(description.model, description.envelope);
    const texts = () => inputs!.map(({ start, end }) => body.subarray(start, end));
    return { status: 200, headers, body: joinAnswer(api.list!, envelope, found, texts) };
  }

  get #endpoint(): number {
    return crc32(`${this.#request.report.path} ${this.#request.model}`);
  }

  #missing(): string[] {
    return [...this.#inputs.keys()].filter((key) => !this.#found.has(key));
  }

  async #inSteps<Each>(all: readonly Each[], step: (some: Each[]) => unknown): Promise<void> {
    for (let at = 0; at < all.length; at += KEYS_PER_STEP) {
      if (at > 0) await this.#parts.pacer.wait();
      await step(all.slice(at, at + KEYS_PER_STEP));
    }
  }
}

/**
 * Whether an answer with this status may refer to inputs by position. Such an answer is wrong for
 * the client if only some of its inputs were sent.
 */
function mayDependOnInputs(status: number): boolean {
  return status === 200 || status === 400 || status === 413 || status === 422;
}
