// The RDB encodings of sorted sets, for DUMP and RESTORE.
//
//    3      count, [member, score as text]*   before Redis 4
//    5      count, [member, float64]*         written, because every later server reads it
//   12, 17  a ziplist or listpack of alternating members and scores
import { parseDouble } from "../bytes/double_text.ts";
import { ByteRange } from "./byte_range.ts";
import { listpackElements } from "./listpack.ts";
import type { RdbReader } from "./reader.ts";
import type { RdbWriter } from "./writer.ts";
import { ziplistElements } from "./ziplist.ts";

const TYPE_TEXT_SCORES = 3;
const TYPE_SORTED_SET = 5;
const TYPE_ZIPLIST = 12;
const TYPE_LISTPACK = 17;

/** Whether a payload's type byte announces a sorted set. */
export function isSortedSetType(type: number): boolean {
  return type === TYPE_TEXT_SCORES || type === TYPE_SORTED_SET || type === TYPE_ZIPLIST ||
    type === TYPE_LISTPACK;
}

/** Writes the type byte and the number of members, which `writeScored()` then appends. */
export function beginSortedSet(writer: RdbWriter, count: number): void {
  writer.byte(TYPE_SORTED_SET);
  writer.length(count);
}

export function writeScored(
  writer: RdbWriter,
  bytes: Uint8Array,
  start: number,
  end: number,
  score: number,
): void {
  writer.string(bytes, start, end);
  writer.float(score);
}

/** Reads the sorted set after the type byte. Returns null if it is malformed or empty. */
export function readSortedSet(reader: RdbReader, type: number): RestoredScores | null {
  if (type === TYPE_TEXT_SCORES || type === TYPE_SORTED_SET) {
    const count = reader.length();
    // Each member takes at least two bytes.
    if (count === null || count === 0 || count * 2 > reader.end - reader.at) return null;
    const members = new RestoredScores(count, reader, type === TYPE_TEXT_SCORES, []);
    while (members.next());
    return members.isComplete ? members : null;
  }
  const packed = reader.string();
  if (packed === null) return null;
  const elements = type === TYPE_ZIPLIST ? ziplistElements(packed) : listpackElements(packed);
  if (elements === null || elements.length === 0 || elements.length % 2 !== 0) return null;
  const members = new RestoredScores(elements.length / 2, null, false, elements);
  while (members.next());
  return members.isComplete ? members : null;
}

/**
 * An iterator over members and scores, valid as long as the payload's bytes. There may be
 * duplicates.
 */
export class RestoredScores {
  /** The current member and its score. */
  readonly member = new ByteRange();
  score = 0;
  /** Whether all the announced members were read. */
  isComplete = false;
  readonly #start: number;
  #at = 0;

  constructor(
    readonly count: number,
    readonly reader: RdbReader | null,
    readonly areTexts: boolean,
    readonly listed: readonly Uint8Array[],
  ) {
    this.#start = reader?.at ?? 0;
  }

  rewind(): void {
    this.#at = 0;
    this.reader?.rewindTo(this.#start);
  }

  /** Advances to the next member. Returns false at the end, or if it or its score is malformed. */
  next(): boolean {
    const { reader, member, listed } = this, at = this.#at;
    if (at === this.count) {
      this.isComplete = true;
      return false;
    }
    let score: number | null;
    if (reader === null) {
      const text = listed[at * 2 + 1];
      member.copy(listed[at * 2]);
      score = parseDouble(text, 0, text.length);
    } else {
      if (!reader.stringInto(member)) return false;
      score = this.areTexts ? reader.textFloat() : reader.float();
    }
    if (score === null || score !== score) return false;
    this.score = score;
    this.#at++;
    return true;
  }
}
