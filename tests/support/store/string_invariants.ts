// The invariants of a string that is stored in parts.
import * as L from "../../../src/store/layout.ts";
import type { Shard, Store } from "../../../src/store/store.ts";
import type { HashCensus } from "./hash_invariants.ts";
import { checkLongValue } from "./long_invariants.ts";

/** Throws if the string at `ref` is corrupt. Calls `claim` for each of its parts. */
export function checkString(
  _store: Store,
  shard: Shard,
  ref: number,
  keyHash: number,
  valueStart: number,
  claim: (part: number) => void,
): HashCensus {
  if ((shard.i32[ref * 2] & L.FLAG_PARTS) !== 0) {
    const where = `shard ${shard.number}: string ${ref}`, lengthBytes = shard.i32[ref * 2 + 1];
    if (lengthBytes <= L.PLAIN_VALUE_BYTES_MAX || lengthBytes > L.LONG_VALUE_BYTES_MAX) {
      throw new Error(`${where}: ${lengthBytes} bytes in parts`);
    }
    checkLongValue(shard, shard.i32[valueStart / 4], lengthBytes, keyHash, 0, where, claim);
  }
  return { fields: 0, words: 0, earliestMs: 0 };
}
