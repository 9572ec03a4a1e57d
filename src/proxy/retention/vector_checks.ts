// The checks that let old vectors hit, for one upstream, set of credentials and parameters.
//
// A check recomputes an old vector. If it matches, it vouches for the vectors stored in the hour
// after it. Older ones may predate a swap of the model, and much later ones may come from a model
// that was rolled back. All workers and nodes share the checks through one key. A mismatch sets a
// mark (vector_marks.ts), which cancels the earlier checks and makes all earlier vectors due.
//
//   value   "MFC1" · for each check, when its vector was stored and when it matched (2 × f64, LE)
import { spanAt } from "../apis/request_kind.ts";
import type { Charge } from "../buffer_budget.ts";
import { HOLD_MS } from "../proxy_limits.ts";
import type { CacheableRequest, ProxyParts } from "../proxy_parts.ts";
import type { VersionedRequest } from "../versions/request_version.ts";

type Check = readonly [storedAtMs: number, matchedAtMs: number];

const VOUCHED_MS = 3_600_000;
/** More than the hours of the default TTL. */
const CHECKS_MAX = 1024;
/** How often per `--proxy-revalidate` vectors that a mark has made due can set another one. */
const REPEATED_MARKS_MAX = 24;
const MAGIC = 0x4d464331, MAGIC_BYTES = 4, CHECK_BYTES = 16;

/** Returns the Unix time from which the request's entries need no check. */
export function freshSinceMs(
  { retention, versions }: ProxyParts,
  { api, version }: CacheableRequest,
): number {
  return retention.isChecked(api)
    ? trustedSinceMs(retention.revalidateMs, versions.marks.timeOf(version))
    : 0;
}

function trustedSinceMs(revalidateMs: number, markedAtMs: number): number {
  return Math.max(Date.now() - revalidateMs, markedAtMs + 1);
}

export function checksKeyOf({ keys }: ProxyParts, request: CacheableRequest): string {
  const { list, requires = "content" } = request.api;
  const none = { start: 0, end: 0 };
  const inputs = spanAt(request, list?.inputs ?? requires) ?? none;
  return `${keys.ofInputs(request, inputs, "checks")(none)}:checks`;
}

export class VectorChecks {
  readonly #parts: ProxyParts;
  readonly #request: VersionedRequest;
  readonly #key: string;
  readonly #charge: Charge;

  constructor(parts: ProxyParts, request: VersionedRequest, key: string, charge: Charge) {
    this.#parts = parts;
    this.#request = request;
    this.#key = key;
    this.#charge = charge;
  }

  /**
   * Whether the check of a vector that was stored at `checkedMs` covers one of `storedAtMs`. In an hour
   * in which another model is known to have served, it covers only the vectors of its own answer.
   */
  vouchesFor(checkedMs: number, storedAtMs: number): boolean {
    const isCovered = (atMs: number) => atMs >= checkedMs && atMs <= checkedMs + VOUCHED_MS;
    if (storedAtMs === checkedMs) return true;
    return isCovered(storedAtMs) &&
      !this.#parts.versions.marks.mismatchesOf(this.#request.version).some(isCovered);
  }

  /** Returns those of these storage times whose vectors need a check. */
  async due(times: readonly number[]): Promise<number[]> {
    const checks = await this.#read();
    const sinceMs = this.#sinceMs;
    return times.filter((atMs) =>
      atMs < sinceMs && !checks.some(([checkedMs]) => this.vouchesFor(checkedMs, atMs))
    );
  }

  /** Records the storage times of the vectors that one answer has matched and not matched. */
  async record(matched: readonly number[], mismatched: readonly number[]): Promise<void> {
    const { versions: { marks }, sweep } = this.#parts;
    const { version } = this.#request;
    if (mismatched.length > 0) {
      if (!await this.#isExplained(mismatched)) await marks.add(this.#request, mismatched);
      // The answer differs from the old vectors, so it is of the model after the mark.
      version.markedAtMs = marks.timeOf(version);
    }
    if (matched.length === 0 || version.markedAtMs !== marks.timeOf(version)) return;
    const matchedAtMs = Math.max(Date.now(), version.markedAtMs + 1);
    const writing = this.#write(matched.map((atMs) => [atMs, matchedAtMs]));
    this.#charge.keepFor(writing);
    await sweep.limit(writing, HOLD_MS);
  }

  get #sinceMs(): number {
    const { retention, versions } = this.#parts;
    return trustedSinceMs(retention.revalidateMs, versions.marks.timeOf(this.#request.version));
  }

  /**
   * Whether these mismatches only repeat the proof of a recent mark. After a swap every old vector
   * fails, and a mark for each would keep all new vectors due until the last old one had expired.
   */
  async #isExplained(times: readonly number[]): Promise<boolean> {
    const { retention, versions: { marks } } = this.#parts;
    const due = await this.due(times);
    const ageMs = Date.now() - marks.timeOf(this.#request.version);
    return due.length === times.length && ageMs < retention.revalidateMs / REPEATED_MARKS_MAX;
  }

  /** Of two simultaneous writes one is lost, which only costs another check. */
  async #write(added: readonly Check[]): Promise<void> {
    const { store, retention } = this.#parts, [lease] = await store.claim([this.#key], "shared");
    if (typeof lease !== "object") return;
    const checks = [...await this.#read(), ...added].slice(-CHECKS_MAX);
    await store.write([lease], {
      ttlMs: retention.revalidateMs,
      encode(_, memory) {
        const value = memory.allocate(MAGIC_BYTES + checks.length * CHECK_BYTES);
        const view = new DataView(value.buffer, value.byteOffset);
        view.setUint32(0, MAGIC);
        checks.flat().forEach((ms, i) => view.setFloat64(MAGIC_BYTES + 8 * i, ms, true));
        return value;
      },
    });
  }

  /** Returns the checks that have neither lapsed nor been cancelled. */
  async #read(): Promise<Check[]> {
    const bytesMax = MAGIC_BYTES + CHECKS_MAX * CHECK_BYTES;
    const options = { memory: this.#charge, bytesMax, isLookup: false };
    const [value] = await this.#parts.store.read([this.#key], options);
    if (!(value instanceof Uint8Array) || value.length % CHECK_BYTES !== MAGIC_BYTES) return [];
    const view = new DataView(value.buffer, value.byteOffset);
    const sinceMs = this.#sinceMs;
    const checks: Check[] = [];
    for (let at = MAGIC_BYTES; at < value.length; at += CHECK_BYTES) {
      const matchedAtMs = view.getFloat64(at + 8, true);
      if (matchedAtMs >= sinceMs) checks.push([view.getFloat64(at, true), matchedAtMs]);
    }
    return view.getUint32(0) === MAGIC ? checks : [];
  }
}
