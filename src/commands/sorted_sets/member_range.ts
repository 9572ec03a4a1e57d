// Parsing of sorted set ranges (by rank, score or lexical order) and their conversion to ranks.
import { parseBound } from "../../bytes/double_text.ts";
import type { SortedSet } from "../../store/store.ts";
import type { CommandContext } from "../context/context.ts";
import { BAD_LEX_RANGE, BAD_SCORE_RANGE, NOT_AN_INTEGER } from "../../protocol/error_replies.ts";
import { argPosition } from "../strings/string_ranges.ts";

export type RangeKind = "rank" | "score" | "lex";

const EXCLUSIVE_PREFIX = 40, INCLUSIVE_PREFIX = 91, MINUS = 45, PLUS = 43;

/** A parsed range. Each worker reuses one instance. */
export class MemberRange {
  /** The ranks `[from, to)`, set by `resolve()`. */
  from = 0;
  to = 0;
  #kind: RangeKind = "rank";
  /** The bounds of a rank or score range. */
  #min = 0;
  #max = 0;
  #isMinOpen = false;
  #isMaxOpen = false;
  /** The argument indexes of the bounds of a lexical range. */
  #minIndex = 0;
  #maxIndex = 0;

  /** Parses the two bounds. Returns false after replying with an error. */
  read(c: CommandContext, kind: RangeKind, minIndex: number, maxIndex: number): boolean {
    this.#kind = kind;
    this.#minIndex = minIndex;
    this.#maxIndex = maxIndex;
    if (kind === "rank") {
      this.#min = argPosition(c, minIndex);
      this.#max = argPosition(c, maxIndex);
      if (this.#min === this.#min && this.#max === this.#max) return true;
      return c.fail(NOT_AN_INTEGER, false);
    }
    this.#isMinOpen = firstByte(c, minIndex) === EXCLUSIVE_PREFIX;
    this.#isMaxOpen = firstByte(c, maxIndex) === EXCLUSIVE_PREFIX;
    if (kind === "lex") {
      if (isLexBound(c, minIndex) && isLexBound(c, maxIndex)) return true;
      return c.fail(BAD_LEX_RANGE, false);
    }
    this.#min = scoreBound(c, minIndex, this.#isMinOpen);
    this.#max = scoreBound(c, maxIndex, this.#isMaxOpen);
    if (this.#min === this.#min && this.#max === this.#max) return true;
    return c.fail(BAD_SCORE_RANGE, false);
  }

  /** Sets `from` and `to`. With `isReverse`, the bounds of a rank range count from the end. */
  resolve(c: CommandContext, set: SortedSet, isReverse: boolean): void {
    const { count } = set;
    if (this.#kind === "rank") this.#resolveRanks(count, isReverse);
    else if (this.#kind === "score") {
      this.from = set.countTo(this.#min, this.#isMinOpen);
      this.to = set.countTo(this.#max, !this.#isMaxOpen);
    } else {
      this.from = rankOfBound(c, set, this.#minIndex, this.#isMinOpen);
      this.to = rankOfBound(c, set, this.#maxIndex, !this.#isMaxOpen);
    }
    if (this.to < this.from) this.to = this.from;
  }

  #resolveRanks(count: number, isReverse: boolean): void {
    const start = Math.max(0, this.#min < 0 ? this.#min + count : this.#min);
    const end = Math.min(count, (this.#max < 0 ? this.#max + count : this.#max) + 1);
    const isEmpty = start >= end;
    this.from = isEmpty ? 0 : isReverse ? count - end : start;
    this.to = isEmpty ? 0 : isReverse ? count - start : end;
  }
}

function firstByte(c: CommandContext, index: number): number {
  return c.argLength(index) === 0 ? 0 : c.bytes[c.argStart(index)];
}

function scoreBound(c: CommandContext, index: number, isOpen: boolean): number {
  return parseBound(c.bytes, c.argStart(index) + (isOpen ? 1 : 0), c.argEnd(index));
}

/** Whether the argument is `-`, `+`, or a member prefixed with `[` or `(`. */
function isLexBound(c: CommandContext, index: number): boolean {
  const first = firstByte(c, index);
  return first === EXCLUSIVE_PREFIX || first === INCLUSIVE_PREFIX ||
    (first === MINUS || first === PLUS) && c.argLength(index) === 1;
}

function rankOfBound(
  c: CommandContext,
  set: SortedSet,
  index: number,
  includesBound: boolean,
): number {
  const first = firstByte(c, index), { batch } = c;
  if (first === MINUS) return 0;
  if (first === PLUS) return set.count;
  return set.countToMember(batch.view, c.argStart(index) + 1, c.argEnd(index), includesBound);
}
