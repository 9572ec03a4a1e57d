// Combines the slot tables of all shard groups into the owner of each slot, for the workers.
import { rangesOf, type SlotRange, SLOTS, slotsOf } from "../../bytes/slots.ts";
import { HELD, NO_GROUP, type SlotRoutes } from "../../process/slot_routes.ts";
import {
  SLOT_ABSENT,
  SLOT_GIVEN,
  type SlotMove,
  type SlotRecord,
  SlotTable,
  type SlotTableEntry,
} from "./slot_table.ts";

export class SlotOwners {
  readonly #group: number;
  readonly #slotRoutes: SlotRoutes;
  #table!: SlotTable;
  /** The tables that other groups' primaries have announced. */
  readonly #otherTables = new Map<number, SlotTable>();
  /** Where this group's former slots went. The new owner may not have announced them yet. */
  readonly #movedTo = new Uint16Array(SLOTS);
  /** Slots whose commands are paused for the end of a migration. */
  readonly #isHeld = new Uint8Array(SLOTS);
  /** 1 for each slot in the state SLOT_GIVEN that the destination has confirmed taking. */
  readonly #isTaken = new Uint8Array(SLOTS);
  readonly #owners = new Uint16Array(SLOTS);
  #slotsByGroup: ReadonlyMap<number, readonly SlotRange[]> | null = null;
  /** The last announcement of each group as JSON, to skip the many unchanged ones. */
  readonly #announced = new Map<number, string>();
  /** Slots in this group's table that another group has taken in a later move. */
  #forfeited: SlotRange[] = [];

  constructor(group: number, slotRoutes: SlotRoutes) {
    this.#group = group;
    this.#slotRoutes = slotRoutes;
    this.load(null);
  }

  /** This group's own table. `load()` replaces the object. */
  get table(): SlotTable {
    return this.#table;
  }

  /** The slots of each group that has any. */
  get slotsByGroup(): ReadonlyMap<number, readonly SlotRange[]> {
    if (this.#slotsByGroup !== null) return this.#slotsByGroup;
    const owners = this.#owners, groups = new Set(owners);
    groups.delete(NO_GROUP);
    const slotsOfGroup = (group: number) => rangesOf((slot) => owners[slot] === group);
    const sorted = [...groups].sort((a, b) => a - b);
    return this.#slotsByGroup = new Map(sorted.map((group) => [group, slotsOfGroup(group)]));
  }

  /** Loads the table of a snapshot, or the initial table if `entries` is null. */
  load(entries: readonly SlotTableEntry[] | null): void {
    this.#table = entries === null ? new SlotTable(this.#group === 1) : SlotTable.from(entries);
    this.#publish();
  }

  /** Applies a committed record of this group's log. */
  apply(record: SlotRecord): void {
    for (const slot of slotsOf(record.slots)) {
      this.#isTaken[slot] = 0;
      if (record.step === "leave") this.#movedTo[slot] = record.peer;
    }
    this.#table.apply(record);
    this.#publish();
  }

  /**
   * Records another group's table. Returns the slots that this group must give up, because they
   * have moved and its log has lost the record of the move.
   */
  setOtherTable(group: number, entries: readonly SlotTableEntry[]): readonly SlotRange[] {
    const announced = JSON.stringify(entries);
    if (announced !== this.#announced.get(group)) {
      this.#announced.set(group, announced);
      this.#otherTables.set(group, SlotTable.from(entries));
      this.#publish();
    }
    return this.#forfeited;
  }

  /** Pauses commands for these slots. */
  hold(slots: readonly SlotRange[]): void {
    for (const slot of slotsOf(slots)) this.#isHeld[slot] = 1;
    this.#publish();
  }

  /** Resumes all commands. Those for the `taken` slots are redirected. */
  release(taken: SlotMove | null): void {
    this.#isHeld.fill(0);
    for (const slot of slotsOf(taken?.slots ?? [])) {
      this.#isTaken[slot] = 1;
      this.#movedTo[slot] = taken!.peer;
    }
    this.#publish();
  }

  /** Forgets the migration state of an earlier term. */
  startTerm(): void {
    this.#isTaken.fill(0);
    this.release(null);
  }

  #ownerOf(slot: number): number {
    const table = this.#table, state = table.stateOf(slot), move = table.moveOf(slot);
    if (state === SLOT_ABSENT) return this.#otherOwner(slot, 1) ?? this.#movedTo[slot]!;
    if (state !== SLOT_GIVEN) return this.#otherOwner(slot, move + 1) ?? this.#group;
    if (this.#isTaken[slot] !== 0) return this.#movedTo[slot]!;
    // A replica learns from the destination's slot table that the slot was taken.
    return this.#otherOwner(slot, move) ?? this.#group;
  }

  #publish(): void {
    const group = this.#group, table = this.#table, owners = this.#owners;
    for (let slot = 0; slot < SLOTS; slot++) owners[slot] = this.#ownerOf(slot);
    this.#slotsByGroup = null;
    this.#forfeited = rangesOf((slot) =>
      owners[slot] !== group && table.stateOf(slot) !== SLOT_ABSENT &&
      table.stateOf(slot) !== SLOT_GIVEN
    );
    const isHeld = (slot: number) => this.#isHeld[slot] !== 0 || table.stateOf(slot) === SLOT_GIVEN;
    const served = this.#owners.map((owner, slot) =>
      owner === group && isHeld(slot) ? HELD : owner
    );
    this.#slotRoutes.setOwners(group, served);
  }

  /**
   * Returns the group, other than this one, that took the slot most recently. Moves numbered below
   * `moveMin` are ignored. Returns null if no such group is known.
   */
  #otherOwner(slot: number, moveMin: number): number | null {
    let owner: number | null = null, move = moveMin;
    for (const [group, table] of this.#otherTables) {
      if (table.stateOf(slot) === SLOT_ABSENT || table.moveOf(slot) < move) continue;
      owner = group;
      move = table.moveOf(slot) + 1;
    }
    return owner;
  }
}
