// The owner of each hash slot, which the cluster thread writes and workers read for every command.
//
// Workers mark when they start and stop running commands. The cluster thread can thus wait until no
// running command has seen a slot's previous owner.
import { SLOTS } from "../bytes/slots.ts";
import { loadFloat, storeFloat } from "../runtime/seqlock.ts";

/** The slot has no known owner. */
export const NO_GROUP = 0;
/** The slot is being handed over to another group, and its commands wait. */
export const HELD = 0xffff;
/** The number of workers that the layout provides for, which is more than any server has. */
const WORKERS_MAX = 256;

// The indexes of the int32 words at the start of the memory.
const IS_SHARED = 0;
const VERSION = 1;
const OWN_GROUP = 2;
const STRAY_KEY_COUNT = 3;
const IS_STRAY_DROP_REQUESTED = 4;
const WORKER_COUNT = 5;
/**
 * The word index of the workers' cache lines, one per worker. The first word of a line is a counter
 * that is odd while the worker runs commands.
 */
const WORKERS_AT = 16;
const WORKER_WORDS = 16;
/** The float64 index, within a worker's cache line, of the time that the worker has announced. */
const CLOCK_CELL = 1;
const OWNERS_AT_BYTES = (WORKERS_AT + WORKERS_MAX * WORKER_WORDS) * 4;
const TENURES_AT_BYTES = OWNERS_AT_BYTES + SLOTS * 2;
const LISTED_AT_BYTES = TENURES_AT_BYTES + SLOTS * 2;
const STRAYS_AT_BYTES = LISTED_AT_BYTES + SLOTS;
export const SLOT_ROUTES_BYTES = STRAYS_AT_BYTES + SLOTS;

export class SlotRoutes {
  readonly #words: Int32Array;
  readonly #clocks: Float64Array;
  readonly #owners: Uint16Array;
  readonly #tenures: Uint16Array;
  readonly #isListed: Uint8Array;
  readonly #hasStrayKeys: Uint8Array;

  constructor(memory: SharedArrayBuffer, offsetBytes = 0) {
    this.#words = new Int32Array(memory, offsetBytes, OWNERS_AT_BYTES / 4);
    this.#clocks = new Float64Array(memory, offsetBytes + WORKERS_AT * 4, WORKERS_MAX * 8);
    this.#owners = new Uint16Array(memory, offsetBytes + OWNERS_AT_BYTES, SLOTS);
    this.#tenures = new Uint16Array(memory, offsetBytes + TENURES_AT_BYTES, SLOTS);
    this.#isListed = new Uint8Array(memory, offsetBytes + LISTED_AT_BYTES, SLOTS);
    this.#hasStrayKeys = new Uint8Array(memory, offsetBytes + STRAYS_AT_BYTES, SLOTS);
  }

  /** Whether other groups own slots, so that commands must be routed. */
  get isShared(): boolean {
    return Atomics.load(this.#words, IS_SHARED) !== 0;
  }

  get ownGroup(): number {
    return this.#words[OWN_GROUP]!;
  }

  /** Returns the number of the group that owns the slot, or NO_GROUP or HELD. */
  ownerOf(slot: number): number {
    return Atomics.load(this.#owners, slot);
  }

  /**
   * Returns the slot's tenure: a number that changes whenever this node may have missed a change to
   * the slot's keys. WATCH compares tenures. Returns NaN, which equals nothing, if this group does
   * not serve the slot.
   */
  tenureOf(slot: number): number {
    return this.ownerOf(slot) === this.ownGroup ? Atomics.load(this.#tenures, slot) : NaN;
  }

  /** Whether this is the lowest-numbered group with slots, counting those that are HELD. */
  isFirstOwner(): boolean {
    const { ownGroup } = this, owners = this.#owners;
    return (owners.includes(ownGroup) || this.hasHeldSlots) &&
      owners.every((owner) => owner === NO_GROUP || owner >= ownGroup);
  }

  /** Returns a number that changes whenever a slot's tenure ends. */
  tenureTotal(): number {
    let total = 0;
    for (let slot = 0; slot < SLOTS; slot++) total += this.#tenures[slot]!;
    return total;
  }

  /**
   * An array with a 1 for each slot whose keys this node lists and counts, or null if that is all
   * slots. The store may also hold keys that are being imported, or that another group has already
   * taken.
   */
  get listedSlots(): Uint8Array | null {
    return this.isShared ? this.#isListed : null;
  }

  /** The groups that have slots. */
  get owners(): Set<number> {
    const groups = new Set(this.#owners);
    if (groups.delete(HELD)) groups.add(this.ownGroup);
    groups.delete(NO_GROUP);
    return groups;
  }

  /** Whether some slots are being handed over. */
  get hasHeldSlots(): boolean {
    return this.#owners.includes(HELD);
  }

  get hasUnknownSlots(): boolean {
    return this.#owners.includes(NO_GROUP);
  }

  get version(): number {
    return Atomics.load(this.#words, VERSION);
  }

  /** Resolves once the version differs from `version`, or after the timeout. */
  async changed(version: number, timeoutMs: number): Promise<void> {
    await Atomics.waitAsync(this.#words, VERSION, version, timeoutMs).value;
  }

  // ---- stray keys: those in slots that the group neither owns nor is importing ------------------

  /** The number of stray keys, as of the cluster thread's last scan. */
  get strayKeyCount(): number {
    return Atomics.load(this.#words, STRAY_KEY_COUNT);
  }

  hasStrayKeys(slot: number): boolean {
    return this.#hasStrayKeys[slot] !== 0;
  }

  /**
   * Publishes the number of stray keys, which are keys in slots of other groups. `slots` has a 1
   * for each slot that has any.
   */
  setStrayKeys(count: number, slots: Uint8Array): void {
    this.#hasStrayKeys.set(slots);
    Atomics.store(this.#words, STRAY_KEY_COUNT, count);
  }

  /** Asks the cluster thread to delete the stray keys. */
  requestStrayKeyDrop(): void {
    Atomics.store(this.#words, IS_STRAY_DROP_REQUESTED, 1);
  }

  /** Whether deleting the stray keys was requested since the last call. */
  takeStrayKeyDrop(): boolean {
    return Atomics.exchange(this.#words, IS_STRAY_DROP_REQUESTED, 0) !== 0;
  }

  // ---- workers ----------------------------------------------------------------------------------

  enter(worker: number): void {
    Atomics.add(this.#words, WORKERS_AT + worker * WORKER_WORDS, 1);
  }

  leave(worker: number): void {
    Atomics.add(this.#words, WORKERS_AT + worker * WORKER_WORDS, 1);
  }

  /**
   * Announces that none of the worker's later commands will use a time before `nowMs`. Call it
   * between commands.
   */
  announceClock(worker: number, workerCount: number, nowMs: number): void {
    Atomics.store(this.#words, WORKER_COUNT, workerCount);
    storeFloat(this.#clocks, worker * 8 + CLOCK_CELL, nowMs);
  }

  /** The earliest time that any worker may still use to decide expiry; 0 if unknown. */
  get oldestClockMs(): number {
    let oldestMs = loadFloat(this.#clocks, CLOCK_CELL);
    for (let worker = Atomics.load(this.#words, WORKER_COUNT) - 1; worker > 0; worker--) {
      oldestMs = Math.min(oldestMs, loadFloat(this.#clocks, worker * 8 + CLOCK_CELL));
    }
    return oldestMs;
  }

  // ---- the cluster's thread ---------------------------------------------------------------------

  /** Sets the owner of each slot. Returns whether anything changed. */
  setOwners(ownGroup: number, owners: ArrayLike<number>): boolean {
    const words = this.#words;
    let isShared = 0, isNew = words[OWN_GROUP] !== ownGroup;
    words[OWN_GROUP] = ownGroup;
    for (let slot = 0; slot < SLOTS; slot++) {
      const owner = owners[slot]!;
      if (owner !== ownGroup) isShared = 1;
      const isListed = owner === ownGroup || owner === HELD ? 1 : 0;
      if (isListed < this.#isListed[slot]!) Atomics.add(this.#tenures, slot, 1);
      this.#isListed[slot] = isListed;
      if (this.#owners[slot] === owner) continue;
      Atomics.store(this.#owners, slot, owner);
      isNew = true;
    }
    Atomics.store(words, IS_SHARED, isShared);
    if (isNew) this.noteChange();
    return isNew;
  }

  /**
   * Changes the tenure of every slot. Call it before the store is reloaded, because a reload does
   * not report individual changes.
   */
  endTenures(): void {
    for (let slot = 0; slot < SLOTS; slot++) Atomics.add(this.#tenures, slot, 1);
  }

  /** Wakes the workers that wait in `changed()`. */
  noteChange(): void {
    Atomics.add(this.#words, VERSION, 1);
    Atomics.notify(this.#words, VERSION);
  }

  /** Returns each worker's current run counter, for `hasPassed()`. */
  runs(): Int32Array {
    return Int32Array.from(
      { length: WORKERS_MAX },
      (_, worker) => Atomics.load(this.#words, WORKERS_AT + worker * WORKER_WORDS),
    );
  }

  /** Whether all commands that were running at the time of `runs()` have finished. */
  hasPassed(runs: Int32Array): boolean {
    return runs.every((run, worker) =>
      (run & 1) === 0 || Atomics.load(this.#words, WORKERS_AT + worker * WORKER_WORDS) !== run
    );
  }
}
