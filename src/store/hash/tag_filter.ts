// A filter that rules out most names of one large hash that another lacks, without hashing them.
//
// All hashes use the same hash function, so the names of one segment can only be in those segments
// of another hash whose numbers have the same low bits. The filter is the set of their tags.
import { nextPart, payloadBank, payloadBase } from "../memory/part.ts";
import type { Shard } from "../shard.ts";
import * as D from "./directory.ts";
import { countOf, tagAt } from "./segment.ts";

/** More segments than this contain so many of the 256 tags that collecting them does not pay. */
const SEGMENTS_MAX = 4;

export class TagFilter {
  readonly #bits = new Int32Array(8);

  /**
   * Collects tags of the hash at `header`, to filter segment `number` of a hash with `segments`
   * segments. Requires the lock.
   */
  load(shard: Shard, header: number, number: number, segments: number): void {
    const bits = this.#bits, end = shard.i32[header + D.SEGMENTS];
    const step = 1 << D.segmentBits(number, segments), passesAll = end > step * SEGMENTS_MAX;
    for (let i = 0; i < bits.length; i++) bits[i] = passesAll ? -1 : 0;
    if (passesAll) return;
    for (let each = D.segmentNumber(number, end); each < end; each += step) {
      let part = D.firstPart(shard, header, each);
      for (
        let parts = 0;
        part !== 0 && D.isWithinChainLimit(parts++);
        part = nextPart(shard, part)
      ) {
        const { i32 } = payloadBank(shard, part), base = payloadBase(shard, part);
        for (let index = countOf(i32, base) - 1; index >= 0; index--) {
          const tag = tagAt(i32, base, index);
          bits[tag >>> 5] |= 1 << tag;
        }
      }
    }
  }

  passes(tag: number): boolean {
    return (this.#bits[tag >>> 5] & 1 << tag) !== 0;
  }
}
