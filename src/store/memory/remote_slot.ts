// Remote slots, which let a shard's values outgrow its home bank.
//
// A reference reaches only the home bank. When that bank is much fuller than the others, a part's
// payload is stored in a slot of another bank, and only its header, the anchor, stays at home. The
// owner refers to the anchor, so trees, chains and lazy freeing treat all parts alike.
//
//   anchor        word 0       the remote bank's number + 1, in place of a key's length
//                 words 1..4   as in any part
//                 word 5       the remote slot
//   remote slot   word 0       TYPE_PART
//                 word 1       the anchor
//                 payload      at the same offset as in any part
import * as L from "../layout.ts";
import type { Shard, ShardBank } from "../shard.ts";

export const ANCHOR_UNITS = 3;
const SLOT_AT = 5;
const ANCHOR_AT = 1;
const TYPE_AND_FLAGS_MASK = (1 << L.KEY_SHIFT) - 1;

/** Returns whether a part is the anchor of a remote slot. Safe without a lock. */
export function isAnchor(shard: Shard, part: number): boolean {
  return shard.i32[part * 2] >>> L.KEY_SHIFT !== 0;
}

/** Returns the bank of an anchor's remote slot. Safe without a lock. */
export function remoteBankOf(shard: Shard, anchor: number): ShardBank {
  return shard.bankAt((shard.i32[anchor * 2] >>> L.KEY_SHIFT) - 1);
}

/** Returns the reference to an anchor's remote slot, within its bank. Safe without a lock. */
export function remoteSlotOf(shard: Shard, anchor: number): number {
  return shard.i32[anchor * 2 + SLOT_AT] & shard.unitMask;
}

export function anchorOf(bank: ShardBank, slot: number): number {
  return bank.i32[slot * 2 + ANCHOR_AT];
}

/** Makes an anchor and a remote slot refer to each other, after either was created or moved. */
export function linkRemoteSlot(anchor: number, bank: ShardBank, slot: number): void {
  const { i32 } = bank.shard;
  i32[anchor * 2] = (i32[anchor * 2] & TYPE_AND_FLAGS_MASK) | ((bank.number + 1) << L.KEY_SHIFT);
  i32[anchor * 2 + SLOT_AT] = slot;
  bank.i32[slot * 2] = L.TYPE_PART;
  bank.i32[slot * 2 + ANCHOR_AT] = anchor;
}
