// LCS: the longest common subsequence of two strings, by dynamic programming (Wagner and Fischer,
// 1974).
import { pooledWords } from "../../bytes/pooled_arrays.ts";
import {
  LCS_LEN_AND_IDX,
  LCS_NO_STRINGS,
  LCS_TOO_LARGE,
  SYNTAX,
} from "../../protocol/error_replies.ts";
import { FlatBytes, joinPieces } from "../../bytes/piecewise_bytes.ts";
import { type PinnedBlock, TYPE_STRING } from "../../store/store.ts";
import { type Command, defineCommand, keyRange, READ_EACH } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import { argPosition } from "./string_ranges.ts";

const EMPTY = new FlatBytes(new Uint8Array(0));

/** The two values, copied or pinned during the read and compared after it. */
const values: (FlatBytes | PinnedBlock)[] = [EMPTY, EMPTY];
/**
 * The pins to release when the command ends. A value may be pinned more than once, because both
 * keys are read again if one is compressed.
 */
const pins: PinnedBlock[] = [];
let areStrings = true;

interface Options {
  readonly wantsLength: boolean;
  readonly wantsMatches: boolean;
  readonly wantsLengths: boolean;
  readonly lengthMin: number;
}

/** A run of equal bytes, with its offset in each value. */
interface Match {
  readonly a: number;
  readonly b: number;
  readonly length: number;
}

/** LCS key1 key2 [LEN] [IDX] [MINMATCHLEN length] [WITHMATCHLEN] */
function lcs(c: CommandContext): void {
  try {
    replyLcs(c);
  } finally {
    for (const pin of pins) pin.release();
    pins.length = 0;
    values.fill(EMPTY);
  }
}

function replyLcs(c: CommandContext): void {
  if (!areStrings) return c.reply.error(LCS_NO_STRINGS);
  const options = readOptions(c);
  if (options === null) return;
  const cells = (values[0].lengthBytes + 1) * (values[1].lengthBytes + 1);
  const { settings, config } = c.services;
  if (cells * 4 > settings.gatheredValueBytesMax(config.workerCount)) {
    return c.reply.error(LCS_TOO_LARGE);
  }
  const [a, b] = values.map((value) => joinPieces(value, 0, value.lengthBytes));
  const table = buildTable(a, b);
  const length = table[cells - 1];
  if (options.wantsLength) return c.reply.integer(length);
  const matches: Match[] = [];
  const common = new Uint8Array(length);
  backtrack(a, b, table, common, matches);
  if (!options.wantsMatches) return c.reply.bulk(common, 0, length);
  const shown = matches.filter((match) => match.length >= options.lengthMin);
  c.reply.map(2);
  c.reply.bulkText("matches");
  c.reply.array(shown.length);
  for (const match of shown) {
    c.reply.array(options.wantsLengths ? 3 : 2);
    for (const start of [match.a, match.b]) {
      c.reply.array(2);
      c.reply.integer(start);
      c.reply.integer(start + match.length - 1);
    }
    if (options.wantsLengths) c.reply.integer(match.length);
  }
  c.reply.bulkText("len");
  c.reply.integer(length);
}

function begin(): void {
  areStrings = true;
}

function takeValue(c: CommandContext, index: number): void {
  values[index - 1] = EMPTY;
  if (index === 1) areStrings = true; // the read may be retried
  if (c.find(index) === 0) return;
  if (c.type !== TYPE_STRING) areStrings = false;
  else if (c.openRead() >= 0) {
    const pin = c.pinFound();
    if (pin !== null) pins.push(pin);
    values[index - 1] = pin ?? new FlatBytes(c.valueCopy());
  }
}

function readOptions(c: CommandContext): Options | null {
  let wantsLength = false, wantsMatches = false, wantsLengths = false, lengthMin = 0;
  for (let i = 3; i < c.argCount; i++) {
    if (c.argIs(i, "IDX")) wantsMatches = true;
    else if (c.argIs(i, "LEN")) wantsLength = true;
    else if (c.argIs(i, "WITHMATCHLEN")) wantsLengths = true;
    else if (c.argIs(i, "MINMATCHLEN") && i + 1 < c.argCount) {
      lengthMin = argPosition(c, ++i);
      if (lengthMin !== lengthMin) {
        c.failNotInteger();
        return null;
      }
    } else {
      c.reply.error(SYNTAX);
      return null;
    }
  }
  if (wantsMatches && wantsLength) {
    c.reply.error(LCS_LEN_AND_IDX);
    return null;
  }
  return { wantsLength, wantsMatches, wantsLengths, lengthMin };
}

/** Builds the table of LCS lengths for all pairs of prefixes, with one row per prefix of `a`. */
function buildTable(a: Uint8Array, b: Uint8Array): Int32Array {
  const width = b.length + 1, table = pooledWords((a.length + 1) * width);
  for (let i = 0; i < a.length; i++) {
    const byte = a[i], above = i * width + 1 | 0, row = above + width | 0;
    for (let j = 0, left = 0, diagonal = 0; j < width - 1; j++) {
      const up = table[above + j | 0];
      // Take the maximum of the diagonal, upper and left cells. Avoid branches, which are
      // unpredictable here.
      const matched = diagonal + ((byte ^ b[j]) - 1 >>> 31) | 0;
      const best = matched - (matched - up & matched - up >> 31) | 0;
      table[row + j | 0] = left = left - (left - best & left - best >> 31) | 0;
      diagonal = up;
    }
  }
  return table;
}

/**
 * Backtracks through the table to fill `common` and `matches`. Matches come last to first, as in
 * Redis.
 */
function backtrack(
  a: Uint8Array,
  b: Uint8Array,
  table: Int32Array,
  common: Uint8Array,
  matches: Match[],
): void {
  const width = b.length + 1;
  let i = a.length, j = b.length, at = common.length, length = 0;
  const close = () => {
    if (length > 0) matches.push({ a: i, b: j, length });
    length = 0;
  };
  while (i > 0 && j > 0) {
    if (a[i - 1] === b[j - 1]) {
      common[--at] = a[i - 1];
      i--;
      j--;
      length++;
      continue;
    }
    close();
    if (table[(i - 1) * width + j] > table[i * width + j - 1]) i--;
    else j--;
  }
  close();
}

export const LCS_COMMANDS: readonly Command[] = [
  defineCommand({
    name: "lcs",
    syntax: "key1:key key2:key [LEN] [IDX] [MINMATCHLEN=len:integer] [WITHMATCHLEN]",
    arity: -3,
    keys: [keyRange(1, 2, "RO access")],
    kind: READ_EACH,
    flags: ["slow"],
    group: "string",
    since: "7.0.0",
    complexity: "O(N*M)",
    summary: "Find the longest common subsequence of two strings",
    begin,
    each: takeValue,
    run: lcs,
  }),
];
