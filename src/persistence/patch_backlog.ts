// The JSON patches that replay has read but not yet applied. A document is hashed and copied for each
// series of patches, instead of for each patch.
import { paddedCopy } from "../bytes/padded_copy.ts";
import { compareBytes } from "../bytes/piecewise_bytes.ts";
import type { KeyRange } from "../store/store.ts";
import { replayPatches, type ReplayTarget } from "./relative_replay.ts";

const BACKLOG_BYTES_MAX = 16 * 2 ** 20;
/** An estimate of the memory for the objects around a patch. */
const PATCH_OVERHEAD_BYTES = 512;

interface Series {
  readonly key: KeyRange;
  readonly patches: Uint8Array[];
}

/** Its methods return an error message, or null. */
export class PatchBacklog {
  readonly #target: ReplayTarget;
  /** By the hash of the key. */
  readonly #series = new Map<number, Series>();
  /** An upper bound of the memory in use. */
  #bytes = 0;

  constructor(target: ReplayTarget) {
    this.#target = target;
  }

  get isEmpty(): boolean {
    return this.#series.size === 0;
  }

  /** Adds copies of the key and the patch. */
  add(key: KeyRange, patch: Uint8Array): string | null {
    const series = this.#series.get(key.hash) ?? { key: copyOf(key), patches: [] };
    if (!isSameKey(series.key, key)) return this.applyTo(key) ?? this.add(key, patch);
    this.#series.set(key.hash, series);
    series.patches.push(patch.slice());
    this.#bytes += PATCH_OVERHEAD_BYTES + key.end - key.start + patch.length;
    return this.#bytes > BACKLOG_BYTES_MAX ? this.applyAll() : null;
  }

  applyTo({ hash }: KeyRange): string | null {
    const series = this.#series.get(hash);
    if (series === undefined) return null;
    this.#series.delete(hash);
    return replayPatches(this.#target, series.key, series.patches);
  }

  applyAll(): string | null {
    for (const { key } of this.#series.values()) {
      const problem = this.applyTo(key);
      if (problem !== null) return problem;
    }
    this.#bytes = 0;
    return null;
  }
}

function nameOf({ view, start, end }: KeyRange): Uint8Array {
  return new Uint8Array(view.buffer, view.byteOffset + start, end - start);
}

function isSameKey(a: KeyRange, b: KeyRange): boolean {
  return a.database === b.database && compareBytes(nameOf(a), nameOf(b)) === 0;
}

function copyOf(key: KeyRange): KeyRange {
  return { ...key, view: paddedCopy(nameOf(key)), start: 0, end: key.end - key.start };
}
