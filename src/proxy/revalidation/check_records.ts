// Reads and writes the records of check_record.ts, and keeps a worker's copy of each, so that a hit
// under a warranty needs no further read.
import { BoundedMap } from "../../bytes/bounded_map.ts";
import { HEAP } from "../store/cache_entry.ts";
import type { EntryStore, ReadResult } from "../store/entry_store.ts";
import {
  type CheckRecord,
  decodeRecord,
  EMPTY_RECORD,
  encodeRecord,
  RECORD_BYTES_MAX,
} from "./check_record.ts";
import type { ScopeState } from "./scope_state.ts";

/** Each takes up to 3 KB. */
const COPIES_MAX = 4096;
/** Of simultaneous writes only one succeeds. */
const WRITE_ATTEMPTS_MAX = 4;

interface Copy {
  readonly record: CheckRecord;
  /** The scope's `recordVersion`, or null if the store lacks the record's latest change. */
  readonly version: number | null;
}

export class CheckRecords {
  readonly #store: EntryStore;
  readonly #copies = new BoundedMap<string, Copy>(COPIES_MAX);

  constructor(store: EntryStore) {
    this.#store = store;
  }

  /** Returns the worker's copy, unless another worker has written a record of the scope since. */
  copyOf(key: string, scope: ScopeState): CheckRecord | null {
    const copy = this.#copies.get(key);
    const isCurrent = copy !== undefined &&
      (copy.version ?? scope.recordVersion) === scope.recordVersion;
    return isCurrent ? copy.record : null;
  }

  /** `readFormer` supplies a record that the store lacks. While the store fails, the copy stands in. */
  async read(
    key: string,
    scope: ScopeState,
    readFormer: () => Promise<CheckRecord> | CheckRecord,
  ): Promise<CheckRecord> {
    const version = scope.recordVersion;
    const before = this.#copies.get(key);
    if (before?.version === null) return before.record;
    const value = await this.#read(key, RECORD_BYTES_MAX, true);
    if (value === "failed") return before?.record ?? EMPTY_RECORD;
    const record = value instanceof Uint8Array ? decodeRecord(value) : await readFormer();
    const latest = this.#copies.get(key);
    // This worker has changed the record meanwhile.
    if (latest !== undefined && latest !== before && latest.version !== version) {
      return latest.record;
    }
    this.#copies.set(key, { record, version });
    return record;
  }

  async readStored(key: string): Promise<CheckRecord | null> {
    const value = await this.readValue(key, RECORD_BYTES_MAX);
    return value && decodeRecord(value);
  }

  async readValue(key: string, bytesMax: number): Promise<Uint8Array | null> {
    const value = await this.#read(key, bytesMax, false);
    return value instanceof Uint8Array ? value : null;
  }

  /**
   * Changes the stored record, which is null if there is none. Returns the result, or null if the store
   * fails. Until it succeeds, the worker uses `own`.
   */
  async write<Changed extends CheckRecord>(
    key: string,
    scope: ScopeState,
    { own, ttlMs }: { own: Changed; ttlMs: number },
    change: (stored: CheckRecord | null) => Changed,
  ): Promise<Changed | null> {
    const store = this.#store;
    this.#copies.set(key, { record: own, version: null });
    for (let i = 0; i < WRITE_ATTEMPTS_MAX; i++) {
      const [lease] = await store.claim([key], "shared");
      if (typeof lease !== "object") break;
      const record = change(await this.readStored(key));
      const encode = (): Uint8Array<ArrayBuffer> => encodeRecord(record, HEAP);
      if (await store.write([lease], { ttlMs, encode }) === 0) continue;
      scope.noteWrite();
      this.#copies.set(key, { record, version: scope.recordVersion });
      return record;
    }
    return null;
  }

  async #read(key: string, bytesMax: number, allowsReplica: boolean): Promise<ReadResult> {
    const options = { memory: HEAP, bytesMax, isLookup: false, allowsReplica };
    return (await this.#store.read([key], options))[0];
  }
}
