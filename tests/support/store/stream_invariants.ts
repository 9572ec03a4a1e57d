// The invariants of a stream in shared memory: its rows, their tree and its record's metadata.
import { fail } from "node:assert/strict";
import { StreamId } from "../../../src/bytes/stream_id.ts";
import * as L from "../../../src/store/layout.ts";
import { partWords, payloadBank, payloadBase } from "../../../src/store/memory/part.ts";
import type { Shard, ShardBank, Store } from "../../../src/store/store.ts";
import { RowKey } from "../../../src/store/stream/row_key.ts";
import type { HashCensus } from "./hash_invariants.ts";
import { checkTree } from "./tree_invariants.ts";

const HEAD_WORDS = 7;
const SLOT_WORDS = 3;
/** Word offsets in the record, after the tree's header. */
const LENGTH = 6;
const NEXT_NUMBER = 7;

/** Space, both numbers of the ID, piece; and the words of its content. */
interface Row {
  readonly key: readonly [bigint, bigint, bigint, bigint];
  readonly content: Int32Array;
}

function readRows({ i32 }: ShardBank, base: number, words: number, where: string): Row[] {
  const [count, low, used, space, msHigh, seqHigh, piece] = i32.subarray(base, base + HEAD_WORDS);
  const slotsEnd = HEAD_WORDS + count * SLOT_WORDS, rows: Row[] = [];
  if (count < 1 || slotsEnd > low || low > words) {
    fail(`${where}: ${count} rows, contents from ${low} on, of ${words} words`);
  }
  const long = (high: number, word: number) => BigInt(high >>> 0) << 32n | BigInt(word >>> 0);
  const taken = new Uint8Array(words);
  let found = 0;
  for (let slot = base + HEAD_WORDS; slot < base + slotsEnd; slot += SLOT_WORDS) {
    const place = i32[slot + 2] >>> 16, length = (i32[slot + 2] & 0xffff) + 3 >>> 2;
    if (length > 0 && (place < low || place + length > words)) {
      fail(`${where}: content at ${place}`);
    }
    for (let at = place; at < place + length; at++) if (taken[at]++ > 0) fail(`${where}: shared`);
    found += length;
    rows.push({
      key: [
        BigInt(space >>> 0),
        long(msHigh, i32[slot]),
        long(seqHigh, i32[slot + 1]),
        BigInt(piece),
      ],
      content: i32.slice(base + place, base + place + length),
    });
  }
  if (found !== used) fail(`${where}: ${found} words of content, ${used} stored`);
  return rows;
}

function isBefore({ key: a }: Row, { key: b }: Row): boolean {
  const at = a.findIndex((part, i) => part !== b[i]);
  return at >= 0 && a[at] < b[at];
}

export function checkStream(
  _store: Store,
  shard: Shard,
  ref: number,
  keyHash: number,
  valueStart: number,
  claim: (part: number) => void,
): HashCensus {
  const { i32 } = shard, where = `shard ${shard.number}: stream ${ref}`, top = valueStart / 4;
  if ((i32[ref * 2] & L.FLAG_PARTS) === 0) fail(`${where}: has no parts`);
  const rows: Row[] = [];
  checkTree(shard, top, keyHash, claim, (leaf) => {
    const found = readRows(
      payloadBank(shard, leaf),
      payloadBase(shard, leaf),
      partWords(shard, leaf),
      where,
    );
    const [space, ms] = found[0].key;
    rows.push(...found);
    const id = new StreamId().set(Number(ms >> 32n), Number(ms & 0xffffffffn), 0, 0);
    return { elements: found.length, firstKey: new RowKey().at(Number(space), id).order };
  });
  rows.forEach((row, i) => {
    if (i > 0 && !isBefore(rows[i - 1], row)) fail(`${where}: row ${i} is out of order`);
  });
  const length = rows.filter(({ key: [space, , , piece] }) => space === 0n && piece === 0n).length;
  if (length !== i32[top + LENGTH]) {
    fail(`${where}: ${length} entries, ${i32[top + LENGTH]} stored`);
  }
  checkPending(rows, i32[top + NEXT_NUMBER] >>> 0, where);
  return { fields: rows.length, words: 0, earliestMs: 0 };
}

/** Checks that the pending entries of each group and of its consumers agree. */
function checkPending(rows: readonly Row[], nextNumber: number, where: string): void {
  const groupOf = new Map<bigint, bigint>(), groups = new Set<bigint>();
  const ofGroups: string[] = [], ofConsumers: string[] = [];
  const hashes: string[] = [], hashesByNumber: string[] = [];
  for (const { key: [space, ms, number], content } of rows) {
    // Deduplication rows follow the groups in their space.
    if (space === 1n && ms >> 32n !== 0n) continue;
    if (space === 1n) groups.add(number);
    else if (space !== 2n) continue;
    else if (ms >> 32n === 0n) hashesByNumber.push(`${ms} ${content[0] >>> 0}`);
    else {
      groupOf.set(number, ms >> 32n);
      hashes.push(`${number} ${ms & 0xffffffffn}`);
    }
    if (number >= BigInt(nextNumber)) fail(`${where}: number ${number} is not below ${nextNumber}`);
  }
  for (const { key: [space, ms, seq], content } of rows) {
    const number = space - 2n;
    // The index for CLAIM has a marker, and a row for each pending entry of its group.
    if (space >= 2n ** 31n) {
      const group = 2n ** 32n - 1n - space;
      const count = (of: bigint) => rows.filter(({ key }) => key[0] === of).length;
      if (ms === 0n && (!groups.has(group) || count(space) !== count(group + 2n) + 1)) {
        fail(`${where}: the index of group ${group} does not match its pending entries`);
      }
      continue;
    }
    // A released entry has no consumer.
    if (groups.has(number) && content[0] === 0) continue;
    if (groups.has(number)) ofGroups.push(`${number} ${content[0]} ${ms}-${seq}`);
    else if (groupOf.has(number)) {
      ofConsumers.push(`${groupOf.get(number)} ${number} ${ms}-${seq}`);
    } else if (space > 2n) fail(`${where}: something is pending for nobody: ${number}`);
  }
  if (hashes.sort().join() !== hashesByNumber.sort().join()) {
    fail(`${where}: the index by number does not match the consumers`);
  }
  if (ofGroups.sort().join() !== ofConsumers.sort().join()) {
    fail(`${where}: groups and consumers have other entries pending`);
  }
}
