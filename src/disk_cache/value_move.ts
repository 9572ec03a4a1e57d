// Moves a batch of values from memory to the disk cache: copy, write, sync, compare, replace.
//
// No lock is held during I/O, so a value may change while it is written. Values have no version
// number, so their bytes are compared with the copy afterwards, under the lock. A block is pinned
// instead, which keeps it from changing.

import { FlatBytes, startsWith } from "../bytes/piecewise_bytes.ts";
import { decompressValue } from "../bytes/value_codec.ts";
import {
  compressed,
  type DiskCandidate,
  type DiskReference,
  entries,
  findCandidate,
  type PinnedBlock,
  record,
  releaseBacked,
  type Shard,
  slotValue,
  type Store,
} from "../store/store.ts";
import type { EffectLog } from "../wal/effects.ts";
import type { BatchWriter } from "./batch_writer.ts";

/** The WAL size of a put and of deadlines, without their keys and the value. */
const EFFECTS_BYTES = 192;

interface Move {
  readonly candidate: DiskCandidate;
  readonly keyBytes: number;
  readonly pin: PinnedBlock | null;
  /** The stored form of a compressed value. */
  readonly stored: Uint8Array | null;
  reference: DiskReference | null;
}

/** Returns the WAL space for `logStoredForm()`, for a value of this size in the record. */
export function storedFormLogBytes(keyBytes: number, valueBytes: number): number {
  return EFFECTS_BYTES + 2 * keyBytes + valueBytes;
}

/**
 * Logs a put of the whole key after its value has moved to or from the disk. Replay relies on this
 * put: it skips partial changes to a key whose value is on disk, because a later put holds their
 * result.
 */
export function logStoredForm(effects: EffectLog, shard: Shard, ref: number, hash: number): void {
  const start = record.keyStartOf(shard, ref), end = start + record.keyBytesOf(shard, ref);
  const key = { hash, database: record.databaseOf(shard, ref), view: shard.view, start, end };
  effects.put(shard.number, key);
  if (record.needsDeadlines(shard, ref)) {
    effects.deadlines(shard.number, key, record.deadlinesOf(shard, ref));
  }
}

export class ValueMover {
  constructor(
    readonly store: Store,
    readonly writer: BatchWriter,
    readonly effects: EffectLog | null,
    readonly nowMs: () => number,
  ) {}

  /** Returns the number of values moved. Throws on a disk error, which loses no value. */
  move(candidates: readonly DiskCandidate[]): number {
    const moves: Move[] = [];
    try {
      this.writer.begin();
      const unwritten = candidates.filter((each) => !this.#release(each)),
        released = candidates.length - unwritten.length;
      for (const candidate of unwritten) this.#copy(candidate, moves);
      if (moves.length === 0) return released;
      this.writer.commit();
      return released +
        moves.filter((move) => move.reference !== null && this.#replace(move)).length;
    } finally {
      for (const { pin, candidate } of moves) {
        if (pin === null) continue;
        pin.release();
        this.store.disk.countTransit(candidate.lengthBytes, -1);
      }
      this.effects?.settle();
    }
  }

  /** Returns whether the candidate was backed, and has left memory without a write. */
  #release(candidate: DiskCandidate): boolean {
    const { store } = this, { shard } = candidate;
    store.lockWrite(shard);
    const isReleased = findCandidate(store.disk, candidate) !== 0 &&
      releaseBacked(store.disk, shard, shard.slot);
    store.unlockWrite(shard);
    return isReleased;
  }

  #copy(candidate: DiskCandidate, moves: Move[]): void {
    const { store, writer } = this, { shard } = candidate;
    store.lockRead(shard);
    const ref = findCandidate(store.disk, candidate);
    if (ref === 0) return store.unlockRead(shard);
    const pin = record.isBlock(shard, ref) ? store.pin(shard, ref) : null;
    if (pin !== null) store.disk.countTransit(candidate.lengthBytes, 1);
    const stored = record.isEncoded(shard, ref) ? compressed.storedCopy(shard, ref) : null;
    const reference = pin === null && stored === null ? writer.add(slotValue(shard, ref)) : null;
    const move = { candidate, keyBytes: record.keyBytesOf(shard, ref), pin, stored, reference };
    store.unlockRead(shard);
    moves.push(move);
    const plain = stored === null ? null : decompressValue(stored);
    if (plain !== null) move.reference = writer.add(new FlatBytes(plain));
    else if (pin !== null) move.reference = writer.add(pin);
  }

  #replace(move: Move): boolean {
    const { store, effects } = this, { shard, hash, lengthBytes } = move.candidate;
    effects?.admitBlocking(storedFormLogBytes(move.keyBytes, 0), this.nowMs());
    store.lockWrite(shard);
    const old = findCandidate(store.disk, move.candidate);
    const isSame = old !== 0 && this.#isUnchanged(move, shard, old);
    const ref = isSame ? entries.moveToDisk(shard, old, move.reference!) : 0;
    if (ref !== 0 && effects !== null && !record.isTransient(shard, ref)) {
      logStoredForm(effects, shard, ref, hash);
      effects.publish();
    }
    store.unlockWrite(shard);
    if (ref === 0) return false;
    store.disk.count("demotions");
    store.disk.count("storedBytes", lengthBytes);
    return true;
  }

  #isUnchanged({ keyBytes, pin, stored, reference }: Move, shard: Shard, ref: number): boolean {
    if (record.keyBytesOf(shard, ref) !== keyBytes) return false;
    if (record.isBlock(shard, ref)) return pin !== null && pin.isValueOf(shard, ref);
    if (record.isEncoded(shard, ref)) {
      return stored !== null && compressed.storedEquals(shard, ref, stored);
    }
    return pin === null && startsWith(slotValue(shard, ref), this.writer.bytesOf(reference!));
  }
}
