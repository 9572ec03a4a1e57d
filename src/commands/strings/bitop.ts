// BITOP: bitwise operations between strings.
//
// A result that needs a block is computed without locks, from copies and pinned blocks, and then
// stored under the locks. If a source has changed in between, the result is recomputed under the
// locks. Shorter strings are combined with all keys locked, because copying and comparing them
// would hold the locks about as long.
import { BITOP_NOT_KEYS, SYNTAX } from "../../protocol/error_replies.ts";
import { KERNEL_BYTES_MIN, kernelsOf } from "../../bytes/bulk_kernels.ts";
import { dataViewOf } from "../../bytes/pooled_arrays.ts";
import { copyIn, copyOut, isFastCopy, localScratch } from "../../bytes/shared_copy.ts";
import { FlatBytes, locatorOf, startsWith } from "../../bytes/piecewise_bytes.ts";
import {
  type Block,
  LONG_VALUE_BYTES_MAX,
  type PinnedBlock,
  type Shard,
  type StringValue,
} from "../../store/store.ts";
import { CHANGE_ALL, defineCommands, keyAt, keyRange } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";

import { latin1 } from "../../bytes/latin1.ts";
import { REPEATED_BYTES_MAX } from "../../limits.ts";

const OPERATIONS = ["AND", "OR", "XOR", "NOT", "DIFF", "DIFF1", "ANDOR", "ONE"] as const;
type Operation = typeof OPERATIONS[number];
/** The truth table of each step. Bit number `2 * resultBit + sourceBit` is the new result bit. */
const SET = 0b1010, NOT = 0b0101, AND = 0b1000, OR = 0b1110, XOR = 0b0110;
const AND_NOT = 0b0100, NOT_AND = 0b0010;
/** The step of ONE, which has no truth table because it needs a second bitmap. */
const TALLY = -1;
/** The last step of the operations that combine the first source with the union of all others. */
const LAST_STEPS: ReadonlyMap<Operation, number> = new Map([
  ["DIFF", NOT_AND],
  ["DIFF1", AND_NOT],
  ["ANDOR", AND],
]);
const DESTINATION = 2;
const FIRST_SOURCE = 3;
const CHUNK_BYTES = 65_536;
/** The size of each of the two bitmaps of ONE. Together they fill `localScratch()`. */
const TALLY_BYTES = 8192;

/** A source string. */
interface Source {
  readonly value: StringValue;
  /** Its record, while its shard is locked. Otherwise 0. */
  readonly ref: number;
  readonly pin: PinnedBlock | null;
  /** The shard in which the value is read in place, or null. */
  readonly shard: Shard | null;
}

/** The first `end` bytes of a buffer. */
interface Chunk {
  readonly bytes: Uint8Array;
  readonly view: DataView;
  end: number;
}

function chunkOf(bytes: Uint8Array): Chunk {
  return { bytes, view: dataViewOf(bytes), end: bytes.length };
}

const ABSENT: Source = { value: new FlatBytes(new Uint8Array(0)), ref: 0, pin: null, shard: null };

/**
 * The sources from which `stageResult()` computed its result. One variable suffices, because a
 * worker runs one command at a time.
 */
let stagedSources: readonly Source[] = [];

/** For ONE: the bits set in exactly one source, and from TALLY_BYTES on, those set in any. */
let tallies: Chunk | null = null;

/** BITOP operation destkey key [key ...] */
function bitop(c: CommandContext): void {
  const operation = OPERATIONS.find((each) => c.argIs(1, each));
  if (operation === undefined) return c.reply.error(SYNTAX);
  if (operation === "NOT" && c.argCount !== 4) return c.reply.error(BITOP_NOT_KEYS);
  if (c.argCount === 4 && LAST_STEPS.has(operation)) {
    return c.reply.error(`ERR BITOP ${operation} must be called with at least two source keys.`);
  }
  const sources = new Array<Source>(c.argCount - FIRST_SOURCE);
  for (let index = FIRST_SOURCE; index < c.argCount; index++) {
    if (c.findForWrite(index) !== 0 && (!c.requireString() || c.openRead() < 0)) return;
    sources[index - FIRST_SOURCE] = currentSource(c);
  }
  const totalBytes = sources.reduce((sum, { value }) => sum + value.lengthBytes, 0);
  // Distinct keys cannot total more than the used memory, so any excess comes from repeated keys.
  if (
    totalBytes > REPEATED_BYTES_MAX && totalBytes - c.store.account.usedBytes > REPEATED_BYTES_MAX
  ) {
    return c.reply.error(`ERR repeated source keys have more than ${REPEATED_BYTES_MAX} bytes`);
  }
  c.findForWrite(DESTINATION);
  const lengthBytes = longest(sources), staged = c.staging.of(DESTINATION);
  if (lengthBytes === 0) {
    if (c.ref !== 0) c.remove(DESTINATION);
  } else if (lengthBytes <= LONG_VALUE_BYTES_MAX) {
    combine(c, operation, sources, 0, c.string.computed(lengthBytes));
    if (!c.string.putComputed(DESTINATION, c.defaultExpiry(DESTINATION))) return;
    c.notify("set", DESTINATION);
  } else if (staged !== null && staged.block.lengthBytes === lengthBytes) {
    // If a source has changed, recompute under the locks. Retrying might never end for a hot key.
    if (!areUnchanged(sources, stagedSources)) fillResult(c, staged.block, operation, sources);
    stagedSources = [];
    if (!c.string.putFresh(DESTINATION, c.defaultExpiry(DESTINATION))) return;
    c.notify("set", DESTINATION);
  } else {
    c.retry.after(() => stageResult(c, operation));
    return;
  }
  c.reply.integer(lengthBytes);
}

/** Returns the string that `findForWrite()` found. It is valid only while the lock is held. */
function currentSource(c: CommandContext): Source {
  if (c.ref === 0) return ABSENT;
  return { value: c.value, ref: c.ref, pin: null, shard: c.shard };
}

/**
 * Computes the result into a new block without holding locks. The sources stay pinned until the
 * result is stored or discarded.
 */
function stageResult(c: CommandContext, operation: Operation): boolean {
  const sources: Source[] = [], pins: PinnedBlock[] = [], byKey = new Map<string, Source>();
  for (let index = FIRST_SOURCE; index < c.argCount; index++) {
    // A repeated key is copied once.
    const key = latin1(c.argBytes(index)), earlier = byKey.get(key);
    if (earlier !== undefined) {
      sources.push(earlier);
      continue;
    }
    const shard = c.lockRead(index), pin = c.pinFound();
    if (pin !== null) {
      pins.push(pin);
      sources.push({ value: pin, ref: 0, pin, shard });
    } else {
      sources.push(
        c.ref === 0
          ? ABSENT
          : { value: new FlatBytes(c.valueCopy()), ref: 0, pin: null, shard: null },
      );
    }
    c.unlockRead(shard);
    byKey.set(key, sources.at(-1)!);
  }
  const lengthBytes = longest(sources);
  // Allocate at least one byte. If the sources have shrunk, the retry combines them under the
  // locks.
  const block = c.string.stageBlock(DESTINATION, Math.max(1, lengthBytes), pins);
  if (block === null) return false;
  stagedSources = sources;
  if (lengthBytes > 0) fillResult(c, block, operation, sources);
  return true;
}

/** Writes the result into `block`, which is as long as the longest source. */
function fillResult(
  c: CommandContext,
  block: Block,
  operation: Operation,
  sources: readonly Source[],
): void {
  for (let at = 0; at < block.lengthBytes;) {
    const part = block.piece(at, CHUNK_BYTES);
    combine(c, operation, sources, at, chunkOf(part));
    at += part.length;
  }
}

/** Fills `into` with the result from byte `offset` on. Shorter sources are padded with zeros. */
function combine(
  c: CommandContext,
  operation: Operation,
  sources: readonly Source[],
  offset: number,
  into: Chunk,
): void {
  if (operation === "ONE" && sources.length <= 2) operation = "XOR";
  if (operation === "ONE") return combineOne(c, sources, offset, into);
  const lastStep = LAST_STEPS.get(operation), first = lastStep === undefined ? 0 : 1;
  apply(operation === "NOT" ? NOT : SET, sources[first], offset, into);
  for (let n = first + 1; n < sources.length; n++) {
    const source = sources[n];
    // Send a heartbeat, because combining a thousand sources of 64 MiB takes a minute.
    if (into.end >= KERNEL_BYTES_MIN) c.services.reportAlive();
    apply(operation === "AND" ? AND : operation === "XOR" ? XOR : OR, source, offset, into);
  }
  if (lastStep !== undefined) apply(lastStep, sources[0], offset, into);
}

/** Like `combine()`, for the bits that are set in exactly one source. */
function combineOne(
  c: CommandContext,
  sources: readonly Source[],
  offset: number,
  into: Chunk,
): void {
  tallies ??= chunkOf(localScratch().length > 0 ? localScratch() : new Uint8Array(2 * TALLY_BYTES));
  for (let at = 0; at < into.end; at += TALLY_BYTES) {
    const count = tallies.end = Math.min(TALLY_BYTES, into.end - at);
    if (count === TALLY_BYTES) c.services.reportAlive();
    apply(SET, sources[0], offset + at, tallies);
    tallies.bytes.copyWithin(TALLY_BYTES, 0, count);
    for (let n = 1; n < sources.length; n++) apply(TALLY, sources[n], offset + at, tallies);
    copyIn(tallies.bytes, 0, count, into.bytes, at);
  }
}

/** Merges the value's bytes from `offset` on, padded with zeros, into all of `into`. */
function apply(table: number, { value, shard }: Source, offset: number, into: Chunk): void {
  const locator = locatorOf(value), end = Math.min(value.lengthBytes - offset, into.end);
  let at = 0;
  while (at < end) {
    const count = locator.seek(offset + at, end - at);
    const { memory } = locator, view = memory === shard?.u8 ? shard.view : dataViewOf(memory);
    if (table === TALLY) tally(into, at, memory, view, locator.start, count);
    else merge(table, into, at, memory, view, locator.start, count);
    at += count;
  }
  if (at === into.end) return;
  if (table === NOT) into.bytes.fill(0xff, at, into.end);
  else if (table === SET || table === AND || table === NOT_AND) into.bytes.fill(0, at, into.end);
}

/** Merges `count` of `bytes`, from index `start` on, into a chunk at index `at`. */
function merge(
  table: number,
  { bytes: into, view: intoView }: Chunk,
  at: number,
  bytes: Uint8Array,
  view: DataView,
  start: number,
  count: number,
): void {
  let i = 0;
  if (count >= KERNEL_BYTES_MIN) {
    const isLocal = isFastCopy(into);
    if (table === SET) return (isLocal ? copyOut : copyIn)(bytes, start, count, into, at);
    const kernels = isLocal || into.buffer === bytes.buffer ? kernelsOf(bytes.buffer) : null;
    if (kernels !== null) {
      i = count & ~15;
      kernels.merge(table, into.byteOffset + at, bytes.byteOffset + start, i, isLocal ? 1 : 0);
    }
  }
  for (; i + 4 <= count; i += 4) {
    const word = merged(table, intoView.getInt32(at + i, true), view.getInt32(start + i, true));
    intoView.setInt32(at + i, word, true);
  }
  for (; i < count; i++) into[at + i] = merged(table, into[at + i], bytes[start + i]);
}

/** Like `merge()`, for both bitmaps of `tallies`. */
function tally(
  { bytes: into, view: intoView }: Chunk,
  at: number,
  bytes: Uint8Array,
  view: DataView,
  start: number,
  count: number,
): void {
  const kernels = count >= KERNEL_BYTES_MIN && isFastCopy(into) ? kernelsOf(bytes.buffer) : null;
  const seenAt = at + TALLY_BYTES;
  let i = kernels === null ? 0 : count & ~15;
  kernels?.tally(into.byteOffset + at, into.byteOffset + seenAt, bytes.byteOffset + start, i);
  for (; i + 4 <= count; i += 4) {
    const bits = view.getInt32(start + i, true), seen = intoView.getInt32(seenAt + i, true);
    intoView.setInt32(at + i, (intoView.getInt32(at + i, true) | bits) & ~(seen & bits), true);
    intoView.setInt32(seenAt + i, seen | bits, true);
  }
  for (; i < count; i++) {
    const bits = bytes[start + i];
    into[at + i] = (into[at + i] | bits) & ~(into[seenAt + i] & bits);
    into[seenAt + i] |= bits;
  }
}

function merged(table: number, old: number, bits: number): number {
  if (table === AND) return old & bits;
  if (table === OR) return old | bits;
  if (table === XOR) return old ^ bits;
  if (table === SET) return bits;
  return table === NOT ? ~bits : table === AND_NOT ? old & ~bits : ~old & bits;
}

function longest(sources: readonly Source[]): number {
  return sources.reduce((most, { value }) => Math.max(most, value.lengthBytes), 0);
}

function areUnchanged(now: readonly Source[], then: readonly Source[]): boolean {
  return now.every(({ value, shard, ref }, i) => {
    const was = then[i];
    if (value.lengthBytes !== was.value.lengthBytes) return false;
    if (was.pin !== null) return was.pin.isValueOf(shard!, ref);
    return startsWith(value, was.value.piece(0, value.lengthBytes));
  });
}

export const BITOP_COMMANDS = defineCommands("bitmap", [
  {
    name: "bitop",
    syntax: "operation(AND | OR | XOR | NOT | DIFF | DIFF1 | ANDOR | ONE) destkey:key key#1...",
    keys: [keyAt(2, "OW update"), keyRange(3, -1, "RO access")],
    kind: CHANGE_ALL,
    flags: ["denyoom", "slow"],
    since: "2.6.0",
    complexity: "O(N)",
    summary: "Combine strings bitwise and store the result",
    run: bitop,
  },
]);
