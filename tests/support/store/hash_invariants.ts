// The invariants of a hash in shared memory: segments, directory, counts, parts and expiry times.
//
// It decodes the words itself and trusts no counter. It shares only the name hash and the size
// classes with the store.
import { Buffer } from "node:buffer";
import * as L from "../../../src/store/layout.ts";
import type { Shard, ShardBank, Store } from "../../../src/store/store.ts";
import {
  checkLongValue,
  hashOf,
  INLINE_NAME_BYTES,
  leadsToOwner,
  readStub,
  slotUnits,
} from "./long_invariants.ts";
import { checkRow, isPackedRow } from "./row_invariants.ts";
import { checkExpiryTree } from "./expiry_tree_invariants.ts";
import { payloadBank, payloadBase } from "../../../src/store/memory/part.ts";

/** Receives a name or value outside its segment: the field's name, the length and the reference. */
type Outside = (name: Uint8Array, lengthBytes: number, value: number) => void;

/** A hash's totals: fields, words of entries and slots, and the earliest field expiry time or 0. */
export interface HashCensus {
  fields: number;
  words: number;
  earliestMs: number;
}

/**
 * Throws if the segment of `capacity` words at `base` is corrupt. Calls `name()` for each name, and
 * `outside()` for each name or value that is stored outside. Adds expiry times to `timesMs`.
 */
export function checkSegment(
  store: Store,
  bank: ShardBank,
  base: number,
  capacity: number,
  where: string,
  name: (bytes: Uint8Array) => void,
  outside: Outside,
  timesMs: number[] = [],
): HashCensus {
  const i32 = bank.i32, count = i32[base] & 0xffff, heap = i32[base] >>> 16;
  const dead = i32[base + 1] & 0xffff, expires = (i32[base + 1] & 0x10000) !== 0;
  const bound = expires ? moment(i32, base + 2) : 0;
  const slots = base + (expires ? 4 : 2);
  const fail = (what: string): never => {
    throw new Error(`${where}: ${what}`);
  };
  if ((i32[base + 1] >>> 18) !== 0) fail(`flags ${i32[base + 1] >>> 16}`);
  if (slots - base + count + heap > capacity) {
    fail(`${count} fields and ${heap} words of heap in ${capacity} words`);
  }
  let live = 0, earliestMs = 0;
  const taken = new Uint8Array(heap);
  for (let index = 0; index < count; index++) {
    const slot = i32[slots + index], place = slot & 0xfff, at = `${where}: field ${index}`;
    if (place > heap) throw new Error(`${at}: at ${place} of ${heap}`);
    let word = base + capacity - place, nameBytes = (slot >>> 20) & 31, valueBytes = slot >>> 25;
    const first = word;
    let isOutside = false;
    if (nameBytes === 31) {
      const head = i32[word++];
      nameBytes = head & 0x3fff;
      valueBytes = (head >>> 14) & 0x3fff;
      isOutside = (head & (1 << 29)) !== 0;
      if ((head & (1 << 28)) !== 0) {
        if (!expires) throw new Error(`${at}: room for a moment, and none in the segment`);
        const expiresAtMs = moment(i32, word);
        word += 2;
        if (expiresAtMs !== 0) {
          timesMs.push(expiresAtMs);
          if (bound === 0 || bound > expiresAtMs) {
            throw new Error(`${at}: expires at ${expiresAtMs}, the segment says ${bound}`);
          }
          if (earliestMs === 0 || expiresAtMs < earliestMs) earliestMs = expiresAtMs;
        }
      }
    }
    const isStub = nameBytes === 0x3fff;
    if (isStub) nameBytes = 12;
    if (nameBytes > INLINE_NAME_BYTES) throw new Error(`${at}: a name of ${nameBytes} bytes`);
    const bytes = isStub
      ? readStub(store, bank, word, at)
      : bank.u8.slice(word * 4, word * 4 + nameBytes);
    if ((isStub || isOutside) && (i32[base + 1] & 0x20000) === 0) {
      throw new Error(`${at}: the segment knows of none outside`);
    }
    if (isStub) outside(bytes, bytes.length, i32[word + 1]);
    const padded = (nameBytes + 3) & ~3;
    for (let i = nameBytes; i < padded; i++) {
      if (bank.u8[word * 4 + i] !== 0) throw new Error(`${at}: name not padded with zeros`);
    }
    name(bytes);
    if (isOutside) {
      const at4 = word + padded / 4, lengthBytes = i32[at4];
      if (valueBytes !== 8) throw new Error(`${at}: outside, with ${valueBytes} bytes for that`);
      outside(bytes, lengthBytes, i32[at4 + 1]);
    }
    if (!isOutside && valueBytes > 1024) {
      throw new Error(`${at}: ${valueBytes} bytes in the segment`);
    }
    const words = word - first + padded / 4 + Math.ceil(valueBytes / 4);
    // An entry with an empty name and value takes no words, so its offset may be 0.
    if (place < 1 && words > 0) throw new Error(`${at}: at ${place} of ${heap}`);
    live += words;
    for (let i = 0; i < words; i++) {
      const from = heap - place + i;
      if (taken[from] !== 0) throw new Error(`${at}: its words are another's, too`);
      taken[from] = 1;
    }
  }
  if (heap - dead !== live) fail(`${live} live words found, ${heap} less ${dead} stored`);
  return { fields: count, words: live + count, earliestMs };
}

/**
 * Throws if the hash at `ref` is corrupt. Calls `claim` for each part, and `claimBlock` for the
 * first page of each block. Both throw if it is dead or has another owner.
 */
export function checkHash(
  store: Store,
  shard: Shard,
  ref: number,
  keyHash: number,
  valueStart: number,
  claim: (part: number) => void,
  claimBlock: (page: number, lengthBytes: number) => void,
): HashCensus {
  if (isPackedRow(shard, ref, valueStart)) {
    return { ...checkRow(shard, ref, valueStart), words: 0 };
  }
  const i32 = shard.i32, names = new Set<string>(), top = valueStart / 4;
  const where = `shard ${shard.number}: hash ${ref}`;
  const nameOnce = (bytes: Uint8Array) => {
    const text = Buffer.from(bytes).toString("latin1");
    if (names.has(text)) throw new Error(`${where}: field ${JSON.stringify(text)} twice`);
    names.add(text);
  };
  let outsideUnits = 0;
  const outside: Outside = (name, lengthBytes, value) => {
    if (lengthBytes <= 1024 && lengthBytes + name.length <= INLINE_NAME_BYTES) {
      throw new Error(`${where}: ${lengthBytes} bytes outside`);
    }
    if (lengthBytes > L.LONG_VALUE_BYTES_MAX) {
      claimBlock(value - 1, lengthBytes);
      outsideUnits += Math.ceil(lengthBytes / L.PAGE_BYTES) * L.PAGE_UNITS;
      return;
    }
    const hash = hashOf(store, name);
    outsideUnits += checkLongValue(shard, value, lengthBytes, keyHash, hash, where, claim);
  };
  if ((i32[ref * 2] & L.FLAG_PARTS) === 0) {
    return checkSegment(store, shard.home, top, i32[ref * 2 + 1] >>> 2, where, nameOnce, outside);
  }
  const segments = i32[top + 1], capacity = (i32[ref * 2 + 1] >>> 2) - 11;
  if (segments < 1 || Math.ceil(segments / 64) > capacity) {
    throw new Error(`${where}: ${segments} segments with room for ${capacity} leaves`);
  }
  const found: HashCensus = { fields: 0, words: 0, earliestMs: 0 };
  let units = 0;
  const part = (at: number, number: number): void => {
    claim(at);
    if ((i32[at * 2] & L.TYPE_MASK) !== L.TYPE_PART) throw new Error(`${where}: ${at} is no part`);
    if (!leadsToOwner(shard, at, keyHash)) {
      throw new Error(`${where}: part ${at} is another hash's`);
    }
    if (i32[at * 2 + 3] !== number) {
      throw new Error(`${where}: part ${at} says ${i32[at * 2 + 3]}, it is ${number}`);
    }
    units += slotUnits(shard, at);
  };
  const timesMs: number[][] = Array.from({ length: segments }, () => []);
  const high = 2 ** Math.ceil(Math.log2(segments + 1)) - 1;
  for (let number = 0; number < segments; number++) {
    const leaf = i32[top + 11 + (number >>> 6)];
    if (number % 64 === 0) {
      part(leaf, -1 - number / 64);
      const before = number === 0 ? 0 : i32[top + 10 + (number >>> 6)];
      if (i32[leaf * 2 + 4] !== before) {
        throw new Error(`${where}: leaf ${leaf} refers to ${i32[leaf * 2 + 4]}, not to ${before}`);
      }
    }
    for (let at = i32[leaf * 2 + 5 + number % 64] & 0xfffffff; at !== 0; at = i32[at * 2 + 4]) {
      part(at, number);
      const words = (i32[at * 2 + 1] >>> 2) - 3;
      const census = checkSegment(
        store,
        payloadBank(shard, at),
        payloadBase(shard, at),
        words,
        `${where}: part ${at}`,
        (bytes) => {
          nameOnce(bytes);
          const hash = hashOf(store, bytes);
          const low = hash & high, home = low < segments ? low : hash & (high >>> 1);
          if (home !== number) throw new Error(`${where}: a field of ${home} lies in ${number}`);
        },
        outside,
        timesMs[number],
      );
      if (census.fields === 0) throw new Error(`${where}: part ${at} is empty`);
      found.fields += census.fields;
      found.words += census.words;
      found.earliestMs = earlier(found.earliestMs, census.earliestMs);
    }
  }
  for (
    const [what, stored, counted] of [
      ["fields", i32[top], found.fields],
      ["units of parts", i32[top + 2], units],
      ["words", i32[top + 3], found.words],
      ["fields with a TTL", i32[top + 6], timesMs.reduce((sum, each) => sum + each.length, 0)],
      ["units outside", i32[top + 9], outsideUnits],
    ] as const
  ) {
    if (stored !== counted) {
      throw new Error(`${where}: ${what}: ${stored} stored, ${counted} found`);
    }
  }
  checkExpiryTree(shard, top, moment(i32, top + 4), timesMs, where);
  const latestMs = moment(i32, top + 7);
  if (timesMs.some((each) => each.some((atMs) => atMs > latestMs))) {
    throw new Error(`${where}: a field expires after the upper bound, ${latestMs}`);
  }
  return found;
}

export function earlier(a: number, b: number): number {
  return a === 0 ? b : b === 0 ? a : Math.min(a, b);
}

function moment(i32: Int32Array, word: number): number {
  return (i32[word + 1] >>> 0) * 2 ** 32 + (i32[word] >>> 0);
}
