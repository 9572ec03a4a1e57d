// Combines the slot tables of all shard groups into the owner of each slot, for the workers.
import { rangesOf, type SlotRange, SLOTS, slotsOf } from "../../bytes/slots.ts";
import { HELD, NO_GROUP, type SlotBoard } from "../../process/slot_board.ts";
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
  readonly #board: SlotBoard;
  #table!: SlotTable;
  /** The tables that other groups' primaries have announced. */
  readonly #otherTables = new Map<number, SlotTable>();
  /** Where this group's former slots went. The new owner may not have announced them yet. */
  readonly #movedTo = new Uint16Array(SLOTS);
  /** Slots whose commands are paused for the end of a migration. */
  readonly #isHeld = new Uint8Array(SLOTS);
  /** Given slots that the destination has confirmed. */
  readonly #isTaken = new Uint8Array(SLOTS);
  #owners = new Uint16Array(SLOTS);

  constructor(group: number, board: SlotBoard) {
    this.#group = group;
    this.#board = board;
    this.load(null);
  }

  /** This group's own table. `load()` replaces the object. */
  get table(): SlotTable {
    return this.#table;
  }

  /** The slots of each group that has any. */
  get slotsByGroup(): ReadonlyMap<number, readonly SlotRange[]> {
    const owners = this.#owners, groups = new Set(owners);
    groups.delete(NO_GROUP);
    const slotsOfGroup = (group: number) => rangesOf((slot) => owners[slot] === group);
    return new Map([...groups].sort((a, b) => a - b).map((group) => [group, slotsOfGroup(group)]));
  }

  /** Takes the table of a snapshot, or the initial one for null. */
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

  setOtherTable(group: number, entries: readonly SlotTableEntry[]): void {
    this.#otherTables.set(group, SlotTable.from(entries));
    this.#publish();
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

  #publish(): void {
    const group = this.#group, table = this.#table;
    this.#owners = Uint16Array.from({ length: SLOTS }, (_, slot) => {
      const state = table.stateOf(slot);
      if (state === SLOT_ABSENT) return this.#otherOwner(slot, 1) ?? this.#movedTo[slot]!;
      if (state !== SLOT_GIVEN) return group;
      // A replica learns that the slot was taken from the destination's table.
      return this.#isTaken[slot] !== 0
        ? this.#movedTo[slot]!
        : this.#otherOwner(slot, table.moveOf(slot)) ?? group;
    });
    const isHeld = (slot: number) => this.#isHeld[slot] !== 0 || table.stateOf(slot) === SLOT_GIVEN;
    const served = this.#owners.map((owner, slot) =>
      owner === group && isHeld(slot) ? HELD : owner
    );
    this.#board.tell(group, served);
  }

  /** The other group that took the slot last, in move `moveMin` or later; null if none is known. */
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
