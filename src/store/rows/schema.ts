// A schema: the immutable list of field names that packed rows share. It is known by the index of
// its first word in the schema table.
//
//   word 0       number of names
//   words 1-5    used by `schema_table.ts`
//   slots        one per name: offset among the names (14) | length (8) | next in its chain + 1 (10)
//   chains       one per name: the last name with that hash + 1, or 0
//   names        each padded with zeros to whole words
//
// A lock-free reader may see a schema that is being freed or reused. Counts and offsets are masked,
// so that it reads at most 80 KiB past the schema's start.
import { hashOfName, type NameList, nameWordAt } from "./name_list.ts";

const SLOTS = 6;
const COUNT_MASK = 0x3ff;
const OFFSET_MASK = 0x3fff;
const LENGTH_SHIFT = 14;
const NEXT_SHIFT = 22;

export function schemaWordsFor(names: NameList): number {
  return SLOTS + 2 * names.count + names.wordCount;
}

export function nameCountOf(i32: Int32Array, schema: number): number {
  return i32[schema] & COUNT_MASK;
}

/** Returns the word index of a name. */
export function nameWordOf(i32: Int32Array, schema: number, index: number): number {
  return schema + SLOTS + 2 * (i32[schema] & COUNT_MASK) +
    (i32[schema + SLOTS + index] & OFFSET_MASK);
}

export function nameBytesOf(i32: Int32Array, schema: number, index: number): number {
  return i32[schema + SLOTS + index] >>> LENGTH_SHIFT & 0xff;
}

/** Returns the size of the first `count` names, in words. */
export function prefixWords(i32: Int32Array, schema: number, count: number): number {
  if (count === 0) return 0;
  const offset = i32[schema + SLOTS + count - 1] & OFFSET_MASK;
  return offset + (nameBytesOf(i32, schema, count - 1) + 3 >>> 2);
}

export function hasNameAt(
  i32: Int32Array,
  schema: number,
  index: number,
  view: DataView,
  start: number,
  end: number,
): boolean {
  if (nameBytesOf(i32, schema, index) !== end - start) return false;
  let word = nameWordOf(i32, schema, index);
  let at = start;
  for (; at < end - 3; at += 4) if (i32[word++] !== view.getInt32(at, true)) return false;
  return at === end || i32[word] === nameWordAt(view, at, end);
}

/** Returns the index of a name, or −1. */
export function indexOfName(
  i32: Int32Array,
  schema: number,
  view: DataView,
  start: number,
  end: number,
): number {
  if (end - start > 0xff) return -1;
  return indexOfHashedName(i32, schema, hashOfName(view, start, end), view, start, end);
}

/** Like `indexOfName()`, for a name whose hash is known. */
export function indexOfHashedName(
  i32: Int32Array,
  schema: number,
  hash: number,
  view: DataView,
  start: number,
  end: number,
): number {
  let link = i32[chainOf(i32, schema, hash)] & COUNT_MASK;
  // A chain leads to lower indexes, which also ends a torn one.
  for (let previous = COUNT_MASK; link !== 0 && link < previous;) {
    if (hasNameAt(i32, schema, link - 1, view, start, end)) return link - 1;
    previous = link;
    link = i32[schema + SLOTS + link - 1] >>> NEXT_SHIFT;
  }
  return -1;
}

function chainOf(i32: Int32Array, schema: number, hash: number): number {
  const count = i32[schema] & COUNT_MASK;
  return schema + SLOTS + count + ((hash >>> 16) * count >>> 16);
}

export function startsWith(i32: Int32Array, schema: number, names: NameList): boolean {
  const { count, wordCount, words, lengths } = names;
  if (count > nameCountOf(i32, schema)) return false;
  const first = nameWordOf(i32, schema, 0);
  let difference = 0;
  for (let i = 0; i < count; i++) difference |= nameBytesOf(i32, schema, i) ^ lengths[i];
  for (let i = 0; i < wordCount; i++) difference |= i32[first + i] ^ words[i];
  return difference === 0;
}

/** Appends one of a schema's names to a list, like `add()`. `view` covers the same memory as `i32`. */
export function copyName(
  i32: Int32Array,
  view: DataView,
  schema: number,
  index: number,
  names: NameList,
): boolean {
  const start = nameWordOf(i32, schema, index) * 4;
  return names.add(view, start, start + nameBytesOf(i32, schema, index));
}

/** Writes a schema into zeroed memory. Returns false if a name is repeated. */
export function writeSchema(i32: Int32Array, schema: number, names: NameList): boolean {
  const { count, view, offsets, lengths, nameHashes } = names;
  i32[schema] = count;
  i32.set(names.words.subarray(0, names.wordCount), nameWordOf(i32, schema, 0));
  for (let i = 0; i < count; i++) {
    const start = offsets[i] * 4;
    const end = start + lengths[i];
    if (indexOfHashedName(i32, schema, nameHashes[i], view, start, end) >= 0) return false;
    const chain = chainOf(i32, schema, nameHashes[i]);
    i32[schema + SLOTS + i] = offsets[i] | lengths[i] << LENGTH_SHIFT | i32[chain] << NEXT_SHIFT;
    i32[chain] = i + 1;
  }
  return true;
}
