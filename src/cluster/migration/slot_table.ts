// Which slots a group has, as its own log says: each record changes some of them, and every reader comes to the same.
//
// A slot moves by one record in each group's log. Whatever fails between, at most one of the two serves it:
//
//   the giver's log     offer ──> give ──────────────> leave     (or keep, if the other one has refused)
//   the taker's log                     take or refuse
//
// Moves of a slot are numbered. A group that has taken or refused a number takes no lower one, however late it is asked.
import { rangesOf, type SlotRange, SLOTS, slotsOf } from "../../bytes/slots.ts";

export const SLOT_ABSENT = 0;
export const SLOT_OWNED = 1;
/** Served, and about to move to another group. */
export const SLOT_OFFERED = 2;
/** No longer served: the other group may have taken it. Its keys are still there. */
export const SLOT_GIVEN = 3;

export type SlotStep = "offer" | "withdraw" | "give" | "keep" | "leave" | "take" | "refuse";

/** Some slots on their way to or from another group. */
export interface SlotMove {
  readonly slots: readonly SlotRange[];
  readonly peer: number;
  readonly move: number;
}

export interface SlotRecord extends SlotMove {
  readonly step: SlotStep;
}

/** Slots that have all of this in common. */
export interface LedgerEntry extends SlotMove {
  readonly state: number;
}

/** From which state to which. */
const STEPS: Readonly<Record<SlotStep, readonly [from: number, to: number]>> = {
  offer: [SLOT_OWNED, SLOT_OFFERED],
  withdraw: [SLOT_OFFERED, SLOT_OWNED],
  give: [SLOT_OFFERED, SLOT_GIVEN],
  keep: [SLOT_GIVEN, SLOT_OFFERED],
  leave: [SLOT_GIVEN, SLOT_ABSENT],
  take: [SLOT_ABSENT, SLOT_OWNED],
  refuse: [SLOT_ABSENT, SLOT_ABSENT],
};
/** Steps that begin a move, and so need a number that none of the slots has had. */
const BEGINS_MOVE: ReadonlySet<SlotStep> = new Set(["give", "take", "refuse"]);

export class SlotLedger {
  readonly #states = new Uint8Array(SLOTS);
  /** The last move that the slot was part of. */
  readonly #moves = new Uint32Array(SLOTS);
  /** Of slots that are offered or given. */
  readonly #peers = new Uint16Array(SLOTS);

  /** A cluster's first group begins with all slots. */
  constructor(hasAll: boolean) {
    if (!hasAll) return;
    this.#states.fill(SLOT_OWNED);
    this.#moves.fill(1);
  }

  static from(entries: readonly LedgerEntry[]): SlotLedger {
    const ledger = new SlotLedger(false);
    for (const { slots, state, move, peer } of entries) {
      for (const slot of slotsOf(slots)) ledger.#set(slot, state, move, peer);
    }
    return ledger;
  }

  /** All that it knows, for snapshots and for other groups. */
  get entries(): LedgerEntry[] {
    const kinds = new Map<number, number>();
    for (let slot = 0; slot < SLOTS; slot++) {
      const kind = this.#kind(slot);
      if (kind !== 0 && !kinds.has(kind)) kinds.set(kind, slot);
    }
    return [...kinds].map(([kind, first]) => ({
      state: this.#states[first]!,
      move: this.#moves[first]!,
      peer: this.#peers[first]!,
      slots: rangesOf((slot) => this.#kind(slot) === kind),
    }));
  }

  stateOf(slot: number): number {
    return this.#states[slot]!;
  }

  /** The group that a slot is offered or given to, 0 for none. */
  peerOf(slot: number): number {
    return this.#peers[slot]!;
  }

  moveOf(slot: number): number {
    return this.#moves[slot]!;
  }

  get isWhole(): boolean {
    return this.#states.every((state) => state === SLOT_OWNED);
  }

  /** A number for a move of these slots. */
  nextMove(slots: readonly SlotRange[]): number {
    let last = 0;
    for (const slot of slotsOf(slots)) last = Math.max(last, this.#moves[slot]!);
    return last + 1;
  }

  /** Up to `slotsMax` slots in that state which go to one group; null: there are none. */
  find(state: number, slotsMax = SLOTS): SlotMove | null {
    const first = this.#states.indexOf(state);
    if (first < 0) return null;
    const kind = this.#kind(first);
    let count = 0;
    const slots = rangesOf((slot) => this.#kind(slot) === kind && count++ < slotsMax);
    return { slots, peer: this.#peers[first]!, move: this.#moves[first]! };
  }

  /** Whether this group has none of the slots, and no keys of them left from a time when it had. */
  isAbsent(slots: readonly SlotRange[]): boolean {
    for (const slot of slotsOf(slots)) if (this.#states[slot] !== SLOT_ABSENT) return false;
    return true;
  }

  /** Whether this group has taken the slots with that move, or one that came after it. */
  hasTaken({ slots, move }: SlotMove): boolean {
    for (const slot of slotsOf(slots)) {
      const last = this.#moves[slot]!;
      if (last < move || last === move && this.#states[slot] === SLOT_ABSENT) return false;
    }
    return true;
  }

  /** Takes a record of the group's log; false: it does not count, since the slots are not as it supposes. */
  apply({ step, slots, peer, move }: SlotRecord): boolean {
    const [from, to] = STEPS[step], isNew = BEGINS_MOVE.has(step);
    for (const slot of slotsOf(slots)) {
      if (this.#states[slot] !== from || isNew && this.#moves[slot]! >= move) return false;
    }
    const isBetween = to === SLOT_OFFERED || to === SLOT_GIVEN;
    for (const slot of slotsOf(slots)) {
      this.#set(slot, to, isNew ? move : this.#moves[slot]!, isBetween ? peer : 0);
    }
    return true;
  }

  #set(slot: number, state: number, move: number, peer: number): void {
    this.#states[slot] = state;
    this.#moves[slot] = move;
    this.#peers[slot] = peer;
  }

  /** All that it knows of a slot, in one number. */
  #kind(slot: number): number {
    return (this.#moves[slot]! * 4 + this.#states[slot]!) * 2 ** 16 + this.#peers[slot]!;
  }
}
