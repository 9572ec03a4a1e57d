// PFADD, PFCOUNT and PFMERGE: approximate counting of distinct elements, in 12 KiB per key.
import { CORRUPTED_SKETCH, NO_SKETCH } from "../../protocol/error_replies.ts";
import { fillPieces, readPieces } from "../../bytes/piecewise_bytes.ts";
import { createFastCopyBytes } from "../../bytes/shared_copy.ts";
import { record } from "../../store/store.ts";
import {
  CHANGE,
  CHANGE_ALL,
  type Command,
  defineCommand,
  keyAt,
  keyRange,
  READ_ALL,
} from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import { cardinalityOf } from "./cardinality.ts";
import { cacheCount, findCachedCount } from "./count_cache.ts";
import { ElementHash } from "./element_hash.ts";
import {
  BYTES_MAX,
  cachedCount,
  DENSE_BYTES,
  HEADER_BYTES,
  isDense,
  isSketch,
  mergeRegisters,
  REGISTERS,
  Sketch,
  STALE_AT,
} from "./sketch.ts";

const hash = new ElementHash();
/**
 * Scratch buffers, created on first use. They are reused, because allocating them takes several
 * times as long as a PFADD.
 */
let sketchBuffer: Uint8Array | null = null, registerBuffer: Uint8Array | null = null;

function emptyRegisters(): Uint8Array {
  return (registerBuffer ??= createFastCopyBytes(REGISTERS)).fill(0);
}

/**
 * Returns a copy of the sketch at the current key, valid until the next call. Returns null after
 * replying with an error, or if the handler will be retried.
 */
function readSketch(c: CommandContext): Uint8Array | null {
  if (!c.requireString()) return null;
  const length = c.valueBytes <= BYTES_MAX ? c.openRead() : 0;
  if (length < 0) return null;
  if (length >= HEADER_BYTES && length <= BYTES_MAX) {
    const buffer = sketchBuffer ??= createFastCopyBytes(BYTES_MAX), { value } = c;
    // Without the lock, the value may have changed since its length was read.
    const count = Math.min(length, value.lengthBytes);
    readPieces(value, 0, count, buffer);
    if (isSketch(buffer, count)) return buffer.subarray(0, count);
  }
  c.reply.error(NO_SKETCH);
  return null;
}

/**
 * Stores the changed sketch. Returns false if memory is short, in which case the handler must not
 * reply.
 */
function store(c: CommandContext, sketch: Sketch): boolean {
  if (sketch.wasDense) return storeRegisters(c, sketch);
  const exists = c.ref !== 0, expiresAtMs = exists ? c.expiresAtMs : c.defaultExpiry(1);
  const softEndsAtMs = exists ? record.softEndsAtMsOf(c.shard, c.ref) : 0;
  sketch.invalidateCount();
  if (!c.string.putBytes(1, sketch.bytes, expiresAtMs, undefined, softEndsAtMs)) return false;
  c.notify("pfadd", 1);
  return true;
}

/** Stores a sketch that was already dense. Writes and logs only the changed bytes. */
function storeRegisters(c: CommandContext, sketch: Sketch): boolean {
  const { changedFrom, changedTo } = sketch;
  if (changedTo > 0 && !c.hasLogSpace(changedTo - changedFrom)) return false;
  if (!c.string.openString(1, DENSE_BYTES)) return false;
  sketch.invalidateCount();
  if (c.byteAt(STALE_AT) !== sketch.bytes[STALE_AT]) {
    c.string.setByte(STALE_AT, sketch.bytes[STALE_AT]);
    c.string.changed(1, STALE_AT, STALE_AT + 1);
  }
  if (changedTo > 0) {
    fillPieces(c, changedFrom, sketch.bytes.subarray(changedFrom, changedTo));
    c.string.changed(1, changedFrom, changedTo);
  }
  c.notify("pfadd", 1);
  return true;
}

/** PFADD key [element ...] */
function pfadd(c: CommandContext): void {
  const { batch: { view, argStart, argEnd }, first } = c, exists = c.findForWrite(1) !== 0;
  const before = exists ? readSketch(c) : null;
  if (exists && before === null) return;
  const sketch = new Sketch(before, c.services.settings.sparseSketchBytesMax);
  let isChanged = !exists;
  for (let i = 2; i < c.argCount; i++) {
    hash.of(view, argStart[first + i], argEnd[first + i]);
    const result = sketch.set(hash.index, hash.run);
    if (result < 0) return c.reply.error(CORRUPTED_SKETCH);
    if (result > 0) isChanged = true;
  }
  if (!isChanged || store(c, sketch)) c.reply.integer(isChanged ? 1 : 0);
}

/** PFCOUNT key [key ...] */
function pfcount(c: CommandContext): void {
  if (c.argCount === 2) return countOne(c);
  const registers = emptyRegisters();
  let isAny = false;
  for (let i = 1; i < c.argCount; i++) {
    if (c.find(i) === 0) continue;
    const bytes = readSketch(c);
    if (bytes === null) return;
    if (!mergeRegisters(registers, bytes)) return c.reply.error(CORRUPTED_SKETCH);
    isAny = true;
  }
  c.reply.integer(isAny ? cardinalityOf(registers) : 0);
}

function countOne(c: CommandContext): void {
  if (c.find(1) === 0) return c.reply.integer(0);
  const bytes = readSketch(c), { hash: keyHash } = c.key(1);
  if (bytes === null) return;
  let count = cachedCount(bytes);
  if (count < 0) count = findCachedCount(keyHash, bytes);
  if (count < 0) {
    const registers = emptyRegisters();
    if (!mergeRegisters(registers, bytes)) return c.reply.error(CORRUPTED_SKETCH);
    cacheCount(keyHash, bytes.slice(), count = cardinalityOf(registers));
  }
  c.reply.integer(count);
}

/** PFMERGE destkey [sourcekey ...] */
function pfmerge(c: CommandContext): void {
  const registers = emptyRegisters();
  let isAnyDense = false;
  for (let i = 1; i < c.argCount; i++) {
    if (c.find(i) === 0) continue;
    const bytes = readSketch(c);
    if (bytes === null) return;
    if (isDense(bytes)) isAnyDense = true;
    if (!mergeRegisters(registers, bytes)) return c.reply.error(CORRUPTED_SKETCH);
  }
  const exists = c.findForWrite(1) !== 0, before = exists ? readSketch(c) : null;
  if (exists && before === null) return;
  const sketch = new Sketch(before, c.services.settings.sparseSketchBytesMax);
  if (isAnyDense) sketch.toDense();
  sketch.setAll(registers);
  if (store(c, sketch)) c.reply.ok();
}

export const HYPERLOGLOG_COMMANDS: readonly Command[] = [
  defineCommand({
    name: "pfadd",
    syntax: "key [element...]",
    arity: -2,
    keys: [keyAt(1, "RW insert")],
    kind: CHANGE,
    flags: ["denyoom", "fast"],
    group: "hyperloglog",
    since: "2.8.9",
    complexity: "O(1)",
    summary: "Add elements to a HyperLogLog",
    run: pfadd,
  }),
  defineCommand({
    name: "pfcount",
    syntax: "key...",
    arity: -2,
    keys: [keyRange(1, -1, "RW access")],
    kind: READ_ALL,
    flags: ["slow", "paused_as_write"],
    group: "hyperloglog",
    since: "2.8.9",
    complexity: "O(N)",
    summary: "Estimate the cardinality of the union of HyperLogLogs",
    run: pfcount,
  }),
  defineCommand({
    name: "pfmerge",
    syntax: "destkey:key sourcekey:key#1...",
    arity: -2,
    keys: [keyAt(1, "RW access insert"), keyRange(2, -1, "RO access")],
    kind: CHANGE_ALL,
    flags: ["denyoom", "slow"],
    group: "hyperloglog",
    since: "2.8.9",
    complexity: "O(N)",
    summary: "Merge HyperLogLogs into one",
    run: pfmerge,
  }),
];
