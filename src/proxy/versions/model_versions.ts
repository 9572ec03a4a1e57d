// Ties each entry to a version of its model: one that was declared, Ollama's digest, vLLM's root and
// its last load.
//
// A request takes the versions that are current when it arrives. From the first change on they are
// part of its keys, so it shares neither entries nor calls with other versions, and a rollback finds
// the old entries. The first version keeps the plain keys, which earlier releases wrote too.
import type { Config } from "../../config/config.ts";
import { namedRoute, VECTOR_TTL_MS } from "../../config/proxy_settings.ts";
import type { Engine } from "../../engine/engine.ts";
import type { VersionRecord } from "../../process/shared_versions.ts";
import { asciiText, includesAscii } from "../../runtime/byte_text.ts";
import { awaitInRuntime } from "../../runtime/runtime_work.ts";
import { embeds } from "../apis/api.ts";
import { listsAdapters, repositoryChangeOf, updatedRootOf } from "../apis/model_repository.ts";
import type { RequestKind } from "../apis/request_kind.ts";
import type { ProxyAnswer } from "../messages/answer_source.ts";
import { type BodySource, type Bytes, NO_BYTES } from "../messages/body_source.ts";
import { Presence } from "../messages/presence.ts";
import type { Header } from "../messages/proxy_headers.ts";
import type { UpstreamRequest } from "../upstream/upstream.ts";
import { isBelow } from "../upstream/upstream_url.ts";
import { adapterState } from "./adapter_state.ts";
import { DELETED, hadCurrentDigest, isOfCurrentDigest } from "./digest_history.ts";
import { LearnedSalts } from "./learned_salts.ts";
import { relayChange } from "./model_change.ts";
import { ModelLoads } from "./model_loads.ts";
import type { ModelWatch } from "./model_watch.ts";
import { checksumOf } from "./named_version.ts";
import type {
  AnyEntry,
  EntryVersions,
  RequestVersion,
  VersionedRequest,
} from "./request_version.ts";
import { Scopes } from "./scopes.ts";
import { createWatches, type UpstreamWatches } from "./upstream_watches.ts";
import { VectorMarks } from "./vector_marks.ts";
import type { VersionFile } from "./version_file.ts";
import type { VersionParts } from "./version_parts.ts";
import { CENTURY_MS, type NewRecord, timeAfter, VersionRecords } from "./version_records.ts";

const NATIVE_PATH = /^\/api\/(?:chat|generate|embed|embeddings|show|tags|ps)(?:\?|$)/;
const CHANGING_PATH = /^\/api\/(?:create|pull|copy|delete)(?:\?|$)/;
const FINGERPRINT = new TextEncoder().encode('"fp_ollama"');
const FINGERPRINT_FIELD = /"system_fingerprint": ?"fp_ollama"/;
/** Ollama sends its fingerprint before the choices. */
const FINGERPRINT_BYTES_MAX = 1024;
const VLLM_FINGERPRINT = "vllm-";

export class ModelVersions implements EntryVersions {
  readonly marks: VectorMarks;
  readonly #records: VersionRecords;
  readonly #learned: LearnedSalts;
  readonly #loads: ModelLoads;
  readonly #scopes = new Scopes();
  readonly #watches: ReadonlyMap<string, UpstreamWatches>;

  /** `parts.upstream` serves the polls. */
  constructor(
    readonly parts: VersionParts,
    readonly engine: Engine,
    file: VersionFile | null,
  ) {
    const { config, cluster, settings, metrics: { memory: { versions: memory } } } =
      engine.services;
    const retentionMs = longestTtlMs(config);
    const hasKeys = () => engine.store.entryCounts(settings.databaseAt(0)).entries > 0;
    const words = new Float64Array(memory.words);
    const onLoad = () => this.#changedFlags();
    this.#records = new VersionRecords(parts, { memory, file, cluster, hasKeys, onLoad });
    this.#learned = new LearnedSalts(this.#records, retentionMs);
    this.#loads = new ModelLoads(this.#records);
    this.marks = new VectorMarks(this.#records, retentionMs);
    this.#watches = createWatches(parts, this.#records, config, words, retentionMs);
    // Take over the key of 0.4.0 before a client can flush it.
    void awaitInRuntime(settings.untilStarted()).then(() => this.#records.ensure());
  }

  /** Returns the current versions. `base` is the upstream's URL, as in `--proxy`. */
  of(
    base: string,
    upstream: UpstreamRequest,
    { api, model }: Pick<RequestKind, "api" | "model">,
    mayPoll: boolean,
  ): RequestVersion | Promise<RequestVersion> {
    const { ollama, vllm } = this.#watches.get(base)!;
    const headers = this.parts.keys.headers.of(upstream.headers);
    const loading = this.#records.ensure();
    const followsRoot = !embeds(api);
    const current = () => this.#current(base, upstream.url, headers, model, mayPoll, followsRoot);
    const polled = () => {
      const digests = mayPoll ? this.#ensure(ollama, upstream) : null;
      const roots = mayPoll && followsRoot ? this.#ensure(vllm, upstream) : null;
      return (digests ?? roots) === null ? current() : Promise.all([digests, roots]).then(current);
    };
    return loading?.then(polled) ?? polled();
  }

  accepts(request: VersionedRequest, entry: AnyEntry): boolean {
    const { version, model } = request;
    const { digest } = entry.description;
    const watch = this.#watches.get(version.base)!.ollama;
    const record = watch.models.recordOf(model);
    const root = this.#rootOf(version.base, model, version.followsRoot);
    // The entry is of an earlier release, or the records were lost.
    const isNews = !watch.isRecognized && version.mayPoll &&
      (digest !== undefined ||
        !("named" in entry.description) && revealsOllama(watch, request, entry));
    if (isNews) void this.#recognize(watch, request.upstream);
    const hasDigest = record === undefined
      ? digest === undefined || !version.mayPoll
      : isOfCurrentDigest(record, entry);
    const hasRoot = root === undefined || hadCurrentDigest(root, entry.description.storedAtMs);
    const isAccepted = hasDigest && hasRoot && this.#isInEpoch(request, record, root) &&
      !this.#learned.isSuspended(version.scope, entry);
    if (isAccepted) void this.#records.noteUse();
    else version.hasFoundRetired = true;
    return isAccepted;
  }

  async admit(
    request: VersionedRequest,
    entries: readonly AnyEntry[],
    fingerprint: string = "",
  ): Promise<boolean> {
    const { version, model } = request;
    const { ollama, vllm } = this.#watches.get(version.base)!;
    const headers = (): Header[] => this.#pollHeadersOf(request.upstream);
    // An entry of the same millisecond as the mark would count as an earlier one.
    if (entries[0].description.storedAtMs <= version.markedAtMs) {
      for (const { description } of entries) description.storedAtMs = version.markedAtMs + 1;
    }
    if (ollama.isRecognized || revealsOllama(ollama, request, entries[0])) {
      await ollama.noteAnswer(model, headers);
    }
    if (version.followsRoot && (vllm.isRecognized || fingerprint.startsWith(VLLM_FINGERPRINT))) {
      await vllm.noteAnswer(model, headers);
    }
    const restoring = this.#records.noteUse();
    if (restoring !== null) await restoring;
    const record = ollama.models.recordOf(model);
    // Only Ollama's digest is stored. An entry's time of storing shows which vLLM root it had.
    if (record !== undefined) {
      for (const { description } of entries) description.digest = checksumOf(record.version);
    }
    return record?.version !== DELETED && this.isCurrent(request);
  }

  isCurrent(request: VersionedRequest): boolean {
    const { version, model } = request;
    const digest = this.#watches.get(version.base)!.ollama.models.recordOf(model);
    const root = this.#rootOf(version.base, model, version.followsRoot);
    return this.#isInEpoch(request, digest, root) &&
      version.markedAtMs === this.marks.timeOf(version);
  }

  /**
   * Runs `send` for a request that passes through, and notices what it reveals or changes. If `send`
   * gets a `presence`, that replaces the client's, whose departure would cancel the request.
   */
  async relay(
    base: string,
    request: UpstreamRequest,
    sent: Bytes | BodySource,
    send: (presence?: Presence) => Promise<ProxyAnswer>,
  ): Promise<ProxyAnswer> {
    const known = sent instanceof Uint8Array ? sent : NO_BYTES;
    const change = request.method === "POST" ? repositoryChangeOf(request.url, known) : null;
    const updated = request.method === "POST" ? updatedRootOf(request.url) : null;
    if (change !== null || updated !== null) {
      const readState = (): Promise<string | undefined> | undefined =>
        listsAdapters(request.url)
          ? adapterState(this.parts, request.url, this.#pollHeadersOf(request), known)
          : undefined;
      const before = await readState();
      // The server finishes a load even if the client gives up, so the proxy awaits the result.
      const answer = await send(new Presence());
      if (answer.status < 200 || answer.status >= 300) return answer;
      if (change !== null) await this.#loads.add(change, { before, after: await readState() });
      if (updated !== null) await this.marks.markUpstreams(this.#basesOf(updated));
      return answer;
    }
    const watch = this.#watches.get(base)!.ollama,
      rest = request.url.slice(watch.root.length);
    if (CHANGING_PATH.test(rest)) {
      const deletion = rest.startsWith("/api/delete") ? known : null;
      return await relayChange(watch, this.#pollHeadersOf(request), deletion, send);
    }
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
    const record = declared(base, version, "command", records.byId.get(base));
    return await records.publish([record])
      ? null
      : "TRYAGAIN the version applies on this node, but the store is full or unavailable";
  }

  /** Call it every second. Repeats what has failed, and notices if the key has changed. */
  sweep(): void {
    const { isLoaded, byId, refresher } = this.#records;
    const keepsKey = this.engine.services.workerIndex === 0 && (!isLoaded || byId.size > 0);
    if (keepsKey || refresher.isFailing) void refresher.run();
    for (const { ollama, vllm } of this.#watches.values()) {
      ollama.sweep();
      vllm.sweep();
    }
  }

  /** Stores the records once more, if any are unsaved. */
  async stop(): Promise<void> {
    if (this.#records.byId.size > 0) await this.#records.refresher.runBriefly();
  }

  #current(
    base: string,
    url: string,
    headers: readonly Header[],
    model: string,
    mayPoll: boolean,
    followsRoot: boolean,
  ): RequestVersion {
    const { byId, isLoaded: isKnown } = this.#records;
    const declared = byId.get(base);
    const digest = this.#watches.get(base)!.ollama.models.recordOf(model);
    const root = this.#rootOf(base, model, followsRoot);
    let salt = declared ? ` declared ${declared.version}` : "";
    if (digest && digest.version !== digest.first) salt += ` digest ${digest.version}`;
    if (root && root.version !== root.first) salt += ` root ${JSON.stringify(root.version)}`;
    const loadedAtMs = this.#loads.timeOf(url, model);
    if (loadedAtMs > 0) salt += ` loaded ${loadedAtMs}`;
    const scope = this.#scopes.of(url, salt, model, headers);
    return {
      base,
      scope,
      salt,
      namedSalts: this.#learned.of(scope),
      epoch: epochOf(declared, digest, root, loadedAtMs),
      isKnown,
      mayPoll,
      followsRoot,
      markedAtMs: this.marks.timeOf({ base, scope }),
      hasFoundRetired: false,
    };
  }

  /** Returns the upstreams that lead to the server with this URL. */
  #basesOf(root: string): string[] {
    return [...this.#watches.keys()].filter((base) => isBelow(base, root) || isBelow(root, base));
  }

  #rootOf(base: string, model: string, followsRoot: boolean): VersionRecord | undefined {
    return followsRoot ? this.#watches.get(base)!.vllm.models.recordOf(model) : undefined;
  }

  #isInEpoch(
    { version, upstream, model }: VersionedRequest,
    digest: VersionRecord | undefined,
    root: VersionRecord | undefined,
  ): boolean {
    const declared = this.#records.byId.get(version.base);
    return version.epoch ===
      epochOf(declared, digest, root, this.#loads.timeOf(upstream.url, model));
  }

  /** A flag counts only when its value is new, so that a restart does not undo a later command. */
  #changedFlags(): NewRecord[] {
    const { proxyModelVersions, proxyRoutes } = this.engine.services.config;
    return proxyModelVersions.flatMap(({ prefix, version }) => {
      const base = namedRoute(proxyRoutes, prefix)!.url;
      const old = this.#records.byId.get(base);
      return old?.flag === version ? [] : [declared(base, version, "flag", old)];
    });
  }

  #recognize(watch: ModelWatch, request: UpstreamRequest): Promise<void> | null {
    watch.recognize();
    return this.#ensure(watch, request);
  }

  #ensure(watch: ModelWatch, request: UpstreamRequest): Promise<void> | null {
    return watch.isRecognized ? watch.ensure(this.#pollHeadersOf(request)) : null;
  }

  #pollHeadersOf({ headers }: UpstreamRequest): Header[] {
    return this.parts.keys.headers.withCredentials(headers);
  }
}

function epochOf(
  declared: VersionRecord | undefined,
  digest: VersionRecord | undefined,
  root: VersionRecord | undefined,
  loadedAtMs: number,
): number {
  return (declared?.changedAtMs ?? 0) + (digest?.changedAtMs ?? 0) + (root?.changedAtMs ?? 0) +
    loadedAtMs;
}

function revealsOllama(watch: ModelWatch, request: VersionedRequest, entry: AnyEntry): boolean {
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

function declared(
  upstream: string,
  version: string,
  source: "flag" | "command",
  old: VersionRecord | undefined,
): NewRecord {
  const flag = source === "flag" ? version : old?.flag;
  const changedAtMs = old?.version === version ? old.changedAtMs : timeAfter(old?.savedAtMs);
  const isFirstDeclared = old === undefined || old.version === version && old.isFirstDeclared;
  const id = upstream;
  return { id, upstream, model: "*", version, source, changedAtMs, flag, isFirstDeclared };
}
