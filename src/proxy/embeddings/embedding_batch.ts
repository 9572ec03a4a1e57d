// Answers one request of `/embeddings`, whose inputs are cached one by one.
//
// The batch looks its inputs up, claims the missing ones, and sends those in one request. Only then
// does it wait for the inputs that other batches have claimed, so no two batches wait for each
// other. If one of those batches fails, this batch sends all inputs that it still lacks, and does
// not wait again.
import { runPaced } from "../../runtime/pacing.ts";
import type { BypassReason } from "../../telemetry/table/proxy_rows.ts";
import { tokenCount } from "../answers/answer_check.ts";
import { type Bytes, gather } from "../body_source.ts";
import {
  ageS,
  decodeEmbedding,
  type EmbeddingDescription,
  encodeEntry,
  type Entry,
} from "../cache_entry.ts";
import type { Claims } from "../claims.ts";
import type { Span } from "../json_spans.ts";
import { type Header, sharedHeaders, withCacheStatus } from "../proxy_headers.ts";
import { BATCH_ANSWER_BYTES_MAX, UNATTENDED_BATCH_MS_MAX } from "../proxy_limits.ts";
import type { CacheableRequest, ProxyAnswer, ProxyParts } from "../proxy_parts.ts";
import { storingObstacle } from "../upstream.ts";
import { shortLived } from "../../runtime/short_lived.ts";
import {
  type Envelope,
  estimateItemBytes,
  inputsOf,
  joinAnswer,
  splitAnswer,
  unbilledEnvelope,
  withInputs,
  withUsageOf,
} from "./embedding_json.ts";

type Embedding = Entry<EmbeddingDescription>;
/** What ends a batch early: the upstream's own answer, or a reason to pass the request through. */
type Exit = ProxyAnswer | BypassReason;

/** The number of keys that are hashed, read, claimed or stored before other clients get a turn. */
const KEYS_PER_STEP = 128;
/** The estimated memory of an input's key, its entries in the maps, and its parts of the answer. */
const INPUT_OVERHEAD_BYTES = 1024;
/** Allows for vectors of unequal size, and for the overhead of buffering an answer. */
const ANSWER_MARGIN = 1.1;
const SLICE_MS = 1;

export class EmbeddingBatch {
  readonly #parts: ProxyParts;
  readonly #request: CacheableRequest;
  /** The value of the request's `input`. */
  readonly #input: Span;
  readonly #claims: Claims;
  /** The cache key of each input, in the request's order. */
  readonly #keys: string[] = [];
  /** The first input with each key. Equal inputs have the same key. */
  readonly #inputs = new Map<string, Span>();
  readonly #found = new Map<string, Embedding>();
  /** The envelope of the upstream's last answer. */
  #envelope: Envelope | null = null;
  #headers: Header[] = [["content-type", "application/json"]];
  #storing = "";

  constructor(parts: ProxyParts, request: CacheableRequest, input: Span) {
    this.#parts = parts;
    this.#request = request;
    this.#input = input;
    this.#claims = parts.newClaims();
  }

  async answer(): Promise<Exit | "miss"> {
    const { body, model, upstream, directives, charge } = this.#request;
    const inputs = inputsOf(body, this.#input);
    if (inputs === null) return "body";
    charge.add(inputs.length * INPUT_OVERHEAD_BYTES);
    const keyOf = this.#parts.keys.ofInputs(model, upstream, body, this.#input);
    await this.#inSteps(inputs, (some) => {
      for (const input of some) {
        const key = keyOf(input);
        this.#keys.push(key);
        this.#inputs.getOrInsert(key, input);
      }
    });
    const refusal = directives.refreshes ? null : await this.#lookUp();
    if (refusal !== null) return refusal;
    const cachedCount = this.#found.size;
    if (cachedCount === this.#inputs.size) return this.#assemble("hit");
    if (directives.onlyIfCached) return "miss";
    const forward = directives.refreshes ? "request" : cachedCount > 0 ? "partial" : "miss";
    try {
      const exit = await this.#compute();
      if (typeof exit === "string") return exit;
      const isCollapsed = exit === null && this.#envelope === null;
      const outcome = isCollapsed ? "collapsed" : cachedCount > 0 ? "partial" : "misses";
      this.#parts.statistics.add(model, outcome);
      const status = `fwd=${forward}${isCollapsed ? "; collapsed" : this.#storing}`;
      if (exit === null) return this.#assemble(status);
      return { ...exit, headers: withCacheStatus(exit.headers, status) };
    } finally {
      await this.#claims.release();
    }
  }

  async #lookUp(): Promise<BypassReason | null> {
    const { charge, directives: { maxAgeS } } = this.#request;
    let refusal: BypassReason | null = null;
    await this.#inSteps([...this.#inputs.keys()], async (keys) => {
      if (this.#parts.budget.isSpent) refusal ??= "memory";
      if (refusal !== null) return;
      const values = await this.#parts.client.read(["MGET", ...keys], charge);
      if (!Array.isArray(values)) return void (refusal = "store");
      values.forEach((value, i) =>
        this.#addCached(keys[i], decodeEmbedding(value as Bytes | null, maxAgeS))
      );
    });
    return refusal;
  }

  /** Gets the missing inputs from the upstream and from other batches. */
  async #compute(): Promise<Exit | null> {
    const claims = this.#claims, signal = this.#request.signal();
    if (this.#request.directives.refreshes) {
      await this.#inSteps(this.#missing(), (keys) => claims.seize(keys));
      return await this.#send(this.#missing());
    }
    const awaited = await this.#claimMissing();
    const exit = await this.#send(this.#missing().filter((key) => !awaited.has(key)));
    if (exit !== null) return exit;
    await claims.release();
    for (const key of awaited) {
      if (this.#found.has(key)) continue;
      const result = await claims.wait(key, this.#decode, signal);
      if (typeof result === "string") break;
      this.#addCached(key, result.found);
      if (this.#parts.turns.isDue) await this.#parts.turns.wait();
    }
    signal.throwIfAborted();
    // Release the lease, so that the next waiting batch learns of the failure too.
    await claims.release();
    await this.#claimMissing();
    return await this.#send(this.#missing());
  }

  /** Claims the missing keys. Returns the keys that other batches have claimed. */
  async #claimMissing(): Promise<Set<string>> {
    const busy = new Set<string>();
    await this.#inSteps(this.#missing(), async (keys) => {
      (await this.#claims.take(keys, this.#decode)).forEach((result, i) => {
        if (result === "busy") busy.add(keys[i]);
        else if (typeof result === "object") this.#addCached(keys[i], result.found);
      });
    });
    return busy;
  }

  /** Estimates whether the answer for `count` inputs can be buffered. */
  #canBuffer(count: number): boolean {
    const { body, fields } = this.#request, [known] = this.#found.values();
    const itemBytes = known?.body.length ?? estimateItemBytes(body, fields!);
    const bytesMax = Math.min(BATCH_ANSWER_BYTES_MAX, this.#parts.budget.freeBytes - body.length);
    return count * itemBytes * ANSWER_MARGIN <= bytesMax;
  }

  /** Sends the inputs of these keys, and stores their vectors. */
  async #send(missing: readonly string[]): Promise<Exit | null> {
    if (missing.length === 0) return null;
    // An answer that cannot be buffered is of use only if it answers the client's own request.
    const keys = this.#canBuffer(missing.length) ? missing : this.#keys;
    const { statistics, turns } = this.#parts, { body, model, charge } = this.#request;
    const inputs = keys.map((key) => this.#inputs.get(key)!), startedAtMs = performance.now();
    const isOriginal = keys.length === this.#keys.length;
    const sent = isOriginal ? body : withInputs(body, this.#input, inputs);
    if (!isOriginal) charge.add(sent.length);
    statistics.add(model, "calls");
    statistics.add(model, "sentInputs", keys.length);
    const { answer, content } = await this.#fetch(sent), headers = sharedHeaders(answer.headers);
    const modelMs = performance.now() - startedAtMs, obstacle = storingObstacle(answer);
    const isWhole = content instanceof Uint8Array;
    statistics.add(model, "callMs", Math.round(modelMs));
    const pace = { sliceMs: SLICE_MS, pause: () => turns.wait() };
    const split = answer.status === 200 && isWhole
      ? await runPaced(splitAnswer(content, keys.length), pace) ?? null
      : null;
    if (split === null) {
      statistics.add(model, "notStored");
      this.#storing = `; detail=${obstacle ?? (isWhole ? "incomplete" : "size")}`;
      if (isOriginal || !mayDependOnInputs(answer.status)) {
        return { status: answer.status, headers, body: isWhole ? [content] : content };
      }
      if (!isWhole) content.close();
      return "answer";
    }
    const { envelope, items } = split, tokens = tokenCount(envelope.usage);
    const allBytes = inputs.reduce((sum, { start, end }) => sum + end - start, 0);
    items.forEach(({ body, indexAt }, i) => {
      // The upstream reports only the total, so each input gets a share by its length.
      const share = (total: number) =>
        Math.round(total * (inputs[i].end - inputs[i].start) / allBytes * 100) / 100;
      const cost = { tokens: share(tokens), modelMs: share(modelMs) };
      const name = typeof envelope.model === "string" ? envelope.model : model;
      const description = { storedAtMs: Date.now(), ...cost, indexAt, model: name };
      this.#found.set(keys[i], { description, body });
    });
    this.#envelope = withUsageOf(this.#envelope, envelope);
    this.#headers = headers;
    const failure = obstacle ?? (await this.#store(missing) ? null : "store");
    if (failure !== null) statistics.add(model, "notStored");
    this.#storing = failure === null ? "; stored" : `; detail=${failure}`;
    return null;
  }

  /**
   * Sends a body to the upstream and reads the answer. The call continues after its client has
   * left, because other batches may wait for it.
   */
  async #fetch(body: Bytes) {
    const { upstream, budget } = this.#parts, request = this.#request, signal = request.signal();
    const unattended = new AbortController();
    let timer: ReturnType<typeof setTimeout> | undefined;
    const onLeft = () => timer = setTimeout(() => unattended.abort(), UNATTENDED_BATCH_MS_MAX);
    if (signal.aborted) onLeft();
    signal.addEventListener("abort", onLeft);
    try {
      const answer = await upstream.send(request.upstream, body, unattended.signal);
      const content = await gather(answer.body, budget, request.charge, BATCH_ANSWER_BYTES_MAX);
      return { answer, content };
    } finally {
      signal.removeEventListener("abort", onLeft);
      clearTimeout(timer);
    }
  }

  async #store(all: readonly string[]): Promise<boolean> {
    let count = 0;
    await this.#inSteps(all, async (keys) => {
      const values = keys.map((key) => [key, encodeEntry(this.#found.get(key)!)] as const);
      count += await this.#claims.store(values);
    });
    return count === all.length;
  }

  #assemble(status: string): ProxyAnswer {
    const found = this.#keys.map((key) => this.#found.get(key)!);
    const headers = withCacheStatus(this.#headers, status);
    if (status === "hit") {
      const oldestS = found.reduce((s, { description }) => Math.max(s, ageS(description)), 0);
      headers.push(["age", `${oldestS}`]);
      this.#parts.statistics.add(this.#request.model, "hits");
    }
    const items = found.map(({ description, body }) => ({ body, indexAt: description.indexAt }));
    const envelope = this.#envelope ?? unbilledEnvelope(found[0].description.model);
    return { status: 200, headers, body: joinAnswer(envelope, items) };
  }

  #missing(): string[] {
    return [...this.#inputs.keys()].filter((key) => !this.#found.has(key));
  }

  /** Decodes a stored value that an attempt to claim its key has returned. */
  readonly #decode = shortLived((value: Bytes): Embedding | null => {
    this.#request.charge.add(value.length);
    return decodeEmbedding(value, this.#request.directives.maxAgeS);
  });

  /** Takes a vector that this batch does not have to compute. */
  #addCached(key: string, embedding: Embedding | null): void {
    if (embedding === null) return;
    const { model } = this.#request;
    this.#found.set(key, embedding);
    this.#parts.statistics.add(model, "cachedInputs");
    this.#parts.statistics.saved(model, embedding.description);
  }

  async #inSteps<Each>(all: readonly Each[], step: (some: Each[]) => unknown): Promise<void> {
    for (let at = 0; at < all.length; at += KEYS_PER_STEP) {
      if (at > 0 && this.#parts.turns.isDue) await this.#parts.turns.wait();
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
