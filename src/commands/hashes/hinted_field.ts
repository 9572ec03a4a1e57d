// What commands do with one field of a hash that lies where look-ahead saw it: nearly all of what they do in pipelines.
//
// Each function gives up, with nothing done, where key or field have to be looked up; the command then opens the hash.
import { hashes, record } from "../../store/store.ts";
import { SET_FIELDS } from "../../wal/effect_kinds.ts";
import type { CommandContext } from "../context/context.ts";

// Copies, which the compiler takes as constants: those of other modules are looked up at each use.
const { hintedField, overwriteHinted, shortValueBytes } = hashes;
const { isExpired } = record;

/** In the place of a value's length: the field has to be looked up. */
export const UNSEEN = -1;

/**
 * Length in bytes of the value of the field named by argument `fieldIndex`, after noting access and hit; UNSEEN if it has
 * to be looked up. `c.shard.valueStart` is the first byte of the value.
 */
export function seenValueBytes(c: CommandContext, keyIndex: number, fieldIndex: number): number {
  const { argStart, argEnd, argSlot, argHash, view } = c.batch;
  const at = c.first + keyIndex, fieldAt = c.first + fieldIndex, hash = argHash[at];
  const shard = c.store.shardOf(hash), slot = argSlot[at];
  const ref = hintedField(
    shard,
    hash,
    c.session.database,
    view,
    argStart[at],
    argEnd[at],
    slot,
    argStart[fieldAt],
    argEnd[fieldAt],
    argSlot[fieldAt],
  );
  if (ref === 0 || isExpired(shard, ref, c.nowMs)) return UNSEEN;
  c.store.noteAccess(shard, slot, c.readClock);
  c.hits++;
  c.shard = shard;
  return shortValueBytes(shard.i32[shard.fieldSlot]);
}

/** Replies with that value; false if it has to be looked up. */
export function replySeenField(c: CommandContext, keyIndex: number, fieldIndex: number): boolean {
  const bytes = seenValueBytes(c, keyIndex, fieldIndex);
  if (bytes < 0) return false;
  const { shard } = c;
  c.reply.bulkWords(shard.i32, shard.u8, shard.valueStart, bytes, shard.view);
  return true;
}

/**
 * Stores argument `valueIndex` in the field named by argument `fieldIndex`, which has a value that takes as many words;
 * it is told to the log and to those who watch the key. False, and nothing done, if it is not so.
 */
export function overwriteSeenField(
  c: CommandContext,
  keyIndex: number,
  fieldIndex: number,
  valueIndex: number,
): boolean {
  if (c.onChange !== null) return false;
  const { argStart, argEnd, argSlot, argHash, view } = c.batch;
  const at = c.first + keyIndex, fieldAt = c.first + fieldIndex, valueAt = c.first + valueIndex;
  const hash = argHash[at], shard = c.store.shardOf(hash), slot = argSlot[at];
  const start = argStart[fieldAt], end = argEnd[fieldAt];
  const ref = hintedField(
    shard,
    hash,
    c.session.database,
    view,
    argStart[at],
    argEnd[at],
    slot,
    start,
    end,
    argSlot[fieldAt],
  );
  if (ref === 0 || isExpired(shard, ref, c.nowMs)) return false;
  const valueStart = argStart[valueAt], valueEnd = argEnd[valueAt];
  if (!overwriteHinted(shard, view, valueStart, valueEnd)) return false;
  c.store.noteAccess(shard, slot, c.accessClock);
  const { effects } = c;
  if (effects !== null) {
    effects.elements(SET_FIELDS, c.key(keyIndex), 1);
    effects.field(view, start, end, 0, view, valueStart, valueEnd);
  }
  if (c.store.isObserved(shard)) c.notify("hset", keyIndex);
  return true;
}
