// The records of the models in one server's list, and how a new list changes them.
import { remembered } from "../../bytes/memoized.ts";
import { shownUrl } from "../../config/proxy_settings.ts";
import { isUnsteady, type VersionRecord } from "../../process/shared_versions.ts";
import { DELETED, firstDigest, withDigest } from "./digest_history.ts";
import { type ModelList, UNNAMED } from "./model_lists.ts";
import type { Listing, SharedTimes } from "./poll_rule.ts";
import type { NewRecord, VersionRecords } from "./version_records.ts";

export interface ListOptions {
  readonly list: ModelList;
  /** The server's URL. */
  readonly root: string;
  readonly times: Pick<SharedTimes, "polledAtMs">;
  /** How long the record of a model that is no longer listed is kept. */
  readonly retentionMs: number;
}

export type RecordsByName = ReadonlyMap<string, VersionRecord>;

interface View {
  readonly byName: RecordsByName;
  readonly listing: Listing;
}

export class ListedModels {
  readonly #records: VersionRecords;
  readonly #options: ListOptions;
  readonly #viewOf: (byId: VersionRecords["byId"]) => View;
  /** When this worker last had a fresh answer, or 0. */
  #answeredAtMs: number = 0;

  constructor(records: VersionRecords, options: ListOptions) {
    const { list, root } = options;
    this.#records = records;
    this.#options = options;
    this.#viewOf = remembered((byId) => {
      const own = [...byId.values()].filter((record) => list.serverOf(record) === root);
      const listing = own.some(isListed) ? "current" : own.length > 0 ? "former" : "none";
      return { byName: new Map(own.map((record) => [record.model, record])), listing };
    });
  }

  get byName(): RecordsByName {
    return this.#viewOf(this.#records.byId).byName;
  }

  get listing(): Listing {
    return this.#viewOf(this.#records.byId).listing;
  }

  /** The models that the last poll has listed. */
  get names(): Set<string> {
    return new Set(this.byName.values().filter(isListed).map(({ model }) => model));
  }

  recordOf(model: string): VersionRecord | undefined {
    const { byName } = this;
    return byName.size > 0 ? byName.get(this.#options.list.nameOf(model)) : undefined;
  }

  /** Retires a model's entries until it is listed again. */
  noteDeletion(model: string): void {
    const old = this.recordOf(model);
    if (old === undefined) return;
    const expiresAtMs = Date.now() + this.#options.retentionMs;
    this.#save([{ ...withDigest(old, DELETED, this.#listedAtMs), expiresAtMs }]);
  }

  noteAnswer(): void {
    this.#answeredAtMs = Date.now();
  }

  /**
   * Saves the versions of a list, which was requested when the records were `before`. Returns false
   * instead if another list has since changed one of the same models, because that may be newer.
   */
  update(
    versions: ReadonlyMap<string, string>,
    before: RecordsByName,
    needsUnnamed: boolean,
  ): boolean {
    const { byName } = this;
    const changed = [...this.#changedBy(versions, needsUnnamed), ...this.#absentFrom(versions)];
    const isOvertaken = changed.some(({ model }) =>
      before.get(model)?.version !== byName.get(model)?.version
    );
    if (!isOvertaken) this.#save(changed);
    return !isOvertaken;
  }

  /** Records that no model is listed. Their entries keep hitting. */
  unlistAll(): void {
    this.#save(this.#absentFrom(new Map()));
  }

  /** Records the poll that has followed fresh answers, so that their version is known for good. */
  savePollTime(): void {
    const listedAtMs = this.#options.times.polledAtMs;
    if (this.#answeredAtMs === 0 || this.byName.size === 0) return;
    if (Math.min(this.#answeredAtMs, listedAtMs) <= this.#savedPollMs) return;
    const identity = { id: `${this.#listUrl} polled`, upstream: this.#listUrl };
    this.#records.saveQuietly({ ...firstDigest(identity, "polled", ""), listedAtMs });
  }

  get #listUrl(): string {
    return this.#options.root + this.#options.list.path;
  }

  get #savedPollMs(): number {
    return this.#records.byId.get(`${this.#listUrl} polled`)?.listedAtMs ?? 0;
  }

  /** The start of the last poll that is known, also of other nodes and before a restart. */
  get #listedAtMs(): number {
    return Math.max(this.#options.times.polledAtMs, this.#savedPollMs);
  }

  /** Returns the records of the models that are new, have changed, or are listed again. */
  #changedBy(versions: ReadonlyMap<string, string>, needsUnnamed: boolean): NewRecord[] {
    const { list, root } = this.#options;
    const { byName } = this;
    const listedAtMs = this.#listedAtMs;
    const changed: NewRecord[] = [];
    let freeCount = list.recordsMax - byName.size;
    for (const [model, version] of versions) {
      const old = byName.get(model);
      if (old !== undefined) {
        const isChanged = old.version !== version || old.listedAtMs !== undefined;
        if (isChanged) changed.push(withDigest(old, version, listedAtMs));
      } else if (freeCount > 0 && (model !== UNNAMED || needsUnnamed)) {
        freeCount--;
        changed.push(firstDigest(list.identityOf(root, model), model, version));
      }
    }
    return changed;
  }

  /** Returns the records of the models that are no longer listed. */
  #absentFrom(versions: ReadonlyMap<string, string>): NewRecord[] {
    const listedAtMs = this.#listedAtMs;
    const expiresAtMs = Date.now() + this.#options.retentionMs;
    return [...this.byName.values()]
      .filter((old) => isListed(old) && !versions.has(old.model))
      .map((old) => ({ ...old, listedAtMs, expiresAtMs }));
  }

  #save(changed: readonly NewRecord[]): void {
    if (changed.length > 0) void this.#records.save(changed);
    if (!changed.some(isUnsteady)) return;
    this.#records.parts.log.warnOnce(
      `the root of a model at ${shownUrl(this.#options.root)} keeps changing, so only INFO proxy ` +
        "reports such changes; if servers with different roots share that address, " +
        "set --proxy-learn-versions no",
    );
  }
}

function isListed({ expiresAtMs }: VersionRecord): boolean {
  return expiresAtMs === undefined;
}
