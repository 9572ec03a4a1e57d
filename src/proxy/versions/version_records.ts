// The known versions of models. Workers share them in memory, and nodes through one key.
//
// A node merges the key with its own records, and writes it back if it lacks any. That repairs
// simultaneous writes, and a key that was evicted, flushed or refused.
import type { SharedText } from "../../runtime/shared_text.ts";
import {
  VERSION_TEXT_BYTES,
  type VersionRecord,
  versionText,
} from "../../telemetry/model_versions.ts";
import { HEAP } from "../cache_entry.ts";
import { isObject, parseJson } from "../json_spans.ts";
import type { ProxyParts } from "../proxy_parts.ts";
import { Refresher } from "./refresher.ts";

/** It is outside `proxy:`, so that the rules and deletions for entries do not cover it. */
export const VERSIONS_KEY = "proxy-versions";
/** An explicit TTL takes precedence over TTL rules. */
export const CENTURY_MS = 36_500 * 86_400_000;
/** How long a node may be unaware of another node's change. */
const LAG_MS_MAX = 500;
const CAUSES: Readonly<Record<VersionRecord["source"], string>> = {
  flag: "--proxy-model-version declares it",
  command: "MODELVERSION has declared it",
  digest: "Ollama's list of digests has changed",
  answers: "consecutive answers to one client have named it",
};
const encoder = new TextEncoder(), decoder = new TextDecoder();

export class VersionRecords {
  readonly refresher: Refresher;
  readonly #shared: SharedText;
  #seen = { text: "", version: 0 };
  #byId = new Map<string, VersionRecord>();

  constructor(
    readonly parts: Pick<ProxyParts, "store" | "sweep" | "log">,
    memory: SharedArrayBuffer,
    readonly isCluster: boolean,
    /** Runs once per process, and returns the records to add to the stored ones. */
    readonly onLoad: (stored: readonly VersionRecord[]) => VersionRecord[],
  ) {
    this.#shared = versionText(memory);
    this.refresher = new Refresher(parts.sweep, LAG_MS_MAX, () => this.#synchronize());
  }

  /** Whether a worker has read the key. Until then, any entry may be a retired one. */
  get isLoaded(): boolean {
    return this.#shared.version > 0;
  }

  get byId(): ReadonlyMap<string, VersionRecord> {
    if (this.#shared.version !== this.#seen.version) {
      this.#seen = this.#shared.read();
      this.#byId = new Map(recordsOf(this.#seen.text).map((record) => [record.id, record]));
    }
    return this.#byId;
  }

  /** Returns what a request has to wait for before it uses the records. */
  ensure(): Promise<unknown> | null {
    if (!this.isLoaded) return this.refresher.run();
    return this.isCluster ? this.refresher.ensure() : null;
  }

  /** Replaces records on this node at once. Resolves to whether they have been stored. */
  save(changed: readonly Omit<VersionRecord, "savedAtMs">[]): Promise<boolean> {
    this.#merge(changed.map((record) => ({ ...record, ...after(this.byId.get(record.id)) })));
    return this.refresher.runAgain();
  }

  /** Resolves when no node uses records that are older than the stored ones. */
  async untilKnown(): Promise<void> {
    if (this.isCluster) await this.parts.sweep.sleep(LAG_MS_MAX);
  }

  async #synchronize(): Promise<boolean> {
    const { store } = this.parts, keys = [VERSIONS_KEY];
    const options = { memory: HEAP, bytesMax: VERSION_TEXT_BYTES, isLookup: false };
    let [value] = await store.read(keys, options);
    const hasPrimary = value !== "failed";
    if (!hasPrimary && this.isCluster) {
      [value] = await store.read(keys, { ...options, allowsReplica: true });
    }
    if (value === "failed") return false;
    const stored = value instanceof Uint8Array ? decoder.decode(value) : "[]";
    if (stored !== this.#seen.text) this.#merge(recordsOf(stored));
    if (!hasPrimary || this.byId.size === 0 || stored === this.#seen.text) return hasPrimary;
    const [lease] = await store.claim(keys, "shared");
    if (typeof lease !== "object") return false;
    const encode = () => encoder.encode(this.#shared.read().text);
    return await store.write([lease], { ttlMs: CENTURY_MS, encode }) === 1;
  }

  #merge(added: readonly VersionRecord[]): void {
    const changes: VersionRecord[] = [];
    const fits = this.#shared.change((text) => {
      const [known, others] = text === "" ? [added, this.onLoad(added)] : [recordsOf(text), added];
      const byId = new Map(known.map((record) => [record.id, record]));
      for (const record of others) {
        const old = byId.get(record.id);
        if (old !== undefined && !isLater(record, old)) continue;
        byId.set(record.id, record);
        if (record.changedAtMs > 0 && record.version !== old?.version) changes.push(record);
      }
      const merged = JSON.stringify([...byId.keys()].sort().map((id) => byId.get(id)));
      return merged === text ? null : merged;
    });
    if (!fits) return this.parts.log.warnOnce("the proxy has no memory for more model versions");
    for (const { model, upstream, version, source } of changes) {
      this.parts.log.inform(
        `the version of the model ${JSON.stringify(model)} at ${upstream} is now ` +
          `${JSON.stringify(version)}, because ${
            CAUSES[source]
          }; other versions' answers are retired`,
      );
    }
  }
}

/** Returns the time for a record that replaces `old`, whose node's clock may be ahead. */
export function after(old: VersionRecord | undefined): { savedAtMs: number } {
  return { savedAtMs: Math.max(Date.now(), (old?.savedAtMs ?? 0) + 1) };
}

function isLater(a: VersionRecord, b: VersionRecord): boolean {
  if (a.savedAtMs !== b.savedAtMs) return a.savedAtMs > b.savedAtMs;
  return JSON.stringify(a) > JSON.stringify(b);
}

/** Returns the records that are valid and have not expired. Clients can write the key too. */
function recordsOf(text: string): VersionRecord[] {
  const parsed = parseJson(text), nowMs = Date.now();
  return (Array.isArray(parsed) ? parsed : []).filter((record) => {
    if (!isObject(record)) return false;
    const { id, upstream, model, version, source, periods = [], expiresAtMs = Infinity } = record;
    return [id, upstream, model, version, source].every((each) => typeof each === "string") &&
      Object.hasOwn(CAUSES, source as string) &&
      [record.savedAtMs, record.changedAtMs].every(Number.isSafeInteger) &&
      typeof expiresAtMs === "number" && expiresAtMs > nowMs && Array.isArray(periods) &&
      periods.every((each) => Array.isArray(each) && each.slice(1).every(Number.isSafeInteger));
  });
}
