// The options and the reply header that HSCAN, SSCAN and ZSCAN share.
import { NOT_AN_INTEGER, SYNTAX } from "../../protocol/error_replies.ts";
import { globMatches, PATTERN_BYTES_MAX } from "../../bytes/glob.ts";
import type { CommandContext } from "../context/context.ts";
import { argPosition } from "../strings/string_ranges.ts";
import { COUNT_DEFAULT, COUNT_MAX, PATTERN_TOO_LONG } from "./scan.ts";

const STAR = 42;
/** The most elements that one call examines, whatever COUNT is: about a millisecond of work. */
export const SCANNED_ELEMENTS_MAX = 10_000;

export interface ScanOptions {
  readonly countMin: number;
  /** The MATCH pattern, or null to match all names. */
  readonly pattern: Uint8Array | null;
  readonly hasValues: boolean;
}

/** The option with which each command omits the values. */
const NO_VALUES_OPTIONS = { HSCAN: "NOVALUES", ZSCAN: "NOSCORES" } as const;

/**
 * Reads `[MATCH pattern] [COUNT count] [NOVALUES | NOSCORES]` from argument 3 on. Returns null
 * after an error reply.
 */
export function readScanOptions(
  c: CommandContext,
  command: "HSCAN" | "SSCAN" | "ZSCAN",
): ScanOptions | null {
  let pattern: Uint8Array | null = null, count = COUNT_DEFAULT, hasValues = command !== "SSCAN";
  for (let i = 3; i < c.argCount; i++) {
    const hasMore = i + 1 < c.argCount;
    if (c.argIs(i, "COUNT") && hasMore) {
      count = argPosition(c, ++i);
      if (count !== count) return c.fail(NOT_AN_INTEGER, null);
      if (count < 1) return c.fail(SYNTAX, null);
    } else if (c.argIs(i, "MATCH") && hasMore) {
      pattern = c.argBytes(++i);
      if (pattern.length > PATTERN_BYTES_MAX) return c.fail(PATTERN_TOO_LONG, null);
      if (pattern.length === 1 && pattern[0] === STAR) pattern = null;
    } else {
      const [owner, option] =
        Object.entries(NO_VALUES_OPTIONS).find(([, word]) => c.argIs(i, word)) ?? [];
      if (owner === undefined) return c.fail(SYNTAX, null);
      if (owner === command) hasValues = false;
      else return c.fail(`ERR ${option} option can only be used in ${owner}`, null);
    }
  }
  return { countMin: Math.min(count, COUNT_MAX), pattern, hasValues };
}

/** Whether the name `bytes[start..end)` matches the MATCH pattern. */
export function matchesPattern(
  { pattern }: ScanOptions,
  bytes: Uint8Array,
  start: number,
  end: number,
): boolean {
  return pattern === null || globMatches(pattern, bytes, false, start, end);
}

/** Writes the next cursor and the header of an array of `replies` elements. */
export function replyScanHeader({ reply }: CommandContext, next: number, replies: number): void {
  reply.array(2);
  reply.bulkText(String(next));
  reply.array(replies);
}
