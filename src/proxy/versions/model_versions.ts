// Ties each entry to a version of its model: one that was declared, Ollama's digest, and the one
// that answers name.
//
// A request takes the versions that are current when it arrives. From the first change on they are
// part of its keys, so it shares neither entries nor calls with other versions, and a rollback finds
// the old entries. The first version keeps the plain keys, which earlier releases wrote too.
import type { Engine } from "../../engine/engine.ts";
import type { VersionRecord } from "../../telemetry/model_versions.ts";
import { isStreamType } from "../answers/answer_check.ts";
import type { AnswerDescription } from "../cache_entry.ts";
import { type Header, headerValue } from "../proxy_headers.ts";
import type { ProxyAnswer, ProxyParts } from "../proxy_parts.ts";
import type { UpstreamRequest } from "../upstream/upstream.ts";
import { AnswerRuns } from "./answer_runs.ts";
import { checksumOf, LearnedVersions } from "./learned_versions.ts";
import { relayChange } from "./model_change.ts";
import { namedVersion } from "./named_version.ts";
import { OllamaWatch, wasCurrentAt } from "./ollama_watch.ts";
import { after, CENTURY_MS, VersionRecords } from "./version_records.ts";
import { namedRoute, VECTOR_TTL_MS } from "../../config/proxy_settings.ts";
import type { Config } from "../../config/config.ts";
import type {
  AnyEntry,
  EntryVersions,
  RequestVersion,
  VersionedRequest,
} from "./request_version.ts";
import { asciiText, includesAscii } from "../../runtime/byte_text.ts";

const NATIVE_PATH = /^\/api\/(?:chat|generate|embed|embeddings|show|tags|ps)(?:\?|$)/;
const CHANGING_PATH = /^\/api\/(?:create|pull|copy|delete)(?:\?|$)/;
const OLLAMA_PORT = "11434", FINGERPRINT = new TextEncoder().encode('"fp_ollama"');
const FINGERPRINT_FIELD = /"system_fingerprint": ?"fp_ollama"/;
/** Ollama sends its fingerprint before the choices. */
const FINGERPRINT_BYTES_MAX = 1024;
const SAVE_ATTEMPTS_MAX = 3;

export class ModelVersions implements EntryVersions {
  readonly #records: VersionRecords;
  readonly #learned: LearnedVersions;
  readonly #watches = new Map<string, OllamaWatch>();

  /** `parts.upstream` serves the polls. */
  constructor(
    readonly parts: Pick<ProxyParts, "store" | "upstream" | "sweep" | "log" | "keys">,
    readonly engine: Engine,
  ) {
    const { config, cluster, metrics: { memory: { versions: memory } } } = engine.services;
    // Whether there were keys at startup, and then the time of each upstream's last poll.
    const words = new Float64Array(memory.words);
    this.#records = new VersionRecords(parts, memory.text, cluster !== null, (stored) => {
      words[0] = engine.store.entryCounts(engine.services.settings.databaseAt(0)).entries;
      return this.#changedFlags(stored);
    });
    this.#learned = new LearnedVersions(
      this.#records,
      new AnswerRuns(memory.runs),
      longestTtlMs(config),
      () => cluster !== null || words[0] > 0,
    );
    const flagged = config.proxyOllamaPrefixes.map((it) => namedRoute(config.proxyRoutes, it)!.url);
    config.proxyRoutes.forEach(({ url }, i) => {
      const root = url.replace(/(?<!\/)\/(?:v1|api)$/, "");
      const word = i + 1 < words.length ? words.subarray(i + 1) : new Float64Array(1);
      const watch = this.#watches.values().find((other) => other.root === root) ??
        new OllamaWatch(parts, this.#records, root, word);
      if (new URL(url).port === OLLAMA_PORT || flagged.includes(url)) {
        watch.recognize();
      }
      this.#watches.set(url, watch);
    });
  }

  /** Returns the current versions. `base` is the upstream's URL, as in `--proxy`. */
  of(
    base: string,
    upstream: UpstreamRequest,
    model: string,
    mayPoll: boolean,
  ): RequestVersion | Promise<RequestVersion> {
    const watch = this.#watches.get(base)!;
    const headers = this.#headersOf(upstream), loading = this.#records.ensure();
    const current = () => this.#current(base, upstream.url, headers, model, mayPoll);
    if (loading === null && !watch.isRecognized) return current();
    const polled = () =>
      (mayPoll && watch.isRecognized ? watch.ensure(headers) : null)?.then(current) ?? current();
    return loading?.then(polled) ?? polled();
  }

  accepts(request: VersionedRequest, entry: AnyEntry): boolean {
    const { version, model } = request, { digest, storedAtMs } = entry.description;
    const watch = this.#watches.get(version.base)!, record = watch.recordOf(model);
    // The entry is of an earlier release, or the records were lost.
    const isNews = !watch.isRecognized && version.mayPoll &&
      (digest !== undefined ||
        !("named" in entry.description) && revealsOllama(watch, request, entry));
    if (isNews) void this.#recognize(watch, request.upstream);
    const isCurrent = record === undefined
      ? digest === undefined || !version.mayPoll
      : wasCurrentAt(record, storedAtMs) && (digest ?? tagOf(record)) === tagOf(record);
    if (isCurrent && !namesAnother(version, entry)) return true;
    version.hasFoundRetired = true;
    return false;
  }

  async admit(request: VersionedRequest, entries: readonly AnyEntry[]): Promise<boolean> {
    const { version: { base, scope, epoch }, model } = request, [first] = entries;
    const watch = this.#watches.get(base)!, named = nameOf(first);
    if (named !== "") this.#learned.count(scope, base, model, named);
    if (watch.isRecognized || revealsOllama(watch, request, first)) {
      await watch.noteAnswer(model, () => this.#headersOf(request.upstream));
    }
    const record = watch.recordOf(model);
    if (record) { for (const { description } of entries) description.digest = tagOf(record); }
    return epoch === epochOf(this.#records.byId.get(base), record);
  }

  /** Runs `send` for a request that passes through, and notices what it reveals or changes. */
  async relay(
    base: string,
    request: UpstreamRequest,
    send: () => Promise<ProxyAnswer>,
  ): Promise<ProxyAnswer> {
    const watch = this.#watches.get(base)!,
      rest = request.url.slice(watch.root.length);
    if (CHANGING_PATH.test(rest)) return await relayChange(watch, this.#headersOf(request), send);
    const answer = await send(), { status, body } = answer;
    if (status !== 200 || watch.isRecognized) return answer;
    if (NATIVE_PATH.test(rest) || !("next" in body) && hasFingerprint(body[0])) {
      await this.#recognize(watch, request);
    }
    return answer;
  }

  /** Declares the version of an upstream's models. Returns an error reply, or null. */
  async declare(base: string, version: string): Promise<string | null> {
    const records = this.#records;
    await records.refresher.runAgain();
    if (!records.isLoaded) return "TRYAGAIN the stored model versions cannot be read";
    let isSaved = await records.save([declared(base, version, "command", records.byId.get(base))]);
    // Another worker may have written the key first.
    for (let i = 1; !isSaved && i < SAVE_ATTEMPTS_MAX; i++) isSaved = await records.refresher.run();
    await records.untilKnown();
    return isSaved
      ? null
      : "TRYAGAIN the version applies on this node, but the store is full or unavailable";
  }

  /** Call it every second. Repeats what has failed, and restores the key if it was lost. */
  sweep(): void {
    const { isLoaded, byId, refresher } = this.#records;
    const keepsKey = this.engine.services.workerIndex === 0 && (!isLoaded || byId.size > 0);
    if (keepsKey || refresher.isFailing) void refresher.run();
    for (const watch of this.#watches.values()) watch.sweep();
  }

  /** Stores the records once more, if the key lacks any. */
  async stop(): Promise<void> {
    if (this.#records.byId.size > 0) await this.#records.refresher.runBriefly();
  }

  #current(
    base: string,
    url: string,
    headers: readonly Header[],
    model: string,
    mayPoll: boolean,
  ): RequestVersion {
    const { byId, isLoaded: isKnown } = this.#records, declared = byId.get(base);
    const digest = this.#watches.get(base)!.recordOf(model);
    let salt = declared ? ` declared ${declared.version}` : "";
    if (digest && digest.version !== digest.first) salt += ` digest ${digest.version}`;
    const scope = this.#learned.scopeOf(url, salt, model, headers);
    const learned = byId.get(scope.id), epoch = epochOf(declared, digest);
    const named = learned ? checksumOf(learned.version) : this.#learned.runs.settled(scope);
    const namedSalt = learned && learned.first !== `${named}` ? ` named ${named}` : "";
    return { base, scope, salt, namedSalt, epoch, named, isKnown, mayPoll, hasFoundRetired: false };
  }

  /** A flag counts only when its value is new, so that a restart does not undo a later command. */
  #changedFlags(stored: readonly VersionRecord[]): VersionRecord[] {
    const { proxyModelVersions, proxyRoutes } = this.engine.services.config;
    return proxyModelVersions.flatMap(({ prefix, version }) => {
      const base = namedRoute(proxyRoutes, prefix)!.url, old = stored.find(({ id }) => id === base);
      return old?.flag === version ? [] : [declared(base, version, "flag", old)];
    });
  }

  #recognize(watch: OllamaWatch, request: UpstreamRequest): Promise<void> | null {
    watch.recognize();
    return watch.ensure(this.#headersOf(request));
  }

  #headersOf({ headers }: UpstreamRequest): Header[] {
    return this.parts.keys.headers.of(headers);
  }
}

/** Whether an entry names another version than the request's. */
export function namesAnother(version: RequestVersion, entry: AnyEntry): boolean {
  const named = version.named === 0 ? "" : nameOf(entry);
  return named !== "" && checksumOf(named) !== version.named;
}

function nameOf({ description, body }: AnyEntry): string {
  if ("model" in description && typeof description.model === "string") return description.model;
  const { named, headers } = description as AnswerDescription;
  if (typeof named === "string") return named;
  return namedVersion(body, isStreamType(headerValue(headers, "content-type") ?? ""));
}

function revealsOllama(watch: OllamaWatch, request: VersionedRequest, entry: AnyEntry): boolean {
  const { url } = request.upstream, { length } = watch.root;
  if (url.startsWith("/api/", length) && NATIVE_PATH.test(url.slice(length))) return true;
  return "headers" in entry.description && hasFingerprint(entry.body);
}

function hasFingerprint(body: Uint8Array): boolean {
  const start = body.subarray(0, FINGERPRINT_BYTES_MAX);
  return includesAscii(start, FINGERPRINT) &&
    FINGERPRINT_FIELD.test(asciiText(start, 0, start.length));
}

function longestTtlMs({ proxyTtlMs, ttlRules }: Config): number {
  const all = [proxyTtlMs ?? VECTOR_TTL_MS, ...ttlRules.map(({ seconds }) => seconds * 1000)];
  return all.includes(0) ? CENTURY_MS : Math.max(VECTOR_TTL_MS, ...all);
}

function tagOf({ version }: VersionRecord): number {
  return checksumOf(version);
}

function epochOf(declared: VersionRecord | undefined, digest: VersionRecord | undefined): number {
  return (declared?.changedAtMs ?? 0) + (digest?.changedAtMs ?? 0);
}

function declared(
  upstream: string,
  version: string,
  source: "flag" | "command",
  old: VersionRecord | undefined,
): VersionRecord {
  const { savedAtMs } = after(old), flag = source === "flag" ? version : old?.flag;
  const changedAtMs = old?.version === version ? old.changedAtMs : savedAtMs;
  return { id: upstream, savedAtMs, upstream, model: "*", version, source, changedAtMs, flag };
}
