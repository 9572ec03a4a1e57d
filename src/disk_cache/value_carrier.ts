// Copies values from the oldest part of the disk cache's ring to its head, so that they survive.
//
// A key gets its new reference once the copy is synced, and only if it still has the old one. A
// value that cannot be read intact is left behind. If protected values leave no room, the ring
// stops, because carrying them would only wear the drive.

import {
  type DiskReference,
  diskReferences,
  record,
  type Store,
  type StringValue,
} from "../store/store.ts";
import type { EffectLog } from "../wal/effects.ts";
import { BATCH_BYTES_MAX, type BatchWriter } from "./batch_writer.ts";
import { type CarryPlan, CarryPlanner, findPlanned, type PlannedValue } from "./carry_plan.ts";
import {
  ioBytes,
  ITEM_HEADER_BYTES,
  itemBytes,
  locate,
  SECTOR_BYTES,
  wholeSectors,
} from "./ring_file.ts";
import { logStoredForm, storedFormLogBytes } from "./value_move.ts";
import { rescueValue } from "./value_rescue.ts";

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
  /** The ID of the rules that the plans follow. */
  #rulesId: number;
  /** The size of all values when the protected ones were found to leave no room, or 0. */
  #stoppedAtBytes = 0;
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
    this.#rulesId = store.shards[0].rules.evictionId;
    this.#survey();
  }

  /** Whether no new value may be written, because protected values fill the file. */
  get isStopped(): boolean {
    return this.#stoppedAtBytes > 0;
  }

  /** The number of protected keys with values on disk, as of the last plan. */
  get protectedCount(): number {
    return this.#planner.protectedCount;
  }

  /** Starts a plan that carries nothing, but learns the sizes of the values. */
  #survey(): void {
    const { store } = this;
    const hasValues = store.diskTotals().values > 0;
    this.#planning = hasValues ? this.#planner.plan(store.disk.carried, false) : null;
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

  /**
   * Takes back the values that were left behind, if deletions or expiry have made room for them, or
   * if new rules may protect them.
   */
  reconsider(): void {
    const { disk, shards } = this.store;
    const planner = this.#planner;
    const { values, valueBytes } = this.store.diskTotals();
    const rulesId = shards[0].rules.evictionId;
    const mayResume = valueBytes < this.#stoppedAtBytes - disk.regionBytes;
    const hasRoom = planner.fullUntil > disk.tail &&
      planner.hasRoom(valueBytes + values * itemBytes(1));
    if (rulesId === this.#rulesId && !mayResume && !hasRoom) return;
    this.#plan = this.#planning = null;
    disk.carried =
      planner.fullUntil =
      planner.protectedCount =
      this.#stoppedAtBytes =
        0;
    if (rulesId !== this.#rulesId) this.#survey();
    this.#rulesId = rulesId;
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
    if (this.#plan === null) return;
    this.#planning = null;
    const { protectedBytes } = this.#planner;
    if (this.#plan.end <= carried || protectedBytes === 0) return;
    if (this.#planner.hasRoom(protectedBytes)) return;
    this.#plan = null;
    this.#stoppedAtBytes = this.store.diskTotals().valueBytes;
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
    if (bytes === 0) return this.#leave(values);
    if (!writer.makeSpace(bytes)) return false;

    const batch = values.slice(from).reverse(), copies = new Map<number, DiskReference>();
    this.#window.end = 0;
    writer.begin();
    for (const { reference } of batch) {
      const { position } = reference;
      if (!copies.has(position)) copies.set(position, writer.add(this.#bytesOf(reference)));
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

  /** Removes the last of `values`. Returns false if it is protected, and gets no memory yet. */
  #leave(values: PlannedValue[]): boolean {
    const value = values.at(-1)!;
    this.#window.end = 0;
    const isFree = !value.isProtected ||
      rescueValue(this.store, this.effects, value, this.#bytesOf(value.reference), this.nowMs());
    if (isFree) values.pop();
    return isFree;
  }

  #bytesOf({ position, lengthBytes }: DiskReference): StringValue {
    const start = position + ITEM_HEADER_BYTES;
    return { lengthBytes, piece: (offset, bytesMax) => this.#read(start + offset, bytesMax) };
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

  #replace(value: PlannedValue, copy: DiskReference): void {
    const { shard, hash, keyBytes } = value;
    const { store, effects } = this;
    effects?.admitBlocking(storedFormLogBytes(keyBytes, 0), this.nowMs());
    store.lockWrite(shard);
    const ref = findPlanned(value);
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
