// Locates the entries that releases up to 0.10.0 stored under a version that answers had named.
//
// Such a version is part of its scope's keys, and stays so for as long as the scope is in use. A label
// is the checksum of a version.
import { DAY_MS } from "../../config/proxy_settings.ts";
import type { VersionRecord } from "../../process/shared_versions.ts";
import { checksumOf, namedBy } from "./named_version.ts";
import type { AnyEntry } from "./request_version.ts";
import type { Scope } from "./scopes.ts";
import type { VersionRecords } from "./version_records.ts";

const PLAIN_KEYS: readonly string[] = [""];

export class LearnedSalts {
  readonly #salts = new WeakMap<VersionRecord, readonly string[]>();

  constructor(readonly records: VersionRecords, readonly retentionMs: number) {}

  /** Returns the text that the scope's new keys cover, followed by those of its former keys. */
  of(scope: Scope): readonly string[] {
    const record = this.records.byId.get(scope.id);
    if (record === undefined) return PLAIN_KEYS;
    const salts = this.#salts.getOrInsertComputed(record, saltsIn);
    if (salts[0] !== "" && Date.now() - record.savedAtMs > DAY_MS) {
      this.records.saveQuietly({ ...record, expiresAtMs: Date.now() + this.retentionMs + DAY_MS });
    }
    return salts;
  }

  /** Whether such a release has found that an entry's version was replaced. */
  isSuspended(scope: Scope, entry: AnyEntry): boolean {
    const record = this.records.byId.get(scope.id);
    if (record === undefined) return false;
    const { version, changedAtMs, labels } = record;
    const { storedAtMs } = entry.description;
    const label = checksumOf(namedBy(entry));
    // The first records have only their version.
    if (labels === undefined) return storedAtMs <= changedAtMs && label !== checksumOf(version);
    return labels.suspended.some(([each, atMs]) => each === label && storedAtMs <= atMs);
  }
}

/** The first version has the plain keys. */
function saltsIn({ version, labels, first }: VersionRecord): readonly string[] {
  const all = [checksumOf(version), ...(labels?.former ?? []).map(([label]) => label)];
  const salts = all.map((label) => `${label}` === first ? "" : ` named ${label}`);
  return [...new Set([...salts, ""])];
}
