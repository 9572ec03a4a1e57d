// Reads a string in any storage form, for callers that look keys up themselves. Requires the lock.
import { FlatBytes, joinPieces } from "../../bytes/piecewise_bytes.ts";
import { decompressValue } from "../../bytes/value_codec.ts";
import { isCompressed, isEncoded, isOnDisk, valueBytesOf } from "../record.ts";
import type { Shard } from "../shard.ts";
import { plainBytesOf, storedCopy } from "./compressed.ts";
import { type DiskReference, referenceOf } from "./disk_reference.ts";
import { type StringValue, stringValue } from "./string_value.ts";

/** A string that was copied in its stored form, so that it can be decoded after unlocking. */
export type StringCopy =
  | { readonly diskReference: DiskReference }
  /** A copy of a value in memory. `decode()` returns its plain bytes, or null if it is corrupt. */
  | { readonly diskReference: null; decode(): Uint8Array | null };

/** Returns the length that clients see. Also safe in a lock-free read. */
export function stringLength(shard: Shard, ref: number): number {
  return isEncoded(shard, ref) ? plainBytesOf(shard, ref) : valueBytesOf(shard, ref);
}

export function copyString(shard: Shard, ref: number): StringCopy {
  if (isOnDisk(shard, ref)) return { diskReference: referenceOf(shard, ref) };
  if (isCompressed(shard, ref)) {
    const stored = storedCopy(shard, ref);
    return { diskReference: null, decode: () => decompressValue(stored) };
  }
  const bytes = joinPieces(stringValue(shard, ref), 0, valueBytesOf(shard, ref));
  return { diskReference: null, decode: () => bytes };
}

/** Returns the bytes of a string in place, or null if they have to be decoded or read from disk. */
export function storedBytes(shard: Shard, ref: number): StringValue | null {
  return isEncoded(shard, ref) ? null : stringValue(shard, ref);
}

/** Returns the bytes of a string, decompressed now if necessary. Null if corrupt or on disk. */
export function decodedBytes(shard: Shard, ref: number): StringValue | null {
  if (!isCompressed(shard, ref)) return storedBytes(shard, ref);
  const plain = decompressValue(storedCopy(shard, ref));
  return plain === null ? null : new FlatBytes(plain);
}
