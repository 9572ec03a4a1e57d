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
import { applyPatch, isPatchOf } from "../bytes/text_patch.ts";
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

/** Patches the key's document if it is the right version. Returns an error message, or null. */
export function replayPatch(target: ReplayTarget, key: KeyRange, patch: Uint8Array): string | null {
  const { store } = target;
  const shard = store.lockKeyRead(key.hash);
  const ref = entries.findKey(shard, key);
  const old = ref !== 0 && record.typeOf(shard, ref) === TYPE_JSON
    ? decodedBytes(shard, ref)
    : null;
  if (old === null || !isPatchOf(patch, old)) {
    store.unlockRead(shard);
    return null;
  }
  const padded = applyPatch(patch, old, target.valueBytesMax);
  const expiresAtMs = record.expiresAtMsOf(shard, ref);
  store.unlockRead(shard);
  if (padded === null) return "a malformed patch";
  return target.putText(key, padded, expiresAtMs, TYPE_JSON, 0) ? null : NO_MEMORY;
}
