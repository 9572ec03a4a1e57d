// Follows the versions in an upstream's list of models, once it has proved to be Ollama or vLLM.
//
// `model_versions.ts` recognizes Ollama by its port, a request to its own API, or a chat answer, and
// vLLM by an answer. This file turns what happens into the events of `poll_rule.ts`, and carries out
// its decisions. The versions come from polls, so a change that is undone between two goes unnoticed.
import type { Header } from "../messages/proxy_headers.ts";
import { DELETED } from "./digest_history.ts";
import { POLL_MS_MAX } from "./json_poll.ts";
import { type ListParts, ListReader } from "./list_reader.ts";
import { ListedModels, type ListOptions } from "./listed_models.ts";
import { UNNAMED } from "./model_lists.ts";
import { checksumOf } from "./named_version.ts";
import {
  applyEvent,
  FIRST_STATE,
  isProven,
  type PollOutcome,
  WAIT_MS_MAX,
  type WatchEvent,
  type WatchState,
  type WatchStep,
} from "./poll_rule.ts";
import type { VersionRecords } from "./version_records.ts";
import type { WatchTimes } from "./watch_times.ts";

export interface WatchOptions extends ListOptions {
  /** Without it, records only locate the entries that were stored under them. */
  readonly isOn: boolean;
  readonly times: WatchTimes;
}

/** A poll reads the list at most this often while the lists of other workers overtake it. */
export const READS_MAX = 3;
const SOUGHT_MAX = 64;
/** How long one read at a time may go on after its poll has counted as failed. */
const LATE_READ_MS_MAX: number = 60_000;

export class ModelWatch {
  readonly root: string;
  readonly records: VersionRecords;
  readonly models: ListedModels;
  readonly #parts: ListParts;
  readonly #options: WatchOptions;
  readonly #reader: ListReader;
  /** The checksums of the unlisted models that have had their poll. */
  readonly #sought: Set<number> = new Set();
  #state: WatchState = FIRST_STATE;
  #running: Promise<PollOutcome> | null = null;
  #hasPatientRead: boolean = false;

  constructor(parts: ListParts, records: VersionRecords, options: WatchOptions) {
    this.root = options.root;
    this.records = records;
    this.models = new ListedModels(records, options);
    this.#parts = parts;
    this.#options = options;
    this.#reader = new ListReader(parts, options.list, options.root);
  }

  get isRecognized(): boolean {
    const { isOn, times, list } = this.#options;
    return isOn &&
      (this.#state.hasSign || isProven(this.models.listing, times.polledAtMs, list.policy));
  }

  recognize(): void {
    this.#apply("sign");
  }

  /** Returns what a request has to wait for. A poll may use its `headers`. */
  ensure(headers: readonly Header[]): Promise<void> | null {
    this.#reader.offered = headers;
    const step = this.#apply(this.#reader.takeTry() ? "untriedCredentials" : "request");
    this.#options.times.noteActivity(Date.now(), step.resumes);
    return this.#waitFor(step);
  }

  /** Notes a fresh answer. Returns the poll to wait for if its model is new. */
  noteAnswer(model: string, headers: () => readonly Header[]): Promise<void> | null {
    const sought = this.#sought;
    const name = checksumOf(model);
    this.recognize();
    if (!this.isRecognized) return null;
    this.noteDoubt();
    this.models.noteAnswer();
    const isKnown = (this.models.recordOf(model)?.version ?? DELETED) !== DELETED;
    if (isKnown || sought.has(name) || sought.size >= SOUGHT_MAX) return null;
    sought.add(name);
    this.#reader.offered = headers();
    return this.#waitFor(this.#apply("unlistedModel"));
  }

  /** Makes the next sweep poll. */
  noteDoubt(): void {
    this.#apply("doubt");
  }

  /** Resolves after a poll that has begun after this call. */
  async pollNow(headers: readonly Header[]): Promise<void> {
    this.#reader.offered = headers;
    this.noteDoubt();
    await this.#running;
    await this.#waitFor(this.#apply("change"));
  }

  /** Call it every second. */
  sweep(): void {
    this.#reader.sweep();
    if (this.#options.list.policy.repeatsPolls) this.#sought.clear();
    const polls = this.isRecognized && this.#apply("sweep").polls;
    if (polls) void this.#running!.then(() => this.models.savePollTime());
    else this.models.savePollTime();
  }

  /** Moves to the next state, and starts the poll that the rule may ask for. */
  #apply(event: WatchEvent): WatchStep {
    const { polledAtMs, activeAtMs, resumedAtMs } = this.#options.times;
    const { listing } = this.models;
    const nowMs = this.#parts.sweep.nowMs();
    const facts = { nowMs, unixMs: Date.now(), listing, polledAtMs, activeAtMs, resumedAtMs };
    const step = applyEvent(this.#state, event, facts, this.#options.list.policy);
    this.#state = step.state;
    if (step.polls) this.#running ??= this.#poll();
    return step;
  }

  #waitFor({ waitMs }: WatchStep): Promise<void> | null {
    if (waitMs === 0) return null;
    return this.#parts.sweep.limit(this.#running!, waitMs).then((outcome) => {
      if (outcome === null && waitMs === WAIT_MS_MAX) this.#apply("waitInVain");
    });
  }

  async #poll(): Promise<PollOutcome> {
    let outcome = await this.#read();
    for (let i = 1; outcome === "overtaken" && i < READS_MAX; i++) outcome = await this.#read();
    this.#running = null;
    this.#options.times.noteActivity(Date.now());
    if (this.#apply(outcome).ends) {
      this.#sought.clear();
      this.models.unlistAll();
    }
    return outcome;
  }

  /** Fails if the list is slow, so that a server that hangs delays no later poll. A late list counts. */
  async #read(): Promise<PollOutcome> {
    if (this.#hasPatientRead) return await this.#readWithin(POLL_MS_MAX);
    this.#hasPatientRead = true;
    const reading = this.#readWithin(LATE_READ_MS_MAX).finally(() => {
      this.#hasPatientRead = false;
    });
    return await this.#parts.sweep.limit(reading, POLL_MS_MAX) ?? "failed";
  }

  /** Reads the list once, and saves what has changed. */
  async #readWithin(timeoutMs: number): Promise<PollOutcome> {
    const { records, models } = this;
    const { offered } = this.#reader;
    const startedAtMs = Date.now();
    await records.ensure();
    if (!records.isLoaded) return "failed";
    const before = models.byName;
    const versions = await this.#reader.read(offered, timeoutMs);
    if (typeof versions === "string") return versions;
    const isLate = Date.now() - startedAtMs > POLL_MS_MAX;
    if (isLate && this.#options.times.polledAtMs > startedAtMs) return "overtaken";
    if (!models.update(versions, before, this.#sought.has(checksumOf(UNNAMED)))) return "overtaken";
    this.#options.times.notePoll(startedAtMs);
    return "listed";
  }
}
