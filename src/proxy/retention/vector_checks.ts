// The checks that let old vectors hit, for one upstream, set of credentials and parameters.
//
// A check recomputes an old vector. If it matches, it vouches for others (check_coverage.ts). All
// workers and nodes share the checks through one key, which also has the model's measured noise. A
// mismatch sets a mark (vector_marks.ts), which cancels both and makes all earlier vectors due.
import { VECTOR_TTL_MS } from "../../config/proxy_settings.ts";
import { spanAt } from "../apis/request_kind.ts";
import type { CacheableRequest } from "../policy/cacheable_request.ts";
import type { Charge } from "../resources/buffer_budget.ts";
import { HOLD_MS } from "../resources/proxy_limits.ts";
import type { EntryVersions, VersionedRequest } from "../versions/request_version.ts";
import type { VersionParts } from "../versions/version_parts.ts";
import { CheckCoverage, type StoredVector } from "./check_coverage.ts";
import {
  type CheckRecord,
  decodeRecord,
  EMPTY_RECORD,
  encodeRecord,
  NO_NOISE,
  type Noise,
  RECORD_BYTES_MAX,
} from "./check_record.ts";
import type { Renewals } from "./renewals.ts";
import type { Retention } from "./retention.ts";

export interface CheckParts extends VersionParts {
  readonly versions: EntryVersions;
  readonly retention: Retention;
  readonly renewals: Renewals;
}

type CheckedRequest = Pick<CacheableRequest, "api" | "model" | "version">;

/** How often per `--proxy-revalidate` vectors that a mark has made due can set another one. */
const REPEATED_MARKS_MAX = 24;
/** Of simultaneous writes only one succeeds. A lost one only costs another check. */
const WRITE_ATTEMPTS_MAX = 4;

/** Returns the Unix time from which the request's entries need no check. */
export function freshSinceMs(
  { retention, versions }: CheckParts,
  { api, version }: CheckedRequest,
): number {
  return retention.isChecked(api)
    ? trustedSinceMs(retention.revalidateMs, versions.marks.timeOf(version))
    : 0;
}

/**
 * Returns a function to call for each vector that the request uses. It renews those that needed a
 * check. Vectors from before a known change expire, because their samples may have been spared by it.
 */
export function renewerOf(
  parts: CheckParts,
  request: CheckedRequest,
): (key: string, storedAtMs: number) => void {
  if (!parts.retention.isRenewed(request.api, request.model)) return () => {};
  const markedAtMs = parts.versions.marks.timeOf(request.version);
  const sinceMs = freshSinceMs(parts, request);
  return (key, storedAtMs) => {
    if (storedAtMs > markedAtMs && storedAtMs < sinceMs) parts.renewals.add(key, storedAtMs);
  };
}

function trustedSinceMs(revalidateMs: number, markedAtMs: number): number {
  return Math.max(Date.now() - revalidateMs, markedAtMs + 1);
}

export function checksKeyOf({ keys }: CheckParts, request: CacheableRequest): string {
  const { list, requires = "content" } = request.api;
  const none = { start: 0, end: 0 };
  const inputs = spanAt(request, list?.inputs ?? requires) ?? none;
  return `${keys.ofInputs(request, inputs, "checks")(none)}:checks`;
}

export class VectorChecks {
  readonly #parts: CheckParts;
  readonly #request: VersionedRequest;
  readonly #key: string;
  readonly #charge: Charge;
  #record: CheckRecord = EMPTY_RECORD;

  constructor(parts: CheckParts, request: VersionedRequest, key: string, charge: Charge) {
    this.#parts = parts;
    this.#request = request;
    this.#key = key;
    this.#charge = charge;
  }

  get markedAtMs(): number {
    return this.#parts.versions.marks.timeOf(this.#request.version);
  }

  /** The noise as of the last read, unless the model has changed since it was measured. */
  get noise(): Noise {
    const { noise } = this.#record;
    return noise.measuredAtMs > this.markedAtMs ? noise : NO_NOISE;
  }

  async read(): Promise<CheckCoverage> {
    const { store, retention, versions } = this.#parts;
    const options = { memory: this.#charge, bytesMax: RECORD_BYTES_MAX, isLookup: false };
    const [value] = await store.read([this.#key], options);
    const { markedAtMs } = this;
    this.#record = value instanceof Uint8Array ? decodeRecord(value) : EMPTY_RECORD;
    return new CheckCoverage(this.#record.checks, {
      sinceMs: trustedSinceMs(retention.revalidateMs, markedAtMs),
      markedAtMs,
      mismatches: versions.marks.mismatchesOf(this.#request.version),
    });
  }

  /** Records the vectors that an answer has matched and not matched, and any noise just measured. */
  async record(
    matched: readonly StoredVector[],
    mismatched: readonly StoredVector[],
    noiseDistance: number | null = null,
  ): Promise<void> {
    const { versions: { marks }, sweep } = this.#parts;
    const { version } = this.#request;
    if (mismatched.length > 0) {
      const times = mismatched.map(({ storedAtMs }) => storedAtMs);
      if (!await this.#isExplained(mismatched)) await marks.add(this.#request, times);
      // The answer differs from the old vectors, so it is of the model after the mark.
      version.markedAtMs = this.markedAtMs;
    }
    if (matched.length === 0 && noiseDistance === null) return;
    const writing = this.#write(matched, noiseDistance);
    this.#charge.keepFor(writing);
    await sweep.limit(writing, HOLD_MS);
  }

  /**
   * Whether these mismatches only repeat the proof of a recent mark. After a swap every old vector
   * fails, and a mark for each would keep all new vectors due until the last old one had expired.
   */
  async #isExplained(vectors: readonly StoredVector[]): Promise<boolean> {
    const coverage = await this.read();
    const ageMs = Date.now() - this.markedAtMs;
    return ageMs < this.#parts.retention.revalidateMs / REPEATED_MARKS_MAX &&
      vectors.every((vector) => coverage.isDue(vector));
  }

  async #write(matched: readonly StoredVector[], distance: number | null): Promise<void> {
    const { store, retention } = this.#parts;
    const { markedAtMs } = this.#request.version;
    const atMs = Math.max(Date.now(), markedAtMs + 1);
    for (let i = 0; i < WRITE_ATTEMPTS_MAX && markedAtMs === this.markedAtMs; i++) {
      const [lease] = await store.claim([this.#key], "shared");
      if (typeof lease !== "object") return;
      const checks = (await this.read()).withMatches(matched, atMs);
      const noise = distance === null ? this.noise : { distance, measuredAtMs: atMs };
      const count = await store.write([lease], {
        // Groups must last for as long as the vectors that are used under these checks.
        ttlMs: retention.revalidateMs + VECTOR_TTL_MS,
        encode: (_, memory) => encodeRecord({ noise, checks }, memory),
      });
      if (count === 1) return;
    }
  }
}
