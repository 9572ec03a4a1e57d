// The model proxy's records of model versions, as one JSON text that all threads share.
//
// The text is outside the keyspace, so neither eviction nor FLUSHALL affects it. Its copies in the
// data directory, in a cluster's catalog and on other nodes are merged record by record.
import { shownUrl } from "../config/proxy_settings.ts";
import { SharedText } from "../runtime/shared_text.ts";

/** A digest, and the Unix times between which the model is known to have had it. */
export type Period = readonly [digest: string, fromMs: number, toMs: number];

/** What releases up to 0.10.0 learned from one client's answers. Each label is a checksum, and times are Unix times. */
export interface Labels {
  /** A label's entries hit if they were stored at `storedSinceMs` or later. */
  readonly current: readonly (readonly [label: number, addedAtMs: number, storedSinceMs: number])[];
  readonly suspended: readonly (readonly [label: number, suspendedAtMs: number])[];
  /** The labels that were part of the keys before the record's version, newest first. */
  readonly former: readonly (readonly [label: number, untilMs: number])[];
}

export type VectorState = "doubted" | "cleared" | "retired";

export interface VersionRecord {
  /** An upstream's URL or a client's scope, followed by a model's name or a word for some kinds. */
  readonly id: string;
  /** Of two records with one ID, the later counts. */
  readonly savedAtMs: number;
  readonly upstream: string;
  /**
   * Set if `version` is a root: vLLM's URL. `upstream` is then the URL of its list, because up to
   * 0.8.0 any digest of an upstream counts as Ollama's.
   */
  readonly server?: string | undefined;
  readonly model: string;
  readonly version: string;
  readonly source: "flag" | "command" | "digest" | "answers";
  /** 0 until the version changes. */
  readonly changedAtMs: number;
  readonly expiresAtMs?: number | undefined;
  /** The version that is not part of its entries' keys. For answers it is a checksum. */
  readonly first?: string;
  /** The last value of `--proxy-model-version` that a node was started with. */
  readonly flag?: string | undefined;
  /** Set while `version` is the first that was declared. It retires entries, but shows no change. */
  readonly isFirstDeclared?: boolean | undefined;
  readonly periods?: readonly Period[];
  /** The start of the last poll. A model's record has it only while the list lacks the model. */
  readonly listedAtMs?: number | undefined;
  /** Without them, `version` is the only current label. */
  readonly labels?: Labels;
  /** Set, if only to an empty list, in the mark of a failed check or of a server's update. */
  readonly mismatches?: readonly number[];
  /** With `mismatches`, the time until which vectors of any parameters are in doubt. */
  readonly doubtedUntilMs?: number;
  /** Set if `version` is a `VectorState`, which applies to the entries stored until this time. */
  readonly ruledUntilMs?: number;
  /** Set if the model was loaded or unloaded through the proxy, as `version` says. */
  readonly isLoad?: true;
  /** The `adapterState()` after that load, on llama.cpp. */
  readonly adapters?: string | undefined;
}

/** The name under which nodes exchange the records. Rules for `proxy:*` do not cover it. */
export const VERSIONS_KEY = "proxy-versions";
export const VERSION_TEXT_BYTES = 8 * 2 ** 20;
const CHANGES_SHOWN = 12;
/** A root is unsteady once it has returned this often, or has changed this often within the time. */
const ROOT_RETURNS_MAX = 2;
const ROOT_CHANGES_MAX = 8;
const ROOT_CHANGES_MS = 3_600_000;
const CAUSES: Readonly<Record<VersionRecord["source"], string>> = {
  flag: "--proxy-model-version declares it",
  command: "MODELVERSION has declared it",
  digest: "Ollama's list of digests has changed",
  answers: "consecutive answers to one client have named it",
};
const RULINGS: Readonly<Record<VectorState, string>> = {
  doubted: "may have changed, because an old vector failed its check; " +
    "earlier vectors are in doubt, and are computed again",
  cleared: "has matched enough vectors in a row; the doubt has ended, and the rest hit again",
  retired: "has changed beyond doubt; its earlier entries are retired",
};

/** One thread's view. */
export class SharedVersions {
  readonly #shared: SharedText;
  #seen = { text: "", version: 0 };
  #byId: ReadonlyMap<string, VersionRecord> = new Map();

  constructor(memory: SharedArrayBuffer) {
    this.#shared = new SharedText(memory, 0, memory.byteLength);
  }

  /** The text, and the number of its changes. The text is empty until there is a record. */
  get current(): { readonly text: string; readonly version: number } {
    if (this.#shared.version !== this.#seen.version) {
      this.#seen = this.#shared.read();
      this.#byId = mapOf(parseRecords(this.#seen.text));
    }
    return this.#seen;
  }

  /** The map is replaced at each change. */
  get byId(): ReadonlyMap<string, VersionRecord> {
    void this.current;
    return this.#byId;
  }

  get latestChanges(): VersionRecord[] {
    const changed = [...this.byId.values()].filter(({ changedAtMs }) => changedAtMs > 0);
    return changed.sort((a, b) => b.changedAtMs - a.changedAtMs).slice(0, CHANGES_SHOWN);
  }

  /** The time of each upstream's last new version, load, or retirement of vectors. */
  get changeTimes(): Map<string, number> {
    const times = new Map<string, number>();
    for (const record of this.byId.values()) {
      const { version, changedAtMs, mismatches, ruledUntilMs, isFirstDeclared } = record;
      const upstream = record.server ?? record.upstream;
      if (mismatches !== undefined || isFirstDeclared) continue;
      const atMs = version === "retired" && ruledUntilMs || changedAtMs;
      times.set(upstream, Math.max(atMs, times.get(upstream) ?? 0));
    }
    return times;
  }

  /**
   * Adds the records that are later than the known ones. Returns lines for the server log, or null if
   * the records do not fit.
   */
  merge(added: readonly VersionRecord[]): string[] | null {
    const lines: string[] = [];
    const fits = this.#shared.change((text) => {
      const byId = mapOf(parseRecords(text));
      for (const record of added) {
        const old = byId.get(record.id);
        if (old !== undefined && !isLater(record, old)) continue;
        byId.set(record.id, record);
        if (isNews(record, old)) lines.push(describeChange(record));
      }
      const merged = JSON.stringify([...byId.keys()].sort().map((id) => byId.get(id)));
      return merged === (text || "[]") ? null : merged;
    });
    return fits ? lines : null;
  }
}

/** Returns the records that are valid and have not expired. Clients can write the key too. */
export function parseRecords(text: string): VersionRecord[] {
  const nowMs = Date.now();
  try {
    const records: VersionRecord[] = JSON.parse(text || "[]");
    return records.filter((record) => isRecord(record) && (record.expiresAtMs ?? Infinity) > nowMs);
  } catch {
    return [];
  }
}

export function isRecord(record: unknown): boolean {
  const { id, upstream, model, version, source, savedAtMs, changedAtMs } = Object(record);
  const { expiresAtMs = 0, listedAtMs = 0, periods = [], mismatches = [], labels } = Object(record);
  const { doubtedUntilMs = 0, ruledUntilMs = 0, server = "" } = Object(record);
  const labelLists = labels === undefined
    ? []
    : [labels?.current, labels?.suspended, labels?.former];
  return [id, upstream, server, model, version, source].every((each) => typeof each === "string") &&
    Object.hasOwn(CAUSES, source) &&
    typeof expiresAtMs === "number" && areIntegers([savedAtMs, changedAtMs, listedAtMs]) &&
    areIntegers(mismatches) && areIntegers([doubtedUntilMs, ruledUntilMs]) &&
    (ruledUntilMs === 0 || Object.hasOwn(RULINGS, version)) &&
    Array.isArray(periods) &&
    periods.every((each) => Array.isArray(each) && areIntegers(each.slice(1))) &&
    labelLists.every((list) => Array.isArray(list) && list.every(areIntegers));
}

/** Returns a mark's `doubtedUntilMs`. Up to 0.6.0, marks did not say which parameters had failed. */
export function doubtOf(mark: VersionRecord | undefined): number {
  return mark?.doubtedUntilMs ?? mark?.changedAtMs ?? 0;
}

/** Whether a root changes too often for the log, as it does if replicas have different ones. */
export function isUnsteady(record: Omit<VersionRecord, "savedAtMs">): boolean {
  const { server, version, changedAtMs, periods = [] } = record;
  if (server === undefined) return false;
  const recent = periods.filter(([, fromMs]) => changedAtMs - fromMs < ROOT_CHANGES_MS);
  const returns = periods.filter(([root]) => root === version);
  return recent.length >= ROOT_CHANGES_MAX || returns.length >= ROOT_RETURNS_MAX;
}

function areIntegers(list: unknown): boolean {
  return Array.isArray(list) && list.every(Number.isSafeInteger);
}

function mapOf(records: readonly VersionRecord[]): Map<string, VersionRecord> {
  return new Map(records.map((record) => [record.id, record]));
}

function isLater(a: VersionRecord, b: VersionRecord): boolean {
  if (a.savedAtMs !== b.savedAtMs) return a.savedAtMs > b.savedAtMs;
  return JSON.stringify(a) > JSON.stringify(b);
}

function isNews(record: VersionRecord, old: VersionRecord | undefined): boolean {
  const { version, changedAtMs, ruledUntilMs, mismatches } = record;
  if (ruledUntilMs) return ruledUntilMs !== old?.ruledUntilMs;
  if (mismatches !== undefined) return doubtOf(record) > doubtOf(old);
  if (isUnsteady(record)) return false;
  return changedAtMs > 0 && (version !== old?.version || changedAtMs !== old.changedAtMs);
}

function describeChange(record: VersionRecord): string {
  const { model, version, source, mismatches, isLoad } = record;
  const upstream = shownUrl(record.server ?? record.upstream);
  const subject = `the model ${JSON.stringify(model)} at ${upstream}`;
  if (isLoad && model === "*") {
    return `a model or adapter at ${upstream} was loaded or unloaded; all earlier answers are retired`;
  }
  if (isLoad) return `${subject} was loaded or unloaded; its earlier answers are retired`;
  if (mismatches !== undefined) return `${subject} ${RULINGS.doubted}`;
  if (record.ruledUntilMs) return `${subject} ${RULINGS[version as VectorState]}`;
  const effect = source === "answers" ? "suspended until they are confirmed" : "retired";
  const cause = record.server === undefined ? CAUSES[source] : "vLLM lists another root";
  return `the version of ${subject} is now ${JSON.stringify(version)}, ` +
    `because ${cause}; other versions' answers are ${effect}`;
}
