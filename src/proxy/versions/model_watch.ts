// Follows the versions in an upstream's list of models, once it has proved to be Ollama or vLLM.
//
// `model_versions.ts` recognizes Ollama by its port, a request to its own API, or a chat answer, and
// vLLM by an answer. The versions come from polls, so a change that is undone between two polls goes
// unnoticed.
import { shownUrl } from "../../config/proxy_settings.ts";
import { isUnsteady, type VersionRecord } from "../../process/shared_versions.ts";
import type { Header } from "../messages/proxy_headers.ts";
import { DELETED, firstDigest, withDigest } from "./digest_history.ts";
import { pollJson } from "./json_poll.ts";
import { type ModelList, UNNAMED } from "./model_lists.ts";
import { checksumOf } from "./named_version.ts";
import { Refresher } from "./refresher.ts";
import { mayIdentify } from "./scopes.ts";
import type { VersionParts } from "./version_parts.ts";
import type { NewRecord, VersionRecords } from "./version_records.ts";

export interface WatchOptions {
  readonly list: ModelList;
  /** The server's URL. */
  readonly root: string;
  /** Without it, records only locate the entries that were stored under them. */
  readonly isOn: boolean;
  /** One shared word: the Unix time at which the last successful poll of any worker began. */
  readonly polledAtMs: Float64Array;
  /** How long the record of a model that is no longer listed is kept. */
  readonly retentionMs: number;
}

interface Poll {
  /** 0 without an answer. */
  readonly status: number;
  readonly versions: ReturnType<ModelList["versionsIn"]>;
}

/** A worker skips its poll if another's is this recent. Both ages add up to less than 5 s. */
const SHARED_MS = 900;
const AGE_MS_MAX = 3500;
/** How long a request waits for a poll, and how long a fresh answer of an unlisted model does. */
const WAIT_MS_MAX = 2500;
const ANSWER_WAIT_MS_MAX = 500;
const RECOVERY_WAIT_MS_MAX = 200;
/**
 * The time between polls of a server that has never had a list, and may only imitate Ollama. For as
 * long, no answer restarts a passive watch that has ended.
 */
const PAUSE_MS = 60_000;
/** The same for a passive watch that has never had a list, as behind a hosted gateway. */
const GATEWAY_PAUSE_MS = 3_600_000;
const TRIES_MAX = 64;
/** The most records of a passive watch. */
const MODELS_MAX = 1024;

export class ModelWatch {
  readonly root: string;
  readonly records: VersionRecords;
  readonly #parts: Pick<VersionParts, "upstream" | "sweep" | "log">;
  readonly #options: WatchOptions;
  readonly #list: ModelList;
  readonly #refresher: Refresher;
  /** Since when an answer or a possible change has awaited a poll, or 0. */
  #doubtAtMs: number = 0;
  /** When this worker last had a fresh answer. */
  #answeredAtMs: number = 0;
  /** When its last poll began or ended, on the sweep's clock. */
  #activeAtMs: number = 0;
  #recovery: Promise<void> | null = null;
  #pausedUntilMs: number = 0;
  #isRecognized: boolean = false;
  #seenRecords: unknown = null;
  #models: ReadonlyMap<string, VersionRecord> = new Map();
  #hasListedModel: boolean = false;
  /** The headers of the last successful poll. */
  #accepted: readonly Header[] = [];
  /** The headers of the latest client, which are tried if the others are refused. */
  #offered: readonly Header[] = [];
  /** The headers that have had their try since the last sweep. Null unless polls are refused. */
  #refused: Set<string> | null = null;
  /** The unlisted models that have caused a poll: since the last sweep, or ever if it is passive. */
  readonly #sought: Set<number> = new Set();

  constructor(
    parts: Pick<VersionParts, "upstream" | "sweep" | "log">,
    records: VersionRecords,
    options: WatchOptions,
  ) {
    this.root = options.root;
    this.records = records;
    this.#parts = parts;
    this.#options = options;
    this.#list = options.list;
    this.#refresher = new Refresher(parts.sweep, AGE_MS_MAX, WAIT_MS_MAX, () => this.#poll());
  }

  get isRecognized(): boolean {
    if (this.#isRecognized || !this.#options.isOn) return this.#isRecognized;
    const hasRecords = this.#byName.size > 0;
    return this.#list.isPassive
      ? this.#hasListedModel
      : hasRecords || this.#options.polledAtMs[0] > 0;
  }

  recognize(): void {
    const hasEnded = this.#list.isPassive && this.#isPaused;
    if (!hasEnded) this.#isRecognized = this.#options.isOn;
  }

  recordOf(model: string): VersionRecord | undefined {
    const byName = this.#byName;
    return byName.size > 0 ? byName.get(this.#list.nameOf(model)) : undefined;
  }

  /** The models that the last poll has listed. */
  get listedModels(): Set<string> {
    return new Set(this.#byName.values().filter(isListed).map(({ model }) => model));
  }

  /** Returns what a request with these hashed headers has to wait for. */
  ensure(headers: readonly Header[]): Promise<void> | null {
    const refused = this.#refused;
    const text = refused === null ? "" : `${headers}`;
    this.#offered = headers;
    if (this.#list.isPassive && this.#refresher.isSlow) return this.#ensureWhileSlow();
    if (!refused || refused.has(text) || refused.size >= TRIES_MAX) return this.#refresher.ensure();
    refused.add(text);
    return this.#refresher.runBriefly();
  }

  /** Notes a fresh answer. Returns the poll to wait for if its model is new. */
  noteAnswer(model: string, headers: () => readonly Header[]): Promise<unknown> | null {
    const sought = this.#sought;
    const name = checksumOf(model);
    this.recognize();
    if (!this.isRecognized) return null;
    this.noteDoubt();
    this.#answeredAtMs = Date.now();
    const isKnown = (this.recordOf(model)?.version ?? DELETED) !== DELETED;
    if (isKnown || sought.has(name) || sought.size >= TRIES_MAX) return null;
    sought.add(name);
    this.#offered = headers();
    return this.#refresher.runBriefly(ANSWER_WAIT_MS_MAX);
  }

  /** Retires a model's entries until it is listed again. */
  noteDeletion(model: string): void {
    const old = this.recordOf(model);
    if (old === undefined) return;
    const expiresAtMs = Date.now() + this.#options.retentionMs;
    void this.records.save([{ ...withDigest(old, DELETED, this.#listedAtMs), expiresAtMs }]);
  }

  /** Makes the next sweep poll. */
  noteDoubt(): void {
    this.#doubtAtMs = Date.now();
  }

  async pollNow(headers: readonly Header[]): Promise<void> {
    this.#offered = headers;
    this.noteDoubt();
    await this.#refresher.runAgain();
  }

  sweep(): void {
    const { isPassive } = this.#list;
    this.#refused?.clear();
    if (!isPassive) this.#sought.clear();
    const isDue = this.#refresher.isFailing && !isPassive ||
      this.#doubtAtMs > this.#options.polledAtMs[0];
    if (this.isRecognized && isDue) void this.#refresher.run().then(() => this.#savePollTime());
    else this.#savePollTime();
  }

  /** Nobody waits for a slow server, except briefly after a pause, in which it may have recovered. */
  #ensureWhileSlow(): Promise<void> | null {
    const { sweep, log } = this.#parts;
    log.warnOnce(
      `the proxy cannot notice changed models while ${shownUrl(this.root)}${this.#list.path} ` +
        `takes more than ${WAIT_MS_MAX} ms`,
    );
    if (sweep.nowMs() - this.#activeAtMs >= AGE_MS_MAX) {
      this.#recovery ??= sweep.limit(this.#refresher.run(), RECOVERY_WAIT_MS_MAX).then(() => {
        this.#recovery = null;
      });
    }
    return this.#recovery ?? this.#refresher.ensure();
  }

  get #isPaused(): boolean {
    return this.#parts.sweep.nowMs() < this.#pausedUntilMs;
  }

  get #listUrl(): string {
    return this.root + this.#list.path;
  }

  get #savedPollMs(): number {
    return this.records.byId.get(`${this.#listUrl} polled`)?.listedAtMs ?? 0;
  }

  /** The start of the last poll that is known, also of other nodes and before a restart. */
  get #listedAtMs(): number {
    return Math.max(this.#options.polledAtMs[0], this.#savedPollMs);
  }

  /** Records the poll that has followed fresh answers, so that their version is known for good. */
  #savePollTime(): void {
    const [listedAtMs] = this.#options.polledAtMs;
    if (this.#answeredAtMs === 0 || this.#byName.size === 0) return;
    if (Math.min(this.#answeredAtMs, listedAtMs) <= this.#savedPollMs) return;
    const identity = { id: `${this.#listUrl} polled`, upstream: this.#listUrl };
    this.records.saveQuietly({ ...firstDigest(identity, "polled", ""), listedAtMs });
  }

  get #byName(): ReadonlyMap<string, VersionRecord> {
    const { byId } = this.records;
    if (byId !== this.#seenRecords) {
      const own = [...byId.values()].filter((record) => this.#list.serverOf(record) === this.root);
      this.#seenRecords = byId;
      this.#models = new Map(own.map((record) => [record.model, record]));
      this.#hasListedModel = own.some(isListed);
    }
    return this.#models;
  }

  async #poll(): Promise<boolean> {
    const { records } = this;
    const { polledAtMs } = this.#options;
    const [lastAtMs] = polledAtMs;
    const startedAtMs = Date.now();
    if (lastAtMs === 0 && this.#isPaused && !this.#list.isPassive) return true;
    if (lastAtMs > this.#doubtAtMs && Math.abs(startedAtMs - lastAtMs) < SHARED_MS) return true;
    const offered = this.#offered.filter((it) => mayIdentify(it) && !it[0].startsWith("content-"));
    await records.ensure();
    if (!records.isLoaded) return false;
    const before = this.#byName;
    this.#activeAtMs = this.#parts.sweep.nowMs();
    const { status, versions } = await this.#fetch(offered);
    this.#activeAtMs = this.#parts.sweep.nowMs();
    if (versions === null || versions === "foreign") {
      return this.#noteMissingList(status, versions === "foreign");
    }
    const changed = this.#changes(versions);
    // Another worker's list, which has arrived meanwhile, may be the newer one.
    if (
      changed.some(({ model }) => before.get(model)?.version !== this.#byName.get(model)?.version)
    ) {
      this.noteDoubt();
      return await this.#poll();
    }
    this.#save(changed);
    polledAtMs[0] = startedAtMs;
    return true;
  }

  /** Asks for the list with the accepted headers, and with `offered` if those are refused. */
  async #fetch(offered: readonly Header[]): Promise<Poll> {
    let headers = this.#accepted;
    let answer = await pollJson(this.#parts, this.#listUrl, headers);
    if (isRefusal(answer.status) && `${offered}` !== `${headers}`) {
      headers = offered;
      answer = await pollJson(this.#parts, this.#listUrl, headers);
    }
    const { status, value } = answer;
    const versions = status === 200 ? this.#list.versionsIn(value) : null;
    this.#refused = isRefusal(status) ? this.#refused ?? new Set() : null;
    if (versions !== null) this.#accepted = headers;
    return { status, versions };
  }

  /** Returns false if the server has failed. */
  #noteMissingList(status: number, isForeign: boolean): boolean {
    const { sweep, log } = this.#parts;
    const { isPassive, path } = this.#list;
    const hasFailed = status === 0 || status >= 500;
    // Any other answer will not change soon, so only requests cause further polls.
    if (!hasFailed || isPassive) this.#doubtAtMs = 0;
    if (hasFailed) return false;
    log.warnOnce(
      `the proxy cannot notice changed models: ${shownUrl(this.root)}${path} has ` +
        (isForeign ? "no root from vLLM" : `no list (status ${status})`),
    );
    // The load balancer of a server that has listed models may answer 404 during a restart.
    if (isPassive && (isForeign || this.listedModels.size === 0)) {
      this.#pausedUntilMs = sweep.nowMs() + (this.#byName.size > 0 ? PAUSE_MS : GATEWAY_PAUSE_MS);
      this.#isRecognized = false;
      this.#sought.clear();
      this.#save(this.#changes(new Map()));
    } else if (this.#byName.size === 0 && !isRefusal(status)) {
      this.#pausedUntilMs = sweep.nowMs() + PAUSE_MS;
    }
    return true;
  }

  /** Returns the records that a list of versions changes. */
  #changes(versions: ReadonlyMap<string, string>): NewRecord[] {
    const listedAtMs = this.#listedAtMs;
    const changed: NewRecord[] = [];
    let room = this.#list.isPassive ? MODELS_MAX - this.#byName.size : Infinity;
    for (const [model, version] of versions) {
      const old = this.#byName.get(model);
      if (old !== undefined) {
        const isChanged = old.version !== version || old.listedAtMs !== undefined;
        if (isChanged) changed.push(withDigest(old, version, listedAtMs));
      } else if (room > 0 && (model !== UNNAMED || this.#sought.has(checksumOf(UNNAMED)))) {
        room--;
        changed.push(firstDigest(this.#list.identityOf(this.root, model), model, version));
      }
    }
    for (const old of this.#byName.values()) {
      if (versions.has(old.model) || !isListed(old)) continue;
      changed.push({ ...old, listedAtMs, expiresAtMs: Date.now() + this.#options.retentionMs });
    }
    return changed;
  }

  #save(changed: readonly NewRecord[]): void {
    if (changed.length > 0) void this.records.save(changed);
    if (!changed.some(isUnsteady)) return;
    this.#parts.log.warnOnce(
      `the root of a model at ${shownUrl(this.root)} keeps changing, so only INFO proxy reports ` +
        "such changes; if servers with different roots share that address, " +
        "set --proxy-learn-versions no",
    );
  }
}

function isListed({ expiresAtMs }: VersionRecord): boolean {
  return expiresAtMs === undefined;
}

function isRefusal(status: number): boolean {
  return status >= 300 && status <= 403;
}
