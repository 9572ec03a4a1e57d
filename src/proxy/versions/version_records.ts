// Keeps a worker's view of the model versions in step with the file, the key and other nodes.
//
// A single server saves the records in a file, and a cluster in its catalog. Nodes exchange them
// through the primary of the key `proxy-versions`: each merges what it reads, and writes back what is
// lacking, which also repairs simultaneous writes. The key itself is only a copy, for backups.
// If it is missing, it returns with the next use of an entry, so FLUSHALL leaves no key.
import {
  parseRecords,
  SharedVersions,
  VERSION_TEXT_BYTES,
  type VersionRecord,
  VERSIONS_KEY,
} from "../../process/shared_versions.ts";
import { HOLD_MS } from "../resources/proxy_limits.ts";
import { HEAP } from "../store/cache_entry.ts";
import { Refresher } from "./refresher.ts";
import type { VersionFile } from "./version_file.ts";
import type { VersionParts } from "./version_parts.ts";

export interface VersionHost {
  readonly memory: Readonly<Record<"text" | "state", SharedArrayBuffer>>;
  /** Null in a cluster, and without persistence. */
  readonly file: VersionFile | null;
  /** Null on a single server. */
  readonly cluster: { noteCatalogChange(): void } | null;
  /** Whether the proxy's database has any keys on this node. */
  hasKeys(): boolean;
  /** Runs once the stored records have been read, and returns the records to add to them. */
  onLoad(): NewRecord[];
}

export type NewRecord = Omit<VersionRecord, "savedAtMs">;

/** An explicit TTL takes precedence over TTL rules. */
export const CENTURY_MS = 36_500 * 86_400_000;
/** How long a node may be unaware of another node's change. */
const LAG_MS_MAX = 500;
const SAVE_ATTEMPTS_MAX = 3;
/** The words that all workers share. */
const IS_LOADED = 0;
const IS_KEY_MISSING = 1;
const FILE_LOCK = 2;
const FILED_VERSION = 3;
const KEYS = [VERSIONS_KEY];
const encoder = new TextEncoder();
const decoder = new TextDecoder();

export class VersionRecords {
  readonly refresher: Refresher;
  readonly #host: VersionHost;
  readonly #shared: SharedVersions;
  readonly #state: Int32Array;
  /** Whether the next refresh creates the key, if that is missing. */
  #createsKey = false;

  constructor(readonly parts: Pick<VersionParts, "store" | "sweep" | "log">, host: VersionHost) {
    this.#host = host;
    this.#shared = new SharedVersions(host.memory.text);
    this.#state = new Int32Array(host.memory.state);
    this.refresher = new Refresher(parts.sweep, LAG_MS_MAX, LAG_MS_MAX, () => this.#synchronize());
  }

  /** Whether a worker has read the stored records. Until then, any entry may be a retired one. */
  get isLoaded(): boolean {
    return Atomics.load(this.#state, IS_LOADED) === 1;
  }

  get byId(): ReadonlyMap<string, VersionRecord> {
    return this.#shared.byId;
  }

  /** Returns what a request has to wait for before it uses the records. */
  ensure(): Promise<unknown> | null {
    if (!this.isLoaded) return this.refresher.run();
    return this.#host.cluster === null ? null : this.refresher.ensure();
  }

  /** Replaces records on this node at once. Resolves to whether they have been stored. */
  save(changed: readonly NewRecord[]): Promise<boolean> {
    this.#replace(changed);
    return this.refresher.runAgain();
  }

  /** Like `save()`, but resolves only when all nodes use the records, if they could be stored. */
  async publish(changed: readonly NewRecord[]): Promise<boolean> {
    let isSaved = await this.save(changed);
    // Another worker may have written the key first.
    for (let i = 1; !isSaved && i < SAVE_ATTEMPTS_MAX; i++) isSaved = await this.refresher.run();
    await this.untilKnown();
    return isSaved;
  }

  /** Like `save()`, for a record that changes no version, and so is no reason to create the key. */
  saveQuietly(record: NewRecord): void {
    this.#merge([this.#stamped(record)]);
    void this.refresher.runAgain();
  }

  /** Notes that an entry is served or stored. Returns what to wait for if that restores the key. */
  noteUse(): Promise<unknown> | null {
    if (this.#state[IS_KEY_MISSING] === 0) return null;
    Atomics.store(this.#state, IS_KEY_MISSING, 0);
    this.#createsKey = true;
    return this.parts.sweep.limit(this.refresher.runAgain(), HOLD_MS);
  }

  /** Resolves when no node uses records that are older than the stored ones. */
  async untilKnown(): Promise<void> {
    if (this.#host.cluster !== null) await this.parts.sweep.sleep(LAG_MS_MAX);
  }

  /** Counts the records that have not expired, and for which `isCounted` is true. */
  count(isCounted: (record: VersionRecord) => boolean): number {
    const nowMs = Date.now();
    const isLive = ({ expiresAtMs = Infinity }: VersionRecord) => expiresAtMs > nowMs;
    return [...this.byId.values()].filter((record) => isLive(record) && isCounted(record)).length;
  }

  #replace(changed: readonly NewRecord[]): void {
    if (changed.length === 0) return;
    this.#merge(changed.map((record) => this.#stamped(record)), true);
    this.#createsKey ||= this.#host.cluster !== null || this.#host.hasKeys();
  }

  #stamped(record: NewRecord): VersionRecord {
    return { ...record, savedAtMs: timeAfter(this.byId.get(record.id)?.savedAtMs) };
  }

  /** Returns whether the records are stored where a restart and the other nodes find them. */
  async #synchronize(): Promise<boolean> {
    const { cluster, file, onLoad } = this.#host;
    const own = await this.#readKey(false);
    const stored = own ?? (cluster === null ? null : await this.#readKey(true));
    if (stored && stored !== this.#shared.current.text) this.#merge(parseRecords(stored));
    if (!this.isLoaded && file !== null) this.#merge(parseRecords(await file.read()));
    if (stored !== null && !this.isLoaded) {
      this.#replace(onLoad());
      Atomics.store(this.#state, IS_LOADED, 1);
    }
    if (!this.isLoaded) return false;
    const isShared = own !== null && await this.#updateKey(own);
    return cluster === null ? await this.#updateFile() : isShared;
  }

  /** Returns an empty text if the key is missing, and null if the store fails. */
  async #readKey(allowsReplica: boolean): Promise<string | null> {
    const options = { memory: HEAP, bytesMax: VERSION_TEXT_BYTES, isLookup: false, allowsReplica };
    const [value] = await this.parts.store.read(KEYS, options);
    if (value === "failed") return null;
    return value instanceof Uint8Array ? decoder.decode(value) : "";
  }

  /** Returns false if the store has refused a write. */
  async #updateKey(stored: string): Promise<boolean> {
    const creates = this.#createsKey;
    const isDue = this.byId.size > 0 && stored !== this.#shared.current.text;
    const isLeftMissing = isDue && stored === "" && !creates;
    this.#createsKey = false;
    Atomics.store(this.#state, IS_KEY_MISSING, Number(isLeftMissing));
    if (!isDue || isLeftMissing || await this.#writeKey(creates)) return true;
    // Other nodes need the write. A single server must not create the key after a later FLUSHALL.
    this.#createsKey ||= creates && this.#host.cluster !== null;
    return false;
  }

  async #writeKey(creates: boolean): Promise<boolean> {
    const { store } = this.parts;
    const [lease] = await store.claim(KEYS, "shared");
    if (typeof lease !== "object") return false;
    // The lease lapses with a later FLUSHALL, but one may have run since the last read.
    if (!creates && !await this.#readKey(false)) {
      await store.update([lease], "release");
      return false;
    }
    const encode = () => encoder.encode(this.#shared.current.text);
    return await store.write([lease], { ttlMs: CENTURY_MS, encode }) === 1;
  }

  /** The workers take turns, so that an earlier text never replaces a later one. */
  async #updateFile(): Promise<boolean> {
    const { file } = this.#host;
    const state = this.#state;
    const wanted = this.#shared.current.version;
    while (file !== null && Atomics.load(state, FILED_VERSION) < wanted) {
      if (Atomics.compareExchange(state, FILE_LOCK, 0, 1) !== 0) {
        await this.parts.sweep.sleep(0);
        continue;
      }
      const { text, version } = this.#shared.current;
      const isWritten = await file.write(text);
      if (isWritten) Atomics.store(state, FILED_VERSION, version);
      Atomics.store(state, FILE_LOCK, 0);
      return isWritten;
    }
    return true;
  }

  /** The changes that the first read finds were logged before. */
  #merge(added: readonly VersionRecord[], isNews: boolean = this.isLoaded): void {
    const { version } = this.#shared.current;
    const lines = this.#shared.merge(added);
    if (lines === null) {
      return this.parts.log.warnOnce("the proxy has no memory for more model versions");
    }
    if (this.#shared.current.version !== version) this.#host.cluster?.noteCatalogChange();
    if (isNews) { for (const line of lines) this.parts.log.inform(line); }
  }
}

/** Returns the time, but one that is later than `earlierMs`, whose node's clock may be ahead. */
export function timeAfter(earlierMs: number = 0): number {
  return Math.max(Date.now(), earlierMs + 1);
}
