// A session's transaction state: the queued commands and the watched keys.
import type { StagedBlock } from "../../store/store.ts";
import {
  QUEUED_BYTES_PER_ARGUMENT,
  QUEUED_BYTES_PER_COMMAND,
  WORD_PADDING_BYTES,
} from "../../limits.ts";
import { copyShort, SHORT_COPY_BYTES_MAX } from "../../bytes/short_copy.ts";
import type { RequestBatch } from "../../protocol/request_batch.ts";
import type { Command } from "../../commands/command.ts";
import type { Finish } from "../../commands/context/context.ts";
import type { Staged } from "../../keyspace/staging.ts";
import type { WatchedKey, WatchedKeys } from "./watched_keys.ts";

const BYTES_START = 256;
const NO_BUFFER = new DataView(new ArrayBuffer(0)), NO_BYTES = new Uint8Array(0);
const NO_WATCHES: readonly WatchedKey[] = [], NO_BLOCKS: Staged[] = [];
/** A released buffer of size BYTES_START, for reuse. Allocating one costs as much as a few GETs. */
let spare: { bytes: Uint8Array<ArrayBuffer>; view: DataView<ArrayBuffer> } | null = null;

/** A command that waits for EXEC. Its arguments are in the transaction's buffer. */
export interface QueuedCommand {
  readonly command: Command;
  readonly style: number;
  /** This command's share of the transaction's `effectBytes`. */
  readonly effectBytes: number;
  /** The offset of the first argument. */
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
  /** All arguments back to back, followed by padding. */
  bytes = NO_BYTES;
  view = NO_BUFFER;
  #filled = 0;
  #overheadBytes = 0;

  get commandCount(): number {
    return this.commands.length;
  }

  get watchCount(): number {
    return this.watches.length;
  }

  get watches(): readonly WatchedKey[] {
    return this.watched?.all ?? NO_WATCHES;
  }

  /** The memory of the queue, without values in the store's blocks. */
  get queuedBytes(): number {
    return this.bytes.length + this.#overheadBytes;
  }

  /** Returns a bound on `queuedBytes` after queueing command `index` of the batch. */
  bytesWith(batch: RequestBatch, index: number): number {
    const first = batch.commandArg[index], end = batch.commandArg[index + 1];
    const needed = this.#filled + lengthOf(batch, first, end) + WORD_PADDING_BYTES;
    return Math.max(this.bytes.length, needed <= BYTES_START ? BYTES_START : needed * 2) +
      this.#overheadBytes + overheadOf(end - first);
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
    this.#reserve(lengthOf(batch, first, end));
    const endsAndHashes = new Array<number>((end - first) * 2), start = this.#filled;
    for (let at = first; at < end; at++) {
      const filled = this.#filled, from = batch.argStart[at], to = batch.argEnd[at];
      if (to - from <= SHORT_COPY_BYTES_MAX) copyShort(batch.view, from, to, this.view, filled);
      else this.bytes.set(batch.bytes.subarray(from, to), filled);
      endsAndHashes[(at - first) * 2] = this.#filled += to - from;
      endsAndHashes[(at - first) * 2 + 1] = batch.argHash[at];
    }
    const isStaged = batch.stagedArg >= first && batch.stagedArg < end;
    this.#overheadBytes += overheadOf(end - first);
    this.commands.push({
      command,
      style: batch.commandStyle[index],
      effectBytes,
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
    batch.reset(this.bytes, this.view);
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
    for (const { staged, blocks } of this.commands) {
      staged?.discard();
      for (let i = 0; i < blocks.length; i++) blocks[i].block.discard();
    }
    this.commands = [];
    if (this.bytes.length === BYTES_START) spare = { bytes: this.bytes, view: this.view };
    this.bytes = NO_BYTES;
    this.view = NO_BUFFER;
    this.#filled = 0;
    this.#overheadBytes = 0;
    this.effectBytes = 0;
    this.mayGrow = false;
    this.referredBytes = this.storedBytes = 0;
    this.isOpen = false;
    this.isAborted = false;
    this.hasWrites = false;
    this.hasAsks = this.hasSwap = this.hasLargeArguments = false;
  }

  #reserve(count: number): void {
    const needed = this.#filled + count + WORD_PADDING_BYTES;
    if (needed <= this.bytes.length) return;
    if (needed <= BYTES_START && spare !== null) {
      ({ bytes: this.bytes, view: this.view } = spare);
      spare = null;
      return;
    }
    const grown = new Uint8Array(needed <= BYTES_START ? BYTES_START : needed * 2);
    grown.set(this.bytes.subarray(0, this.#filled));
    this.bytes = grown;
    this.view = new DataView(grown.buffer);
  }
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
