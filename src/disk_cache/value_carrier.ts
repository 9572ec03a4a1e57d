// Copies values from the oldest part of the disk cache's ring to its head, so that they survive.
//
// A key gets its new reference once the copy is synced, and only if it still has the old one. A
// value that cannot be read intact is left behind.

import {
  type DiskReference,
  diskReferences,
  findByHash,
  record,
  type Store,
} from "../store/store.ts";
import type { EffectLog } from "../wal/effects.ts";
import { BATCH_BYTES_MAX, type BatchWriter } from "./batch_writer.ts";
import { type CarryPlan, CarryPlanner, type PlannedValue } from "./carry_plan.ts";
import {
  ioBytes,
  ITEM_HEADER_BYTES,
  itemBytes,
  locate,
  SECTOR_BYTES,
  wholeSectors,
} from "./ring_file.ts";
import { logStoredForm, storedFormLogBytes } from "./value_move.ts";

const WINDOW_BYTES = 262_144;
/** The locks that one step of planning takes, for about 50,000 keys. */
const LOCKS_PER_STEP = 512;
/**
 * Carrying frees nothing while all values are live. It therefore starts this many regions early,
 * and lets a batch of new values pass after this many steps, so that writers are slowed, not stopped.
 */
const LEAD_REGIONS = 1.5, STEPS_PER_BATCH = 16;

export class ValueCarrier {
  /** The position up to which the ring must be emptied, because its keys take too much memory. */
  evictionEnd = 0;
  readonly #planner: CarryPlanner;
  #planning: Generator<void, CarryPlan> | null = null;
  #plan: CarryPlan | null = null;
  /** The steps since the last batch of new values, and the ring's head at that batch. */
  #steps = 0;
  #headAtBatch: number;
  /** The part of the ring that was read last. */
  readonly #window = { bytes: ioBytes(WINDOW_BYTES), start: 0, end: 0 };

  constructor(
    readonly store: Store,
    readonly writer: BatchWriter,
    readonly effects: EffectLog | null,
    readonly nowMs: () => number,
    planner: CarryPlanner = new CarryPlanner(store, nowMs),
  ) {
    this.#planner = planner;
    this.#headAtBatch = store.disk.head;
    // Learn the size of the largest loaded value.
    if (store.diskTotals().values > 0) {
      this.#planning = this.#planner.plan(store.disk.carried, false);
    }
  }

  /** Returns whether `step()` must run before a batch of `bytes` is written. */
  isDue(bytes: number): boolean {
    const { disk } = this.store, isTurn = this.#steps < STEPS_PER_BATCH;
    if (isTurn && (this.#planning !== null || disk.carried < this.evictionEnd)) return true;
    // A value that is left behind stays readable while one more region is written.
    const leadBytes = Math.max(
      disk.regionBytes * (isTurn ? 1 + LEAD_REGIONS : 1),
      this.#planner.largestBytes,
    );
    return disk.carried < disk.tailFor(disk.head + bytes + leadBytes);
  }

  /** Takes back the values that were left behind, if deletions or expiry have made room for them. */
  reconsider(): void {
    const { disk } = this.store,
      planner = this.#planner,
      { values, valueBytes } = this.store.diskTotals();
    if (planner.fullUntil <= disk.tail || !planner.hasRoom(valueBytes + values * itemBytes(1))) {
      return;
    }
    this.#plan = this.#planning = null;
    disk.carried = planner.fullUntil = 0;
  }

  /** Records a batch of new values, and the size of its largest. */
  noteBatch(largestBytes: number): void {
    this.#steps = 0;
    this.#headAtBatch = this.store.disk.head;
    this.#planner.largestBytes = Math.max(this.#planner.largestBytes, largestBytes);
  }

  /** Plans, or carries one batch. Returns false if the ring has no space yet. Throws on a disk error. */
  step(): boolean {
    if (this.#plan === null) this.#continuePlanning();
    else if (!this.#carryBatch(this.#plan.values)) return false;
    this.#steps++;
    if (this.#plan === null) return true;
    const { values, end } = this.#plan;
    this.store.disk.carried = values.at(-1)?.reference.position ?? end;
    if (values.length === 0) this.#plan = null;
    return true;
  }

  #continuePlanning(): void {
    const { carried, head, regionBytes, capacityBytes } = this.store.disk;
    const end = (Math.floor(carried / regionBytes) + 1) * regionBytes;
    // If a whole lap has not made room for a batch, padding has used up the dead space.
    this.#planning ??= carried < this.evictionEnd
      ? this.#planner.plan(Math.min(end, this.evictionEnd), true)
      : this.#planner.plan(end, head - this.#headAtBatch > capacityBytes);
    for (let locks = 0; locks < LOCKS_PER_STEP && this.#plan === null; locks++) {
      this.#plan = this.#planning.next().value ?? null;
    }
    if (this.#plan !== null) this.#planning = null;
  }

  /** Carries the last of `values`, and removes them. Returns false if the ring has no space yet. */
  #carryBatch(values: PlannedValue[]): boolean {
    const { writer, store: { disk } } = this,
      freeBytes = disk.carried + disk.capacityBytes - disk.head;
    let from = values.length, bytes = 0;
    for (; from > 0; from--) {
      const { position, lengthBytes } = values[from - 1].reference;
      // Keys that share a value, as after COPY, share its new copy too.
      if (position === values[from]?.reference.position) continue;
      const totalBytes = bytes + itemBytes(lengthBytes);
      if (wholeSectors(totalBytes) > freeBytes || bytes > 0 && totalBytes > BATCH_BYTES_MAX) break;
      bytes = totalBytes;
    }
    // The value's copy would overwrite the value itself.
    if (bytes === 0) return values.pop() !== undefined;
    if (!writer.makeSpace(bytes)) return false;

    const batch = values.slice(from).reverse(), copies = new Map<number, DiskReference>();
    this.#window.end = 0;
    writer.begin();
    for (const { reference: { position, lengthBytes } } of batch) {
      const piece = (offset: number, bytesMax: number): Uint8Array =>
        this.#read(position + ITEM_HEADER_BYTES + offset, bytesMax);
      if (!copies.has(position)) copies.set(position, writer.add({ lengthBytes, piece }));
    }
    writer.commit();
    disk.count("carriedBytes", bytes);
    for (const value of batch) {
      const copy = copies.get(value.reference.position)!;
      if (copy.checksum === value.reference.checksum) this.#replace(value, copy);
    }
    this.effects?.settle();
    values.length = from;
    return true;
  }

  /** Returns up to `bytesMax` bytes of the ring. After a read error they fail their checksum. */
  #read(position: number, bytesMax: number): Uint8Array {
    const window = this.#window;
    if (position < window.start || position >= window.end) {
      window.start = position - position % SECTOR_BYTES;
      const { offset, count } = locate(window.start, WINDOW_BYTES, this.store.disk);
      window.end = window.start + count;
      try {
        window.bytes.fill(0, this.writer.file.readSync(window.bytes.subarray(0, count), offset));
      } catch {
        window.bytes.fill(0);
      }
    }
    return window.bytes.subarray(
      position - window.start,
      Math.min(position + bytesMax, window.end) - window.start,
    );
  }

  #replace({ shard, hash, keyBytes, reference }: PlannedValue, copy: DiskReference): void {
    const { store, effects } = this;
    effects?.admitBlocking(storedFormLogBytes(keyBytes, 0), this.nowMs());
    store.lockWrite(shard);
    const ref = findByHash(
      shard,
      hash,
      (ref) =>
        record.isOnDisk(shard, ref) && record.keyBytesOf(shard, ref) === keyBytes &&
        diskReferences.isSameReference(diskReferences.referenceOf(shard, ref), reference),
    );
    if (ref !== 0) {
      // Halving the count lets a value go within three laps of its last read.
      diskReferences.writeReference(shard, ref, copy, diskReferences.readsOf(shard, ref) >> 1);
      if (effects !== null && !record.isTransient(shard, ref)) {
        logStoredForm(effects, shard, ref, hash);
      }
      effects?.publish();
    }
    store.unlockWrite(shard);
  }
}
