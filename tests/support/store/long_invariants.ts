// The invariants of a long value in shared memory: a doubly linked chain of parts, all but the last
// of equal size.
//
// It decodes the words itself, and shares only the size classes with the store.
import { joinPieces } from "../../../src/bytes/piecewise_bytes.ts";
import { CLASS_UNITS, classOfUnits } from "../../../src/store/memory/arena.ts";
import { valueOf } from "../../../src/store/memory/outside_value.ts";
import * as L from "../../../src/store/layout.ts";
import type { Shard, ShardBank, Store } from "../../../src/store/store.ts";
import { dataViewOf, pooledBytes } from "../../../src/bytes/pooled_arrays.ts";
import { payloadBank, payloadBase } from "../../../src/store/memory/part.ts";
import { ownerSlot } from "../../../src/store/memory/part_owner.ts";

const PART_BYTES = L.PAGE_BYTES / 8;
const HEAD_BYTES = 24;

/**
 * Throws if the value of `lengthBytes` that starts at part `first` is corrupt. Calls `claim` for
 * each part. Returns the units that the value is accounted with.
 */
export function checkLongValue(
  shard: Shard,
  first: number,
  lengthBytes: number,
  keyHash: number,
  number: number,
  where: string,
  claim: (part: number) => void,
): number {
  const { i32 } = shard;
  let before = 0, left = lengthBytes, units = 0;
  for (let part = first; part !== 0; part = i32[part * 2 + 4]) {
    const fail = (what: string): never => {
      throw new Error(`${where}: part ${part} of a value of ${lengthBytes} bytes: ${what}`);
    };
    claim(part);
    if ((i32[part * 2] & 0xffff) !== (L.TYPE_PART | L.FLAG_VALUE_PART)) {
      fail(`its first word is ${i32[part * 2]}`);
    }
    if (!leadsToOwner(shard, part, keyHash)) fail("another key's");
    // The value is found by its first part alone.
    if (before === 0 && i32[part * 2 + 3] !== number) {
      fail(`says ${i32[part * 2 + 3]}, it is ${number}`);
    }
    const previous = payloadBank(shard, part).i32[payloadBase(shard, part)];
    if (previous !== before) fail(`${previous} is before it, not ${before}`);
    const bytes = Math.min(left, PART_BYTES - HEAD_BYTES),
      need = Math.ceil((bytes + HEAD_BYTES) / 8);
    if (bytes <= 0) fail("behind the last");
    if (slotUnits(shard, part) < need) fail(`${bytes} bytes in ${slotUnits(shard, part)} units`);
    units += CLASS_UNITS[classOfUnits(need)];
    left -= bytes;
    before = part;
  }
  if (left !== 0) throw new Error(`${where}: ${left} of ${lengthBytes} bytes are missing`);
  return units;
}

/** The longest field name or member that is stored in its segment. */
export const INLINE_NAME_BYTES = 15_360;

/**
 * Returns the bytes of the outside name with this stub. Throws if the stub's length or hash is
 * wrong.
 */
export function readStub(store: Store, bank: ShardBank, stub: number, where: string): Uint8Array {
  const [length, reference, hash] = bank.i32.subarray(stub, stub + 3);
  if (length <= INLINE_NAME_BYTES) {
    throw new Error(`${where}: a name of ${length} bytes is outside`);
  }
  const bytes = joinPieces(valueOf(bank.shard, length, reference), 0, length);
  if (hash !== hashOf(store, bytes)) throw new Error(`${where}: a stub has the wrong hash`);
  return bytes;
}

export function hashOf(store: Store, name: Uint8Array): number {
  const padded = pooledBytes(name.length + 8);
  padded.set(name);
  return store.hash(dataViewOf(padded), 0, name.length, 0);
}

/** Returns the size of the slot with a part's payload. */
export function slotUnits(shard: Shard, ref: number): number {
  const slot = (payloadBase(shard, ref) - 5) / 2;
  const page = payloadBank(shard, ref).firstPage +
    Math.floor((slot - L.ARENA_BASE_UNITS) / L.PAGE_UNITS);
  return CLASS_UNITS[shard.pages[page * L.PAGE_WORDS + L.PAGE_KIND] - 1];
}

/** Returns whether compaction finds a part's key, which may have been renamed. */
export function leadsToOwner(shard: Shard, part: number, keyHash: number): boolean {
  return shard.i32[part * 2 + 2] === keyHash ||
    shard.buckets[ownerSlot(shard, part, part)] === keyHash;
}
