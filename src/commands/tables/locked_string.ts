// Reads a string that a command has not declared, under its shard's read lock.
import {
  decodedBytes,
  entries,
  type KeyRange,
  record,
  type Store,
  type StringValue,
  TYPE_STRING,
} from "../../store/store.ts";

/** Calls `use` with the key's value, or with null if it has no readable string. */
export function withString<Result>(
  store: Store,
  key: KeyRange,
  nowMs: number,
  use: (value: StringValue | null) => Result,
): Result {
  const shard = store.lockKeyRead(key.hash);
  try {
    const ref = entries.findKey(shard, key);
    const isString = ref !== 0 && !record.isExpired(shard, ref, nowMs) &&
      record.typeOf(shard, ref) === TYPE_STRING;
    return use(isString ? decodedBytes(shard, ref) : null);
  } finally {
    store.unlockRead(shard);
  }
}
