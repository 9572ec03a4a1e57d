// Returns a protected value to memory, if the ring has no free space for carrying it forward.
//
// The value may exceed `maxmemory` for a moment, until other keys have made way for it.
import { crc32 } from "node:zlib";
import { FlatBytes } from "../bytes/piecewise_bytes.ts";
import {
  entries,
  LONG_VALUE_BYTES_MAX,
  record,
  type Store,
  type StringValue,
} from "../store/store.ts";
import type { EffectLog } from "../wal/effects.ts";
import { findPlanned, type PlannedValue } from "./carry_plan.ts";
import { logStoredForm, storedFormLogBytes } from "./value_move.ts";

/**
 * Takes the value's bytes from `source`. Returns false if there is no memory for it. A value that is
 * corrupt, or whose key has changed, is left alone.
 */
export function rescueValue(
  store: Store,
  effects: EffectLog | null,
  value: PlannedValue,
  source: StringValue,
  nowMs: number,
): boolean {
  const { shard, hash, keyBytes, reference: { lengthBytes, checksum } } = value;
  const isLong = lengthBytes > LONG_VALUE_BYTES_MAX;
  const block = isLong ? store.account.withOverdraft(() => store.stage(shard, lengthBytes)) : null;
  if (isLong && block === null) return false;
  const copy = block ?? new FlatBytes(new Uint8Array(lengthBytes));
  const isIntact = copyWithChecksum(source, copy) === checksum;
  effects?.admitBlocking(storedFormLogBytes(keyBytes, isLong ? 0 : lengthBytes), nowMs);
  store.lockWrite(shard);
  const old = isIntact ? findPlanned(value) : 0;
  const backed = old && store.account.withOverdraft(() => entries.moveToMemory(shard, old, copy));
  if (backed !== 0) {
    const ref = entries.detachFromDisk(shard, backed);
    if (effects !== null && !record.isTransient(shard, ref)) {
      logStoredForm(effects, shard, ref, hash);
    }
    effects?.publish();
    store.disk.count("promotions");
  }
  store.unlockWrite(shard);
  block?.discard();
  effects?.settle();
  return old === 0 || backed !== 0;
}

function copyWithChecksum(source: StringValue, target: StringValue): number {
  let checksum = 0;
  for (let offset = 0; offset < target.lengthBytes;) {
    const into = target.piece(offset, target.lengthBytes - offset);
    const piece = source.piece(offset, into.length);
    into.set(piece);
    checksum = crc32(piece, checksum);
    offset += piece.length;
  }
  return checksum | 0;
}
