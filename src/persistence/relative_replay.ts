// Replay of the effects that depend on a key's old value: renames and patches.
import { readPieces } from "../bytes/piecewise_bytes.ts";
import { WORD_PADDING_BYTES } from "../limits.ts";
import {
  decodedBytes,
  entries,
  type KeyRange,
  record,
  type Shard,
  type Store,
  transferValue,
  TYPE_JSON,
} from "../store/store.ts";
import { applyPatch, findPatchOf, viewPatched } from "../bytes/text_patch.ts";
import type { ValueDecoder } from "./value_codecs.ts";

const NO_MEMORY = "no memory for a renamed or patched value: raise --maxmemory";

export interface ReplayTarget {
  readonly store: Store;
  readonly decoders: readonly (ValueDecoder | undefined)[];
  readonly valueBytesMax: number;
  /** Stores a string or document, which is followed by padding. Returns false if out of memory. */
  putText(
    key: KeyRange,
    padded: Uint8Array,
    expiresAtMs: number,
    type: number,
    softEndsAtMs: number,
  ): boolean;
}

/** Moves the value of `from` to `to`. Both shards must be held. Returns an error message, or null. */
export function replayRename(
  target: ReplayTarget,
  from: KeyRange,
  to: KeyRange,
  stamp: number,
): string | null {
  const shard = target.store.shardOf(from.hash);
  const toShard = target.store.shardOf(to.hash);
  const ref = entries.findKey(shard, from);
  const old = entries.findKey(toShard, to);
  if (ref === 0) {
    // `wal repair` may have dropped the source. The replaced value must not survive.
    if (old !== 0) entries.removeFound(toShard, old);
    return null;
  }
  if (shard === toShard && ref === old || transferValue(shard, from, toShard, to, stamp)) {
    return null;
  }
  const decoder = target.decoders[record.typeOf(shard, ref)];
  if (decoder === undefined) {
    const problem = copyText(target, shard, ref, to);
    if (problem !== null) return problem;
  } else if (!decoder.copy(shard, ref, toShard, to, stamp)) return NO_MEMORY;
  entries.removeFound(shard, entries.findKey(shard, from));
  return null;
}

function copyText(target: ReplayTarget, shard: Shard, ref: number, to: KeyRange): string | null {
  const value = decodedBytes(shard, ref);
  if (value === null) return "a renamed value is corrupt, or in the disk cache";
  const padded = new Uint8Array(value.lengthBytes + WORD_PADDING_BYTES);
  readPieces(value, 0, value.lengthBytes, padded);
  const { expiresAtMs, softEndsAtMs } = record.deadlinesOf(shard, ref);
  return target.putText(to, padded, expiresAtMs, record.typeOf(shard, ref), softEndsAtMs)
    ? null
    : NO_MEMORY;
}

/**
 * Applies those of a key's patches that follow its document's version. Only the first and the last
 * are checked, because the hash in the last confirms all before it. Returns an error message, or null.
 */
export function replayPatches(
  target: ReplayTarget,
  key: KeyRange,
  patches: readonly Uint8Array[],
): string | null {
  const { store, valueBytesMax } = target;
  const shard = store.lockKeyRead(key.hash);
  const ref = entries.findKey(shard, key);
  const old = ref !== 0 && record.typeOf(shard, ref) === TYPE_JSON
    ? decodedBytes(shard, ref)
    : null;
  const first = old === null ? -1 : findPatchOf(patches, old);
  if (old === null || first < 0) {
    store.unlockRead(shard);
    return null;
  }
  const last = patches[patches.length - 1];
  const text = viewPatched(patches.slice(first, -1), old, valueBytesMax);
  const hasGap = text === null || text !== old && findPatchOf([last], text) < 0;
  if (hasGap) {
    store.unlockRead(shard);
    return replayEachPatch(target, key, patches);
  }
  const padded = applyPatch(last, text, valueBytesMax);
  const expiresAtMs = record.expiresAtMsOf(shard, ref);
  store.unlockRead(shard);
  if (padded === null) return "a malformed patch";
  return target.putText(key, padded, expiresAtMs, TYPE_JSON, 0) ? null : NO_MEMORY;
}

/** For a series with a gap, such as `wal repair` may leave. */
function replayEachPatch(
  target: ReplayTarget,
  key: KeyRange,
  patches: readonly Uint8Array[],
): string | null {
  for (const patch of patches) {
    const problem = replayPatches(target, key, [patch]);
    if (problem !== null) return problem;
  }
  return null;
}
