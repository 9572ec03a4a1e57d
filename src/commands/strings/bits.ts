// SETBIT, GETBIT, BITCOUNT and BITPOS. Bit 0 is the most significant bit of the first byte.
import { BIT_ARGUMENT, BIT_OFFSET, BIT_VALUE, SYNTAX } from "../../protocol/error_replies.ts";
import { countOnes, findBit } from "./bit_search.ts";
import { CHANGE, defineCommands, keyAt, READ } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import { byteAt, type PiecewiseBytes, setByte } from "../../bytes/piecewise_bytes.ts";
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import { argPosition } from "./string_ranges.ts";
import { scanString, type StringScan } from "./string_scan.ts";

/** As in Redis, any offset within 512 MiB may be read, regardless of the value size limit. */
const BIT_OFFSETS_MAX = 2 ** 32;

/** The bits scanned between yields: 1 MiB, which takes 0.1 to 0.4 ms. */
const BITS_PER_STEP = 2 ** 23;

/** Parses argument `index` as a bit offset. Returns −1 after replying with an error. */
function readOffset(c: CommandContext, index: number, offsetsMax: number): number {
  const offset = c.argInteger(index);
  if (offset >= 0 && offset < offsetsMax) return offset;
  return c.fail(BIT_OFFSET, -1);
}

/** SETBIT key offset value */
function setbit(c: CommandContext): void {
  const offset = readOffset(c, 2, c.services.settings.valueBytesMax * 8);
  if (offset < 0) return;
  const bit = c.argInteger(3);
  if (bit !== 0 && bit !== 1) return c.reply.error(BIT_VALUE);
  const exists = c.findForWrite(1) !== 0;
  if (exists && !c.requireString()) return;
  const at = Math.floor(offset / 8), mask = 128 >> offset % 8;
  const grows = !exists || at >= c.valueBytes;
  if (!c.string.openString(1, at, at + 1)) return;
  const value = c.cursor(), old = byteAt(value, at), byte = bit === 1 ? old | mask : old & ~mask;
  // As in Redis, setting a bit to its current value is not logged and does not trigger WATCH.
  if (grows || byte !== old) {
    setByte(value, at, byte);
    c.string.changed(1, at, at + 1);
    c.notify("setbit", 1);
  }
  c.reply.integer((old & mask) === 0 ? 0 : 1);
}

/** GETBIT key offset */
function getbit(c: CommandContext): void {
  const offset = readOffset(c, 2, BIT_OFFSETS_MAX);
  if (offset < 0) return;
  if (c.find(1) === 0) return c.reply.integer(0);
  if (!c.requireString()) return;
  const length = c.openPart(), at = Math.floor(offset / 8);
  if (length < 0) return;
  if (at >= length) return c.reply.integer(0);
  c.reply.integer((byteAt(c.cursor(), at) & (128 >> offset % 8)) === 0 ? 0 : 1);
}

/** An inclusive range. It is empty if `first > last`. */
interface BitRange {
  first: number;
  last: number;
}

/** Resolves negative indexes and clamps the range to `total` units, as Redis does. */
function clampRange(start: number, end: number, total: number): BitRange {
  return {
    first: start < 0 ? Math.max(0, total + start) : start,
    last: Math.min(end < 0 ? Math.max(0, total + end) : end, total - 1),
  };
}

/** Returns 8 for BYTE, 1 for BIT, and 0 for any other argument. */
function bitsPerUnit(c: CommandContext, index: number): number {
  return c.argIs(index, "BIT") ? 1 : c.argIs(index, "BYTE") ? 8 : 0;
}

/** Counts the set bits in `[at, to)`. */
class BitCount implements StringScan {
  #ones = 0;

  constructor(readonly value: PiecewiseBytes, public at: number, readonly to: number) {}

  step(): boolean {
    const { at, to } = this, end = this.at = Math.min(to, at + BITS_PER_STEP);
    this.#ones += countOnes(this.value, at, end);
    return end === to;
  }

  finish(reply: ReplyWriter): void {
    reply.integer(this.#ones);
  }
}

/** Finds the first bit in `[at, to)` that equals `wanted`. Replies `fallback` if there is none. */
class BitSearch implements StringScan {
  #found = -1;

  constructor(
    readonly value: PiecewiseBytes,
    public at: number,
    readonly to: number,
    readonly wanted: number,
    readonly fallback: number,
  ) {}

  step(): boolean {
    const { at, to } = this, end = this.at = Math.min(to, at + BITS_PER_STEP);
    this.#found = findBit(this.value, this.wanted, at, end);
    return end === to || this.#found >= 0;
  }

  finish(reply: ReplyWriter): void {
    reply.integer(this.#found >= 0 ? this.#found : this.fallback);
  }
}

/** BITCOUNT key [start [end [BYTE | BIT]]]. As in Valkey, `end` may be omitted. */
function bitcount(c: CommandContext): void {
  if (c.argCount > 5) return c.reply.error(SYNTAX);
  const start = c.argCount > 2 ? argPosition(c, 2) : 0,
    end = c.argCount > 3 ? argPosition(c, 3) : -1;
  if (start !== start || end !== end) return c.failNotInteger();
  const unit = c.argCount === 5 ? bitsPerUnit(c, 4) : 8;
  if (unit === 0) return c.reply.error(SYNTAX);
  if (c.find(1) === 0) return c.reply.integer(0);
  if (!c.requireString()) return;
  if (start < 0 && end < 0 && start > end) return c.reply.integer(0);
  scanString(c, (value) => {
    const { first, last } = clampRange(start, end, value.lengthBytes * 8 / unit);
    return new BitCount(value, first * unit, (last + 1) * unit);
  });
}

/** BITPOS key bit [start [end [BYTE | BIT]]] */
function bitpos(c: CommandContext): void {
  const wanted = argPosition(c, 2);
  if (wanted !== wanted) return c.failNotInteger();
  if (wanted !== 0 && wanted !== 1) return c.reply.error(BIT_ARGUMENT);
  if (c.argCount > 6) return c.reply.error(SYNTAX);
  const start = c.argCount > 3 ? argPosition(c, 3) : 0;
  if (start !== start) return c.failNotInteger();
  const unit = c.argCount === 6 ? bitsPerUnit(c, 5) : 8;
  if (unit === 0) return c.reply.error(SYNTAX);
  const hasEnd = c.argCount > 4, end = hasEnd ? argPosition(c, 4) : -1;
  if (end !== end) return c.failNotInteger();
  if (c.find(1) === 0) return c.reply.integer(wanted === 1 ? -1 : 0);
  if (!c.requireString()) return;
  scanString(c, (value) => {
    const { first, last } = clampRange(start, end, value.lengthBytes * 8 / unit);
    const to = (last + 1) * unit;
    // Without an explicit end, the string counts as padded with zeros.
    const fallback = first <= last && wanted === 0 && !hasEnd ? to : -1;
    return new BitSearch(value, first * unit, to, wanted, fallback);
  });
}

export const BIT_COMMANDS = defineCommands("bitmap", [
  {
    name: "setbit",
    syntax: "key offset:integer value:integer",
    keys: [keyAt(1, "RW access update")],
    kind: CHANGE,
    flags: ["denyoom"],
    complexity: "O(1)",
    summary: "Set a bit and return its old value",
    run: setbit,
  },
  {
    name: "getbit",
    syntax: "key offset:integer",
    keys: [keyAt(1, "RO access")],
    kind: READ,
    flags: ["fast"],
    complexity: "O(1)",
    summary: "Return a bit",
    run: getbit,
  },
  {
    name: "bitcount",
    syntax: "key [range(start:integer [end-unit(end:integer [unit(BYTE | BIT)]@7.0.0)])]",
    keys: [keyAt(1, "RO access")],
    kind: READ,
    flags: ["slow"],
    since: "2.6.0",
    complexity: "O(N)",
    summary: "Count the set bits in a string or a range",
    run: bitcount,
  },
  {
    name: "bitpos",
    syntax: "key bit:integer [index(start:integer [end_index(end:integer [index_unit(BYTE | " +
      "BIT)]@7.0.0)])]",
    keys: [keyAt(1, "RO access")],
    kind: READ,
    flags: ["slow"],
    since: "2.8.7",
    complexity: "O(N)",
    summary: "Find the first set or clear bit",
    run: bitpos,
  },
]);
