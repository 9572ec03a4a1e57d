// Follows the digests of an upstream's models, once it has proved to be Ollama.
import type { Period, VersionRecord } from "../../telemetry/model_versions.ts";
import type { Header } from "../proxy_headers.ts";
import type { ProxyParts } from "../proxy_parts.ts";
import { checksumOf, mayIdentify } from "./learned_versions.ts";
import { fetchDigests, ollamaName } from "./ollama_tags.ts";
import { Refresher } from "./refresher.ts";
import type { VersionRecords } from "./version_records.ts";

/** A worker skips its poll if another's is this recent. Both ages add up to less than 5 s. */
const SHARED_MS = 900, AGE_MS_MAX = 3500;
const DELETED = "deleted", DELETED_KEPT_MS = 30 * 86_400_000;
/** The time between polls of a server that has never had a list, and may only imitate Ollama. */
const PAUSE_MS = 60_000;
const PERIODS_MAX = 8, TRIES_MAX = 64;

export class OllamaWatch {
  readonly refresher: Refresher;
  /** Since when an answer or a possible change has awaited a poll, or 0. */
  #doubtAtMs = 0;
  #pausedUntilMs = 0;
  #isRecognized = false;
  #seenRecords: unknown = null;
  #models = new Map<string, VersionRecord>();
  /** The headers of the last successful poll, and the models that it listed. */
  #last: { headers: readonly Header[]; digests?: Map<string, string> } = { headers: [] };
  /** The headers of the latest client, which are tried if the others are refused. */
  #offered: readonly Header[] = [];
  /** The headers that have had their try since the last sweep. Null unless polls are refused. */
  #refused: Set<string> | null = null;
  /** The unlisted models that have caused a poll since the last sweep. */
  readonly #sought = new Set<number>();

  constructor(
    readonly parts: Pick<ProxyParts, "upstream" | "sweep" | "log">,
    readonly records: VersionRecords,
    readonly root: string,
    /** One shared word: the Unix time at which the last successful poll of any worker began. */
    readonly polledAtMs: Float64Array,
  ) {
    this.refresher = new Refresher(parts.sweep, AGE_MS_MAX, () => this.#poll());
  }

  get isRecognized(): boolean {
    return this.#isRecognized ||= this.#byName.size > 0 || this.polledAtMs[0] > 0;
  }

  recognize(): void {
    this.#isRecognized = true;
  }

  recordOf(model: string): VersionRecord | undefined {
    return this.isRecognized ? this.#byName.get(ollamaName(model)) : undefined;
  }

  /** Returns what a request with these hashed headers has to wait for. */
  ensure(headers: readonly Header[]): Promise<void> | null {
    const refused = this.#refused, text = refused === null ? "" : `${headers}`;
    this.#offered = headers;
    if (!refused || refused.has(text) || refused.size >= TRIES_MAX) return this.refresher.ensure();
    refused.add(text);
    return this.refresher.runBriefly();
  }

  /** Notes a fresh answer. Returns the poll to wait for if its model is new. */
  noteAnswer(model: string, headers: () => readonly Header[]): Promise<unknown> | null {
    const sought = this.#sought, name = checksumOf(model);
    this.recognize();
    this.noteDoubt();
    if (this.recordOf(model) || sought.has(name) || sought.size >= TRIES_MAX) return null;
    sought.add(name);
    this.#offered = headers();
    return this.refresher.runBriefly();
  }

  /** Makes the next sweep poll. */
  noteDoubt(): void {
    this.#doubtAtMs = Date.now();
  }

  async pollNow(headers: readonly Header[]): Promise<void> {
    this.#offered = headers;
    this.noteDoubt();
    await this.refresher.runAgain();
  }

  sweep(): void {
    this.#refused?.clear();
    this.#sought.clear();
    const isDue = this.refresher.isFailing || this.#doubtAtMs > this.polledAtMs[0];
    if (this.isRecognized && isDue) void this.refresher.run();
  }

  get #byName(): ReadonlyMap<string, VersionRecord> {
    const { byId } = this.records;
    if (byId === this.#seenRecords) return this.#models;
    const own = byId.values().filter((it) => it.source === "digest" && it.upstream === this.root);
    this.#seenRecords = byId;
    return this.#models = new Map(own.map((record) => [record.model, record]));
  }

  async #poll(): Promise<boolean> {
    const { parts, root, records } = this, startedAtMs = Date.now(), [lastAtMs] = this.polledAtMs;
    if (lastAtMs === 0 && parts.sweep.nowMs() < this.#pausedUntilMs) return true;
    if (lastAtMs > this.#doubtAtMs && Math.abs(startedAtMs - lastAtMs) < SHARED_MS) return true;
    const offered = this.#offered.filter((it) => mayIdentify(it) && !it[0].startsWith("content-"));
    await records.ensure();
    if (!records.isLoaded) return false;
    const before = this.#byName;
    let { headers } = this.#last, digests = await fetchDigests(parts, root, headers);
    if (isRefusal(digests) && `${offered}` !== `${headers}`) {
      digests = await fetchDigests(parts, root, headers = offered);
    }
    this.#refused = isRefusal(digests) ? this.#refused ?? new Set() : null;
    if (typeof digests === "number") {
      if (digests === 0 || digests >= 500) return false;
      parts.log.warnOnce(
        `the proxy cannot notice changed models: ${root}/api/tags has no list (status ${digests})`,
      );
      // Such an answer will not change soon, so only requests cause further polls.
      this.#doubtAtMs = 0;
      if (!isRefusal(digests) && before.size === 0) {
        this.#pausedUntilMs = parts.sweep.nowMs() + PAUSE_MS;
      }
      return true;
    }
    // A gateway may hide models from some clients, so only lists of the same client are compared.
    const own = headers === this.#last.headers ? this.#last.digests : undefined;
    const names = new Set([...digests.keys(), ...(headers.length ? own : before)?.keys() ?? []]);
    const changed = [...names].map((name) => [name, digests.get(name) ?? DELETED])
      .filter(([name, digest]) => digest !== this.#byName.get(name)?.version);
    this.#last = { headers, digests };
    // Another worker's list, which has arrived meanwhile, may be the newer one.
    if (changed.some(([name]) => before.get(name)?.version !== this.#byName.get(name)?.version)) {
      this.noteDoubt();
      return await this.#poll();
    }
    if (changed.length > 0) void records.save(changed.map(([name, to]) => this.#changed(name, to)));
    this.polledAtMs[0] = startedAtMs;
    return true;
  }

  /** Answers since the last poll may be of either version, so they are in no period. */
  #changed(model: string, version: string): Omit<VersionRecord, "savedAtMs"> {
    const old = this.#byName.get(model), periods: Period[] = [...old?.periods ?? []];
    if (old) periods.push([old.version, old.changedAtMs, this.polledAtMs[0]]);
    return {
      id: `${this.root} ${model}`,
      upstream: this.root,
      model,
      version,
      source: "digest",
      changedAtMs: old ? Date.now() : 0,
      first: old?.first ?? version,
      periods: periods.slice(-PERIODS_MAX),
      ...version === DELETED && { expiresAtMs: Date.now() + DELETED_KEPT_MS },
    };
  }
}

function isRefusal(result: unknown): boolean {
  return typeof result === "number" && result >= 300 && result <= 403;
}

/** Whether the model is known to have had its current digest at that time. */
export function wasCurrentAt(
  { version, changedAtMs, periods }: VersionRecord,
  ms: number,
): boolean {
  return ms >= changedAtMs ||
    (periods ?? []).some(([digest, fromMs, toMs]) =>
      digest === version && fromMs <= ms && ms <= toMs
    );
}
