// A session's transaction state: the queued commands and the watched keys.
import type { StagedBlock } from "../../store/store.ts";
import {
  QUEUED_BYTES_PER_ARGUMENT,
  QUEUED_BYTES_PER_COMMAND,
  WORD_PADDING_BYTES,
} from "../../limits.ts";
import { BufferPool } from "../../bytes/buffer_pool.ts";
import { copyShort, SHORT_COPY_BYTES_MAX } from "../../bytes/short_copy.ts";
import type { RequestBatch } from "../../protocol/request_batch.ts";
import type { Command } from "../../commands/command.ts";
import type { Finish } from "../../commands/context/context.ts";
import type { Staged } from "../../keyspace/staging.ts";
import type { WatchedKey, WatchedKeys } from "./watched_keys.ts";

/** A buffer with the arguments of whole commands back to back, followed by padding. */
interface Chunk {
  readonly bytes: Uint8Array<ArrayBuffer>;
  readonly view: DataView<ArrayBuffer>;
}

/** Chunks double in size between these two. A longer command gets a multiple of the second. */
const FIRST_CHUNK_BYTES = 256, FULL_CHUNK_BYTES = 131_072;
const NO_CHUNK = chunkOf(new Uint8Array(0));
const NO_WATCHES: readonly WatchedKey[] = [], NO_BLOCKS: Staged[] = [];
/** A free first chunk. Creating even its view is a noticeable part of a short transaction. */
let spare: Chunk | null = null;
/** The thread's other free chunks. */
export const transactionBuffers: BufferPool = new BufferPool();

/** A command that waits for EXEC. */
export interface QueuedCommand {
  readonly command: Command;
  readonly style: number;
  /** This command's share of the transaction's `effectBytes`. */
  readonly effectBytes: number;
  readonly chunk: Chunk;
  /** The offset of the first argument in the chunk. */
  readonly start: number;
  /** For each argument its end offset, and then its hash if it is a key. */
  readonly endsAndHashes: readonly number[];
  /** The database for which the keys were hashed. */
  readonly database: number;
  /** A value that was received directly into the store, and its argument index or -1. */
  readonly staged: StagedBlock | null;
  readonly stagedArgument: number;
  /** The large values that EXEC has staged before taking its locks. */
  blocks: Staged[];
  /** The reply of a command that queries other threads, once they have answered. */
  finish: Finish | null;
}

export class Transaction {
  isOpen = false;
  /** Set if a command was rejected, which makes EXEC fail. */
  isAborted = false;
  /** Whether any queued command writes. */
  hasWrites = false;
  /** Whether any queued command queries other threads. */
  hasAsks = false;
  /** Whether a SWAPDB is queued. */
  hasSwap = false;
  /** A bound on the WAL size of all effects, except for values that are not arguments. */
  effectBytes = 0;
  /** Whether any command may log a value that is not an argument. */
  mayGrow = false;
  /** The disk space that large arguments need in the WAL, in addition to `effectBytes`. */
  referredBytes = 0;
  /** The size of the queued `denyoom` commands, as an estimate of what they store. */
  storedBytes = 0;
  /** Whether any write has an argument that may need a block. */
  hasLargeArguments = false;
  commands: QueuedCommand[] = [];
  /** Null while no key is watched. */
  watched: WatchedKeys | null = null;
  /** The memory of the queue, without values in the store's blocks. */
  queuedBytes = 0;
  /** The newest chunk, and how much of it is used. */
  #chunk = NO_CHUNK;
  #filled = 0;

  get commandCount(): number {
    return this.commands.length;
  }

  get watchCount(): number {
    return this.watches.length;
  }

  get watches(): readonly WatchedKey[] {
    return this.watched?.all ?? NO_WATCHES;
  }

  /** Returns `queuedBytes` after queueing command `index` of the batch. */
  bytesWith(batch: RequestBatch, index: number): number {
    const first = batch.commandArg[index], end = batch.commandArg[index + 1];
    const chunkBytes = this.#nextChunkBytes(lengthOf(batch, first, end));
    return this.queuedBytes + chunkBytes + overheadOf(end - first);
  }

  /**
   * Copies a command's arguments, and takes ownership of a value that was received into the store.
   */
  add(
    batch: RequestBatch,
    index: number,
    command: Command,
    effectBytes: number,
    database: number,
  ): void {
    const first = batch.commandArg[index], end = batch.commandArg[index + 1];
    const chunk = this.#reserve(lengthOf(batch, first, end));
    const endsAndHashes = new Array<number>((end - first) * 2), start = this.#filled;
    for (let at = first; at < end; at++) {
      const filled = this.#filled, from = batch.argStart[at], to = batch.argEnd[at];
      if (to - from <= SHORT_COPY_BYTES_MAX) copyShort(batch.view, from, to, chunk.view, filled);
      else chunk.bytes.set(batch.bytes.subarray(from, to), filled);
      endsAndHashes[(at - first) * 2] = this.#filled += to - from;
      endsAndHashes[(at - first) * 2 + 1] = batch.argHash[at];
    }
    const isStaged = batch.stagedArg >= first && batch.stagedArg < end;
    this.queuedBytes += overheadOf(end - first);
    this.commands.push({
      command,
      style: batch.commandStyle[index],
      effectBytes,
      chunk,
      start,
      endsAndHashes,
      database,
      staged: isStaged ? (batch.stagedValue as StagedBlock).handOver() : null,
      stagedArgument: isStaged ? batch.stagedArg - first : -1,
      blocks: NO_BLOCKS,
      finish: null,
    });
  }

  /** Makes a queued command the only command of `batch`, as if it had just been parsed. */
  load(queued: QueuedCommand, batch: RequestBatch): void {
    const { endsAndHashes, staged, stagedArgument } = queued, count = endsAndHashes.length >> 1;
    batch.reset(queued.chunk.bytes, queued.chunk.view);
    batch.reserveArguments(count);
    const { argStart, argEnd, argHash, argSlot } = batch;
    for (let i = 0, at = queued.start; i < count; i++) {
      argStart[i] = at;
      argEnd[i] = at = endsAndHashes[i * 2];
      argHash[i] = endsAndHashes[i * 2 + 1];
      argSlot[i] = 0;
    }
    batch.argCount = count;
    batch.commandArg[0] = 0;
    batch.commandArg[1] = count;
    batch.commandStyle[0] = queued.style;
    batch.commandCount = 1;
    batch.stagedArg = stagedArgument;
    batch.stagedValue = staged;
  }

  /** Frees the staged values and closes the transaction. The watches remain. */
  clear(): void {
    for (const { chunk, start, staged, blocks } of this.commands) {
      // Only a chunk's first command starts at 0, because no command name is empty.
      if (start === 0) releaseChunk(chunk);
      staged?.discard();
      for (let i = 0; i < blocks.length; i++) blocks[i].block.discard();
    }
    this.commands = [];
    this.#chunk = NO_CHUNK;
    this.#filled = this.queuedBytes = 0;
    this.effectBytes = 0;
    this.mayGrow = false;
    this.referredBytes = this.storedBytes = 0;
    this.isOpen = false;
    this.isAborted = false;
    this.hasWrites = false;
    this.hasAsks = this.hasSwap = this.hasLargeArguments = false;
  }

  /** Returns the size of the new chunk that `count` more bytes need, or 0 if they need none. */
  #nextChunkBytes(count: number): number {
    const needed = count + WORD_PADDING_BYTES, { length } = this.#chunk.bytes;
    if (this.#filled + needed <= length) return 0;
    if (needed > FULL_CHUNK_BYTES) return Math.ceil(needed / FULL_CHUNK_BYTES) * FULL_CHUNK_BYTES;
    const powerOfTwo = 1 << (32 - Math.clz32(needed - 1));
    return Math.max(FIRST_CHUNK_BYTES, powerOfTwo, Math.min(2 * length, FULL_CHUNK_BYTES));
  }

  #reserve(count: number): Chunk {
    const chunkBytes = this.#nextChunkBytes(count);
    if (chunkBytes > 0) {
      this.#chunk = takeChunk(chunkBytes);
      this.#filled = 0;
      this.queuedBytes += chunkBytes;
    }
    return this.#chunk;
  }
}

function chunkOf(bytes: Uint8Array<ArrayBuffer>): Chunk {
  return { bytes, view: new DataView(bytes.buffer) };
}

function takeChunk(length: number): Chunk {
  const chunk = spare;
  if (chunk === null || length > FIRST_CHUNK_BYTES) return chunkOf(transactionBuffers.take(length));
  spare = null;
  return chunk;
}

function releaseChunk(chunk: Chunk): void {
  if (chunk.bytes.length === FIRST_CHUNK_BYTES) spare = chunk;
  else transactionBuffers.add(chunk.bytes);
}

function lengthOf(batch: RequestBatch, first: number, end: number): number {
  let sum = 0;
  for (let at = first; at < end; at++) sum += batch.argEnd[at] - batch.argStart[at];
  return sum;
}

function overheadOf(argCount: number): number {
  return QUEUED_BYTES_PER_COMMAND + QUEUED_BYTES_PER_ARGUMENT * argCount;
}

declare module "../../session.ts" {
  interface SessionTransaction extends Transaction {}
}
