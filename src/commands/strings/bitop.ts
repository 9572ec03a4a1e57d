// BITOP: bitwise operations between strings.
//
// Short strings are combined with all keys locked. A longer result is computed without locks, from
// copies and pinned blocks, and then stored under the locks. If a source has changed in between,
// the result is recomputed under the locks.
import { BITOP_NOT_KEYS, SYNTAX } from "../../protocol/error_replies.ts";
import { KERNEL_BYTES_MIN, kernelsOf } from "../../bytes/bulk_kernels.ts";
import { pooledBytes } from "../../bytes/pooled_arrays.ts";
import { copyToShared } from "../../bytes/shared_copy.ts";
import { FlatBytes, startsWith } from "../../bytes/piecewise_bytes.ts";
import { type Block, blockIdOf, type PinnedBlock, type StringValue } from "../../store/store.ts";
import { CHANGE_ALL, type Command, defineCommand, keyAt, keyRange } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";

import { latin1 } from "../../bytes/latin1.ts";
import { REPEATED_BYTES_MAX } from "../../limits.ts";

const OPERATIONS = ["AND", "OR", "XOR", "NOT", "DIFF", "DIFF1", "ANDOR", "ONE"] as const;
type Operation = typeof OPERATIONS[number];
/** The truth table of each step. Bit number `2 * resultBit + sourceBit` is the new result bit. */
const TRUTH_TABLES = {
  SET: 0b1010,
  NOT: 0b0101,
  AND: 0b1000,
  OR: 0b1110,
  XOR: 0b0110,
  AND_NOT: 0b0100,
  NOT_AND: 0b0010,
} as const;
type Step = keyof typeof TRUTH_TABLES;
/** The last step of the operations that combine the first source with the union of all others. */
const LAST_STEPS: Readonly<Partial<Record<Operation, Step>>> = {
  DIFF: "NOT_AND",
  DIFF1: "AND_NOT",
  ANDOR: "AND",
};
const DESTINATION = 2;
const FIRST_SOURCE = 3;
const CHUNK_BYTES = 65_536;
/** The largest total source size that is combined under the locks. It takes about 50 µs. */
const LOCKED_BYTES_MAX = 131_072;

/** A source string. `page` is the first page of its block, or −1 if it is not a block. */
interface Source {
  readonly value: StringValue;
  readonly page: number;
}

const ABSENT: Source = { value: new FlatBytes(new Uint8Array(0)), page: -1 };

/**
 * The sources from which `stageResult()` computed its result. One variable suffices, because a
 * worker runs one command at a time.
 */
let stagedSources: readonly Source[] = [];

/** BITOP operation destkey key [key ...] */
function bitop(c: CommandContext): void {
  const operation = OPERATIONS.find((each) => c.argIs(1, each));
  if (operation === undefined) return c.reply.error(SYNTAX);
  if (operation === "NOT" && c.argCount !== 4) return c.reply.error(BITOP_NOT_KEYS);
  if (operation in LAST_STEPS && c.argCount === 4) {
    return c.reply.error(`ERR BITOP ${operation} must be called with at least two source keys.`);
  }
  const sources: Source[] = [];
  for (let index = FIRST_SOURCE; index < c.argCount; index++) {
    if (c.findForWrite(index) !== 0 && (!c.requireString() || c.openRead() < 0)) return;
    sources.push(currentSource(c));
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
  } else if (totalBytes <= LOCKED_BYTES_MAX) {
    const result = pooledBytes(lengthBytes);
    combine(c, operation, sources, 0, result);
    if (!c.string.putBytes(DESTINATION, result, c.defaultExpiry(DESTINATION))) return;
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
  return { value: c.value, page: blockIdOf(c.shard, c.ref) };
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
      sources.push({ value: pin, page: pin.firstPage });
    } else {
      sources.push(c.ref === 0 ? ABSENT : { value: new FlatBytes(c.valueCopy()), page: -1 });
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
    combine(c, operation, sources, at, part);
    at += part.length;
  }
}

/** Fills `into` with the result from byte `offset` on. Shorter sources are padded with zeros. */
function combine(
  c: CommandContext,
  operation: Operation,
  sources: readonly Source[],
  offset: number,
  into: Uint8Array,
): void {
  const apply = (step: Step, value: StringValue, target = into): void => {
    let end = 0;
    eachPiece(value, offset, target.length, (bytes, at) => {
      end = at + bytes.length;
      merge(step, target, at, bytes);
    });
    if (step === "NOT") target.fill(0xff, end);
    else if (step === "SET" || step === "AND" || step === "NOT_AND") target.fill(0, end);
  };
  const lastStep = LAST_STEPS[operation], first = lastStep === undefined ? 0 : 1;
  apply(operation === "NOT" ? "NOT" : "SET", sources[first].value);
  // For ONE: `repeated` has the bits set in more than one source, and `shared` the bits that the
  // current source has in common with earlier ones.
  const repeated = operation === "ONE" ? new Uint8Array(into.length) : into;
  const shared = operation === "ONE" ? new Uint8Array(into.length) : into;
  for (let n = first + 1; n < sources.length; n++) {
    const { value } = sources[n];
    // Send a heartbeat, because combining a thousand sources of 64 MiB takes a minute.
    c.services.reportAlive();
    if (operation === "ONE") {
      shared.set(into);
      apply("AND", value, shared);
      merge("OR", repeated, 0, shared);
    }
    apply(operation === "AND" || operation === "XOR" ? operation : "OR", value);
  }
  if (operation === "ONE") merge("AND_NOT", into, 0, repeated);
  if (lastStep !== undefined) apply(lastStep, sources[0].value);
}

/** Merges `bytes` into `into` at index `at`. */
function merge(step: Step, into: Uint8Array, at: number, bytes: Uint8Array): void {
  const count = bytes.length, table = TRUTH_TABLES[step];
  if (step === "SET") return copyToShared(bytes, into.subarray(at, at + count));
  let done = 0;
  if (count >= KERNEL_BYTES_MIN) {
    const start = into.byteOffset + at;
    const kernels = into.buffer === bytes.buffer ? kernelsOf(bytes.buffer) : null;
    if (kernels !== null) kernels.merge(table, start, bytes.byteOffset, done = count & ~15);
    else if (((start | bytes.byteOffset) & 3) === 0) {
      const from = new Int32Array(bytes.buffer, bytes.byteOffset, count >> 2);
      mergeEach(table, new Int32Array(into.buffer, start, from.length), 0, from, 0);
      done = from.length * 4;
    }
  }
  mergeEach(table, into, at, bytes, done);
}

/** Merges `from[i]` into `into[at + i]` for every i from `first` on. */
function mergeEach(
  table: number,
  into: Uint8Array | Int32Array,
  at: number,
  from: Uint8Array | Int32Array,
  first: number,
): void {
  const neither = -(table & 1), onlyFrom = -(table >> 1 & 1);
  const onlyInto = -(table >> 2 & 1), both = -(table >> 3 & 1);
  for (let i = first; i < from.length; i++) {
    const old = into[at + i], bits = from[i];
    into[at + i] = old & (bits & both | ~bits & onlyInto) |
      ~old & (bits & onlyFrom | ~bits & neither);
  }
}

function eachPiece(
  value: StringValue,
  offset: number,
  count: number,
  use: (bytes: Uint8Array, at: number) => void,
): void {
  const end = Math.min(value.lengthBytes, offset + count);
  for (let at = offset; at < end;) {
    const bytes = value.piece(at, end - at);
    use(bytes, at - offset);
    at += bytes.length;
  }
}

function longest(sources: readonly Source[]): number {
  return sources.reduce((most, { value }) => Math.max(most, value.lengthBytes), 0);
}

/**
 * Whether the sources are unchanged. A pinned block never changes, so its page and length identify
 * its content.
 */
function areUnchanged(now: readonly Source[], then: readonly Source[]): boolean {
  return now.every(({ value, page }, i) => {
    const was = then[i];
    if (page !== was.page || value.lengthBytes !== was.value.lengthBytes) return false;
    return page >= 0 || startsWith(value, was.value.piece(0, value.lengthBytes));
  });
}

export const BITOP_COMMANDS: readonly Command[] = [
  defineCommand({
    name: "bitop",
    syntax: "operation(AND | OR | XOR | NOT | DIFF | DIFF1 | ANDOR | ONE) destkey:key key#1...",
    arity: -4,
    keys: [keyAt(2, "OW update"), keyRange(3, -1, "RO access")],
    kind: CHANGE_ALL,
    flags: ["denyoom", "slow"],
    group: "bitmap",
    since: "2.6.0",
    complexity: "O(N)",
    example: "AND <string> <string> <string>",
    summary: "Combine strings bitwise and store the result",
    run: bitop,
  }),
];
