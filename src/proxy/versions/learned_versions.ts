// Learns from its answers which versions of a model a client gets; see label_rules.ts.
//
// A scope needs no record while its window has every label that its entries can have. The label that
// last filled a window is the record's version. Unless it is the first, it is part of new keys, so
// that its entries do not replace those that a rollback needs.
import type { Labels, VersionRecord } from "../../process/shared_versions.ts";
import { headerValue } from "../messages/proxy_headers.ts";
import { isStreamType } from "../messages/stream_types.ts";
import type { AnswerDescription } from "../store/cache_entry.ts";
import { fillsWindow, isCurrent, isLate, labelsAfter } from "./label_rules.ts";
import { checksumOf, namedVersion, shortened } from "./named_version.ts";
import type { LabelWindow, RecentLabels, Scope } from "./recent_labels.ts";
import type { AnyEntry, RequestVersion, VersionedRequest } from "./request_version.ts";
import type { NewRecord, VersionRecords } from "./version_records.ts";

export interface LearningOptions {
  /** Without it, records only locate the entries that were stored under them. */
  readonly isOn: boolean;
  readonly retentionMs: number;
  /** Whether there may be entries that this process has not stored. */
  hasForeignEntries(): boolean;
}

/** No record is dropped for another. Versions that have not changed may take only half. */
const RECORDS_MAX = 2048;
const RENEWAL_MS = 86_400_000;
/** A miss reads one more key for each former label. */
const FORMER_LABELS_MAX = 4;
const PLAIN_KEYS: readonly string[] = [""];

export class LearnedVersions {
  readonly #records: VersionRecords;
  readonly #recent: RecentLabels;
  readonly #options: LearningOptions;
  readonly #salts = new WeakMap<VersionRecord, readonly string[]>();

  constructor(records: VersionRecords, recent: RecentLabels, options: LearningOptions) {
    this.#records = records;
    this.#recent = recent;
    this.#options = options;
  }

  /** Returns the text that the scope's new keys cover, followed by those of its former keys. */
  saltsOf(scope: Scope): readonly string[] {
    const record = this.#records.byId.get(scope.id);
    return record === undefined ? PLAIN_KEYS : this.#salts.getOrInsertComputed(record, saltsIn);
  }

  /** Whether an entry's label lets it hit. If not, a fresh answer to the request may restore it. */
  accepts(version: RequestVersion, entry: AnyEntry): boolean {
    if (!this.#options.isOn) return true;
    const record = this.#records.byId.get(version.scope.id);
    if (record === undefined && this.#shareOf(version, entry) > 0) return true;
    const label = labelOf(entry);
    if (label === 0) return true;
    if (record && isCurrent(labelsIn(record), label, entry.description.storedAtMs)) return true;
    if (!version.suspendedLabels.includes(label)) {
      version.suspendedLabels = [...version.suspendedLabels, label];
    }
    return false;
  }

  /** Whether most of the recent answers had another label than this entry. */
  isMinority(version: RequestVersion, entry: AnyEntry): boolean {
    return this.#shareOf(version, entry) < 0.5;
  }

  /** Learns from the entry of a fresh answer. */
  count({ version, model }: VersionedRequest, entry: AnyEntry, sentAtMs: number): void {
    const named = nameOf(entry);
    if (named === "") return;
    const stored = this.#records.byId.get(version.scope.id);
    const label = checksumOf(named);
    if (stored && isLate(labelsIn(stored), label, sentAtMs)) return;
    const window = this.#options.isOn ? this.#recent.add(version.scope, label) : null;
    const isConfirmation = version.suspendedLabels.includes(label);
    const old = stored ?? this.#firstRecord(version, model, named, window, isConfirmation);
    if (old === null) return;
    const answer = { label, storedAtMs: entry.description.storedAtMs, isConfirmation };
    const before = labelsIn(old);
    const labels = this.#options.isOn ? labelsAfter(before, answer, window) : before;
    const isNewVersion = fillsWindow(window, label) &&
      (old.changedAtMs === 0 || label !== checksumOf(old.version));
    const isRenewal = stored === undefined || Date.now() - stored.savedAtMs > RENEWAL_MS;
    if (labels === before && !isNewVersion && !isRenewal) return;
    this.#save({
      ...old,
      labels,
      ...isNewVersion && { version: shortened(named), changedAtMs: Date.now() },
    }, checksumOf(old.version));
  }

  #shareOf({ scope }: RequestVersion, entry: AnyEntry): number {
    return this.#recent.shareOf(scope, entry, labelOf);
  }

  /** Returns the record that describes the window so far, or null if the window is enough. */
  #firstRecord(
    { scope, base }: RequestVersion,
    model: string,
    named: string,
    window: LabelWindow | null,
    isConfirmation: boolean,
  ): NewRecord | null {
    if (window === null) return null;
    const isChange = isConfirmation || !window.labels.includes(window.oldest);
    const mayHaveOthers = window.mayHaveForgotten || this.#options.hasForeignEntries();
    if (!isChange && !(mayHaveOthers && named !== model)) return null;
    const count = this.#records.count((it) =>
      it.source === "answers" && !it.mismatches && !it.ruledUntilMs
    );
    if (count >= (isChange ? RECORDS_MAX : RECORDS_MAX / 2)) {
      this.#records.parts.log.warnOnce(
        "the proxy knows the model versions of too many clients, and keeps further ones only in memory",
      );
      return null;
    }
    const current = [...new Set([window.oldest, ...window.labels])]
      .map((label) => [label, 0, 0] as const);
    return {
      id: scope.id,
      upstream: base,
      model: shortened(model),
      version: shortened(named),
      source: "answers",
      changedAtMs: 0,
      first: `${window.oldest}`,
      labels: { current, suspended: [], former: [] },
    };
  }

  /** `earlier` is the label of the record's version before this change. */
  #save(record: NewRecord & { labels: Labels }, earlier: number): void {
    const nowMs = Date.now();
    const keptMs = this.#options.retentionMs + RENEWAL_MS;
    const former = [[earlier, nowMs] as const, ...record.labels.former]
      .filter(([label]) => label !== checksumOf(record.version) && `${label}` !== record.first)
      .filter(([, untilMs]) => untilMs + keptMs > nowMs)
      .slice(0, FORMER_LABELS_MAX);
    const labels = { ...record.labels, former };
    void this.#records.save([{ ...record, labels, expiresAtMs: nowMs + keptMs }]);
  }
}

function nameOf({ description, body }: AnyEntry): string {
  if ("model" in description && typeof description.model === "string") return description.model;
  const { named, headers } = description as AnswerDescription;
  if (typeof named === "string") return named;
  return namedVersion(body, isStreamType(headerValue(headers, "content-type") ?? ""));
}

/** Returns 0 if the entry names no model. */
function labelOf(entry: AnyEntry): number {
  const named = nameOf(entry);
  return named === "" ? 0 : checksumOf(named);
}

function labelsIn({ labels, version, changedAtMs }: NewRecord): Labels {
  return labels ?? { current: [[checksumOf(version), changedAtMs, 0]], suspended: [], former: [] };
}

/** The first version has the plain keys, which earlier releases wrote too. */
function saltsIn(record: VersionRecord): readonly string[] {
  const labels = [checksumOf(record.version), ...labelsIn(record).former.map(([label]) => label)];
  const salts = labels.map((label) => `${label}` === record.first ? "" : ` named ${label}`);
  return [...new Set([...salts, ""])];
}
