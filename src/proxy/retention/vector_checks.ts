// The checks that let old vectors hit, for one upstream, set of credentials and parameters.
//
// A check recomputes an old vector. If it matches, it vouches for the vectors stored in the hour
// after it. Older ones may predate a swap of the model, and much later ones may come from a model
// that was rolled back. All workers and nodes share the checks through one key.
//
//   value   "MFC1" · for each check, when its vector was stored and when it matched (2 × f64, LE)
import { spanAt } from "../apis/request_kind.ts";
import type { CacheableRequest, ProxyParts } from "../proxy_parts.ts";
import { HOLD_MS } from "../proxy_limits.ts";

type Check = readonly [storedAtMs: number, matchedAtMs: number];

const VOUCHED_MS = 3_600_000;
/** More than the hours of the default TTL. */
const CHECKS_MAX = 1024;
const MAGIC = 0x4d464331, MAGIC_BYTES = 4, CHECK_BYTES = 16;

/** Whether the check of a vector that was stored at `checkedMs` covers one of `storedAtMs`. */
export function vouchesFor(checkedMs: number, storedAtMs: number): boolean {
  return storedAtMs >= checkedMs && storedAtMs <= checkedMs + VOUCHED_MS;
}

export class VectorChecks {
  readonly #parts: ProxyParts;
  readonly #request: CacheableRequest;
  readonly #key: string;

  constructor(parts: ProxyParts, request: CacheableRequest) {
    const { list, requires = "content" } = request.api, none = { start: 0, end: 0 };
    const inputs = spanAt(request, list?.inputs ?? requires) ?? none;
    this.#parts = parts;
    this.#request = request;
    this.#key = `${parts.keys.ofInputs(request, inputs, "checks")(none)}:checks`;
  }

  /** Returns those of these storage times for which no current check vouches. */
  async unvouched(times: readonly number[]): Promise<number[]> {
    const checks = await this.#read();
    return times.filter((atMs) => !checks.some(([checkedMs]) => vouchesFor(checkedMs, atMs)));
  }

  /** Records that the vectors of these storage times have matched. */
  async add(times: readonly number[]): Promise<void> {
    if (times.length === 0) return;
    const writing = this.#write(times.map((atMs) => [atMs, Date.now()]));
    this.#request.charge.keepFor(writing);
    await this.#parts.sweep.limit(writing, HOLD_MS);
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

  async #read(): Promise<Check[]> {
    const { store, retention } = this.#parts, { api, charge: memory } = this.#request;
    const bytesMax = MAGIC_BYTES + CHECKS_MAX * CHECK_BYTES, checks: Check[] = [];
    const [value] = await store.read([this.#key], { memory, bytesMax, isLookup: false });
    if (!(value instanceof Uint8Array) || value.length % CHECK_BYTES !== MAGIC_BYTES) return [];
    const view = new DataView(value.buffer, value.byteOffset),
      sinceMs = retention.freshSinceMs(api);
    for (let at = MAGIC_BYTES; at < value.length; at += CHECK_BYTES) {
      const matchedAtMs = view.getFloat64(at + 8, true);
      if (matchedAtMs >= sinceMs) checks.push([view.getFloat64(at, true), matchedAtMs]);
    }
    return view.getUint32(0) === MAGIC ? checks : [];
  }
}
