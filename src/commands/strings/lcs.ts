// LCS: the longest common subsequence of two strings, by bit-parallel dynamic programming.
import { pooledBytes, pooledWords } from "../../bytes/pooled_arrays.ts";
import {
  LCS_LEN_AND_IDX,
  LCS_NO_STRINGS,
  LCS_TOO_LARGE,
  NOT_AN_INTEGER,
  SYNTAX,
} from "../../protocol/error_replies.ts";
import { FlatBytes, joinPieces } from "../../bytes/piecewise_bytes.ts";
import { type PinnedBlock, TYPE_STRING } from "../../store/store.ts";
import { defineCommands, keyRange, READ_EACH } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import { argPosition } from "./string_ranges.ts";

const EMPTY = new FlatBytes(new Uint8Array(0));
/** The table's columns per word. The next bit takes the carry of an addition. */
const STRIP_COLUMNS = 30, STRIP_MASK = (1 << STRIP_COLUMNS) - 1;
/** For each byte value, the columns of the current strip that have it. All 0 between strips. */
const columnsOf = new Int32Array(256);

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
    while (pins.length > 0) pins.pop()!.release();
    values[0] = values[1] = EMPTY;
  }
}

function replyLcs(c: CommandContext): void {
  if (!areStrings) return c.reply.error(LCS_NO_STRINGS);
  const options = readOptions(c);
  if (options === null) return;
  const cells = (values[0].lengthBytes + 1) * (values[1].lengthBytes + 1);
  const { settings, config } = c.services;
  if (cells * 4 > settings.memoryPlan(config).gatheredValueBytesMax) {
    return c.reply.error(LCS_TOO_LARGE);
  }
  const a = bytesOf(values[0]), b = bytesOf(values[1]), matches = backtrack(a, b, buildTable(a, b));
  const length = matches.reduce((sum, match) => sum + match.length, 0);
  if (options.wantsLength) return c.reply.integer(length);
  if (!options.wantsMatches) return c.reply.bulk(joinMatches(a, matches, length), 0, length);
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
      if (lengthMin !== lengthMin) return c.fail(NOT_AN_INTEGER, null);
    } else return c.fail(SYNTAX, null);
  }
  if (wantsMatches && wantsLength) return c.fail(LCS_LEN_AND_IDX, null);
  return { wantsLength, wantsMatches, wantsLengths, lengthMin };
}

function bytesOf(value: FlatBytes | PinnedBlock): Uint8Array {
  return value instanceof FlatBytes ? value.bytes : joinPieces(value, 0, value.lengthBytes);
}

/**
 * Builds the table of LCS lengths for all pairs of prefixes, with a row per byte of `a` and a column
 * per byte of `b`. A cell is one bit, which is 0 if its length exceeds that of the cell to its left.
 * The table is stored in strips of STRIP_COLUMNS columns, with one word per row.
 */
function buildTable(a: Uint8Array, b: Uint8Array): Int32Array {
  const rows = a.length, table = pooledWords(rows * Math.ceil(b.length / STRIP_COLUMNS));
  for (let first = 0, at = 0; at < table.length; first += STRIP_COLUMNS) {
    const end = Math.min(b.length, first + STRIP_COLUMNS);
    for (let j = first; j < end; j++) columnsOf[b[j]] |= 1 << j - first;
    for (let i = 0, above = STRIP_MASK; i < rows; i++, at++) {
      // The addition moves each 0 to the first match in the run of ones that precedes it.
      const equal = columnsOf[a[i]], carry = first === 0 ? 0 : table[at - rows] >> STRIP_COLUMNS;
      const row = table[at] = (above + (above & equal) + carry) | (above & ~equal);
      above = row & STRIP_MASK;
    }
    for (let j = first; j < end; j++) columnsOf[b[j]] = 0;
  }
  return table;
}

/** Backtracks through the table. Matches come last to first, and ties are broken, as in Redis. */
function backtrack(a: Uint8Array, b: Uint8Array, table: Int32Array): Match[] {
  const matches: Match[] = [];
  for (let i = a.length - 1, j = b.length - 1; i >= 0 && j >= 0;) {
    if (a[i] === b[j]) {
      let length = 0;
      for (; i >= 0 && j >= 0 && a[i] === b[j]; i--, j--) length++;
      matches.push({ a: i + 1, b: j + 1, length });
    } else {
      const row = table[(j / STRIP_COLUMNS | 0) * a.length + i];
      if ((row >> j % STRIP_COLUMNS & 1) === 0) i--;
      else j--;
    }
  }
  return matches;
}

/** Returns the subsequence, which has `length` bytes. */
function joinMatches(a: Uint8Array, matches: readonly Match[], length: number): Uint8Array {
  const common = pooledBytes(length);
  for (const match of matches) {
    for (let i = match.length - 1; i >= 0; i--) common[--length] = a[match.a + i];
  }
  return common;
}

export const LCS_COMMANDS = defineCommands("string", [
  {
    name: "lcs",
    syntax: "key1:key key2:key [LEN] [IDX] [MINMATCHLEN=len:integer] [WITHMATCHLEN]",
    keys: [keyRange(1, 2, "RO access")],
    kind: READ_EACH,
    flags: ["slow"],
    since: "7.0.0",
    complexity: "O(N*M)",
    summary: "Find the longest common subsequence of two strings",
    begin,
    each: takeValue,
    run: lcs,
  },
]);
