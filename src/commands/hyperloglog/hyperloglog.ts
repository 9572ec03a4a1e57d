// PFADD, PFCOUNT and PFMERGE: approximate counting of distinct elements, in 12 KiB per key.
import { CORRUPTED_SKETCH } from "../../protocol/error_replies.ts";
import { byteAt, fillPieces, setByte } from "../../bytes/piecewise_bytes.ts";
import { createFastCopyBytes } from "../../bytes/shared_copy.ts";
import { record } from "../../store/store.ts";
import {
  CHANGE,
  CHANGE_ALL,
  defineCommands,
  keyAt,
  keyRange,
  READ_ALL,
} from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import { cardinalityOf, emptyHistogram } from "./cardinality.ts";
import { cacheCount, findCachedCount } from "./count_cache.ts";
import { ElementHash } from "./element_hash.ts";
import {
  cachedCount,
  DENSE_BYTES,
  denseOffset,
  isDense,
  mergeRegisters,
  REGISTERS,
  Sketch,
  STALE_AT,
} from "./sketch.ts";
import { SketchCopy } from "./sketch_copy.ts";

/** With more changes, even the whole sketch is less than 100 bytes of WAL for each. */
const LISTED_CHANGES_MAX: number = 128;
/** An upper bound on the WAL size of one changed register, without its key. */
const REGISTER_LOG_BYTES: number = 34;
/** The first registers that the running PFADD has changed. */
const changedRegisters: Uint16Array = new Uint16Array(LISTED_CHANGES_MAX);
const hash = new ElementHash();
/** Scratch buffers, created on first use. */
let sketchCopy: SketchCopy | null = null, registerBuffer: Uint8Array | null = null;

function emptyRegisters(): Uint8Array {
  return (registerBuffer ??= createFastCopyBytes(REGISTERS)).fill(0);
}

/** Calls `SketchCopy.open()`. Returns the copy, which is valid until the next call, or null. */
function openCopy(c: CommandContext): SketchCopy | null {
  const copy = sketchCopy ??= new SketchCopy();
  return copy.open(c) ? copy : null;
}

/** Merges the opened sketch into `registers`. Returns false after replying with an error. */
function merge(
  c: CommandContext,
  copy: SketchCopy,
  registers: Uint8Array,
  histogram: Int32Array | null = null,
): boolean {
  copy.load(c);
  if (mergeRegisters(registers, copy.bytes, copy.length, histogram)) return true;
  return c.fail(CORRUPTED_SKETCH, false);
}

function sketchOf(c: CommandContext, copy: SketchCopy | null): Sketch {
  const { sparseSketchBytesMax } = c.services.settings;
  return new Sketch(copy?.bytes ?? null, copy?.length ?? 0, sparseSketchBytesMax);
}

/**
 * Stores the changed sketch. Returns false if memory is short, in which case the handler must not
 * reply. `changedCount` is the number of changes that `changedRegisters` lists, if any.
 */
function store(c: CommandContext, sketch: Sketch, changedCount: number = Infinity): boolean {
  if (sketch.wasDense) return storeRegisters(c, sketch, changedCount);
  const exists = c.ref !== 0, expiresAtMs = exists ? c.expiresAtMs : c.defaultExpiry(1);
  const softEndsAtMs = exists ? record.softEndsAtMsOf(c.shard, c.ref) : 0;
  sketch.invalidateCount();
  if (!c.string.putBytes(1, sketch.bytes, expiresAtMs, undefined, softEndsAtMs)) return false;
  c.notify("pfadd", 1);
  return true;
}

/** Stores a sketch that was already dense. Writes and logs only the changed bytes. */
function storeRegisters(c: CommandContext, sketch: Sketch, changedCount: number): boolean {
  const { changedFrom, changedTo, bytes } = sketch;
  if (changedTo > 0 && !c.hasLogSpace(changedTo - changedFrom)) return false;
  if (!c.string.openString(1, 0, DENSE_BYTES)) return false;
  sketch.invalidateCount();
  const stored = c.cursor();
  if (byteAt(stored, STALE_AT) !== bytes[STALE_AT]) {
    setByte(stored, STALE_AT, bytes[STALE_AT]);
    c.string.changed(1, STALE_AT, STALE_AT + 1);
  }
  if (changedTo > 0) {
    fillPieces(c.value, changedFrom, bytes, changedFrom, changedTo);
    logRegisters(c, sketch, changedCount);
  }
  c.notify("pfadd", 1);
  return true;
}

/** Logs each changed register, or the range that spans them all if that is shorter. */
function logRegisters(c: CommandContext, sketch: Sketch, changedCount: number): void {
  const separateBytes: number = changedCount * (REGISTER_LOG_BYTES + c.argLength(1));
  if (changedCount > LISTED_CHANGES_MAX || separateBytes >= sketch.changedTo - sketch.changedFrom) {
    return c.string.changed(1, sketch.changedFrom, sketch.changedTo);
  }
  for (let i: number = 0; i < changedCount; i++) {
    const at: number = denseOffset(changedRegisters[i]);
    c.string.changed(1, at, Math.min(at + 2, DENSE_BYTES));
  }
}

/** PFADD key [element ...] */
function pfadd(c: CommandContext): void {
  const { batch: { view, argStart, argEnd }, first } = c, exists = c.findForWrite(1) !== 0;
  const before = exists ? openCopy(c) : null;
  if (exists && before === null) return;
  // One element needs only its own register of a dense sketch.
  const isPartial = before !== null && c.argCount === 3 && isDense(before.bytes);
  if (!isPartial) before?.load(c);
  const sketch = sketchOf(c, before);
  let changedCount: number = 0;
  for (let i = 2; i < c.argCount; i++) {
    hash.of(view, argStart[first + i], argEnd[first + i]);
    if (isPartial) before.load(c, denseOffset(hash.index), denseOffset(hash.index) + 2);
    const result = sketch.set(hash.index, hash.run);
    if (result < 0) return c.reply.error(CORRUPTED_SKETCH);
    if (result === 0) continue;
    if (changedCount < LISTED_CHANGES_MAX) changedRegisters[changedCount] = hash.index;
    changedCount++;
  }
  const isChanged: boolean = !exists || changedCount > 0;
  if (!isChanged || store(c, sketch, changedCount)) c.reply.integer(isChanged ? 1 : 0);
}

/** PFCOUNT key [key ...] */
function pfcount(c: CommandContext): void {
  if (c.argCount === 2) return countOne(c);
  const registers = emptyRegisters();
  let histogram: Int32Array | null = emptyHistogram();
  for (let i = 1; i < c.argCount; i++) {
    if (c.find(i) === 0) continue;
    const copy = openCopy(c);
    if (copy === null || !merge(c, copy, registers, histogram)) return;
    if (isDense(copy.bytes)) histogram = null;
  }
  c.reply.integer(cardinalityOf(registers, histogram));
}

function countOne(c: CommandContext): void {
  if (c.find(1) === 0) return c.reply.integer(0);
  const copy = openCopy(c), { hash: keyHash } = c.key(1);
  if (copy === null) return;
  const { bytes, length } = copy;
  let count = cachedCount(bytes);
  if (count >= 0) return c.reply.integer(count);
  copy.load(c);
  count = findCachedCount(keyHash, bytes, length);
  if (count < 0) {
    const registers = emptyRegisters(), histogram = isDense(bytes) ? null : emptyHistogram();
    if (!mergeRegisters(registers, bytes, length, histogram)) {
      return c.reply.error(CORRUPTED_SKETCH);
    }
    cacheCount(keyHash, bytes.slice(0, length), count = cardinalityOf(registers, histogram));
  }
  c.reply.integer(count);
}

/** PFMERGE destkey [sourcekey ...] */
function pfmerge(c: CommandContext): void {
  const registers = emptyRegisters();
  let isAnyDense = false;
  for (let i = 1; i < c.argCount; i++) {
    if (c.find(i) === 0) continue;
    const copy = openCopy(c);
    if (copy === null || !merge(c, copy, registers)) return;
    if (isDense(copy.bytes)) isAnyDense = true;
  }
  const exists = c.findForWrite(1) !== 0, before = exists ? openCopy(c) : null;
  if (exists && before === null) return;
  before?.load(c);
  const sketch = sketchOf(c, before);
  if (isAnyDense) sketch.toDense();
  sketch.setAll(registers);
  if (store(c, sketch)) c.reply.ok();
}

export const HYPERLOGLOG_COMMANDS = defineCommands("hyperloglog", [
  {
    name: "pfadd",
    syntax: "key [element...]",
    keys: [keyAt(1, "RW insert")],
    kind: CHANGE,
    flags: ["denyoom", "fast"],
    complexity: "O(1)",
    summary: "Add elements to a HyperLogLog",
    run: pfadd,
  },
  {
    name: "pfcount",
    syntax: "key...",
    keys: [keyRange(1, -1, "RW access")],
    kind: READ_ALL,
    flags: ["slow", "paused_as_write"],
    complexity: "O(N)",
    summary: "Estimate the cardinality of the union of HyperLogLogs",
    run: pfcount,
  },
  {
    name: "pfmerge",
    syntax: "destkey:key sourcekey:key#1...",
    arity: -2,
    keys: [keyAt(1, "RW access insert"), keyRange(2, -1, "RO access")],
    kind: CHANGE_ALL,
    flags: ["denyoom", "slow"],
    complexity: "O(N)",
    summary: "Merge HyperLogLogs into one",
    run: pfmerge,
  },
]);
