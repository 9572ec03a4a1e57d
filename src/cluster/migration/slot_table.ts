// A shard group's slot ownership, derived from the records of its replication log.
//
// A slot moves by one record in each group's log. Whatever fails in between, at most one group
// serves it:
//
//   source        offer ──> give ──────────────> leave     (keep, if the destination refused)
//   destination                   take or refuse
//
// Moves of a slot are numbered. A group that has taken or refused a number never takes the slot
// under a lower number.
import { rangesOf, type SlotRange, SLOTS, slotsOf } from "../../bytes/slots.ts";

export const SLOT_ABSENT = 0;
export const SLOT_OWNED = 1;
/** Still served, and being copied to another group. */
export const SLOT_OFFERED = 2;
/** No longer served, because the destination may have taken it. Its keys remain. */
export const SLOT_GIVEN = 3;

export type SlotStep = "offer" | "withdraw" | "give" | "keep" | "leave" | "take" | "refuse";

/** Slots that move to or from the group `peer`. */
export interface SlotMove {
  readonly slots: readonly SlotRange[];
  readonly peer: number;
  /** The move number, which increases with each attempted handover of a slot. */
  readonly move: number;
}

/** Changes of the table other than moves. */
export interface SlotNote {
  /** The absent slots that are being imported. Replaces the previous set. */
  readonly importing?: readonly SlotRange[];
  /** A retired group takes no slots. */
  readonly isRetired?: boolean;
  /** Slots that another group took in a move which this group's log has lost. */
  readonly forfeited?: readonly SlotRange[];
}

export interface SlotRecord extends SlotMove, SlotNote {
  readonly step: SlotStep;
}

/**
 * One entry of a serialized slot table: all slots that share a state, a move number and a peer. The
 * `SlotNote` fields are set only in one extra entry, whose `slots` is empty.
 */
export interface SlotTableEntry extends SlotMove, SlotNote {
  readonly state: number;
}

/** Wraps a note in a step that affects no slots, so that older versions ignore it. */
export function noteRecord(note: SlotNote): SlotRecord {
  return { step: "refuse", slots: [], peer: 0, move: 0, ...note };
}

const STEPS: Readonly<Record<SlotStep, readonly [from: number, to: number]>> = {
  offer: [SLOT_OWNED, SLOT_OFFERED],
  withdraw: [SLOT_OFFERED, SLOT_OWNED],
  give: [SLOT_OFFERED, SLOT_GIVEN],
  keep: [SLOT_GIVEN, SLOT_OFFERED],
  leave: [SLOT_GIVEN, SLOT_ABSENT],
  take: [SLOT_ABSENT, SLOT_OWNED],
  refuse: [SLOT_ABSENT, SLOT_ABSENT],
};
/** Steps whose move number must be higher than the last move number of each of their slots. */
const STARTS_MOVE: ReadonlySet<SlotStep> = new Set(["give", "take", "refuse"]);

export class SlotTable {
  isRetired = false;
  readonly #states = new Uint8Array(SLOTS);
  /** Each slot's last move number. */
  readonly #moves = new Uint32Array(SLOTS);
  /** The destination of each offered or given slot. */
  readonly #peers = new Uint16Array(SLOTS);
  /** 1 for absent slots whose keys here are copies from an unfinished migration. */
  readonly #isImporting = new Uint8Array(SLOTS);

  /** The first group of a cluster starts with all slots. */
  constructor(hasAll: boolean) {
    if (!hasAll) return;
    this.#states.fill(SLOT_OWNED);
    this.#moves.fill(1);
  }

  static from(entries: readonly SlotTableEntry[]): SlotTable {
    const slotTable = new SlotTable(false);
    for (const { slots, state, move, peer, ...note } of entries) {
      slotTable.#applyNote(note);
      for (const slot of slotsOf(slots)) slotTable.#set(slot, state, move, peer);
    }
    return slotTable;
  }

  /** The whole table, for snapshots and for other groups. */
  get entries(): SlotTableEntry[] {
    const kinds = new Map<number, number>();
    for (let slot = 0; slot < SLOTS; slot++) {
      const kind = this.#packedState(slot);
      if (kind !== 0 && !kinds.has(kind)) kinds.set(kind, slot);
    }
    const entries: SlotTableEntry[] = [...kinds].map(([kind, first]) => ({
      state: this.#states[first]!,
      move: this.#moves[first]!,
      peer: this.#peers[first]!,
      slots: rangesOf((slot) => this.#packedState(slot) === kind),
    }));
    const { importing, isRetired } = this;
    if (importing.length === 0 && !isRetired) return entries;
    const note = { importing, ...isRetired ? { isRetired } : {} };
    return [...entries, { state: SLOT_ABSENT, move: 0, peer: 0, slots: [], ...note }];
  }

  get importing(): SlotRange[] {
    return rangesOf((slot) => this.#isImporting[slot] !== 0);
  }

  /** Whether this group should have no keys in the slot. */
  isForeign(slot: number): boolean {
    return this.#states[slot] === SLOT_ABSENT && this.#isImporting[slot] === 0;
  }

  stateOf(slot: number): number {
    return this.#states[slot]!;
  }

  /** The destination of an offered or given slot, else 0. */
  peerOf(slot: number): number {
    return this.#peers[slot]!;
  }

  moveOf(slot: number): number {
    return this.#moves[slot]!;
  }

  get ownsAll(): boolean {
    return this.#states.every((state) => state === SLOT_OWNED);
  }

  /** The number of slots whose keys the group holds. */
  get heldCount(): number {
    return this.#states.reduce((count, state) => count + (state === SLOT_ABSENT ? 0 : 1), 0);
  }

  get ownsNone(): boolean {
    return this.#states.every((state) => state === SLOT_ABSENT);
  }

  /** The lowest unused move number for these slots. */
  nextMove(slots: readonly SlotRange[]): number {
    let last = 0;
    for (const slot of slotsOf(slots)) last = Math.max(last, this.#moves[slot]!);
    return last + 1;
  }

  /**
   * Finds up to `slotsMax` slots in `state` that share a move number and a destination. Of the
   * destinations from `peerMin` on, it chooses the one with the lowest group number.
   */
  find(state: number, slotsMax = SLOTS, peerMin = 0): SlotMove | null {
    const states = this.#states, peers = this.#peers;
    let first = -1;
    for (let slot = states.indexOf(state); slot >= 0; slot = states.indexOf(state, slot + 1)) {
      if (peers[slot]! >= peerMin && (first < 0 || peers[slot]! < peers[first]!)) first = slot;
    }
    if (first < 0) return null;
    const kind = this.#packedState(first);
    let count = 0;
    const slots = rangesOf((slot) => this.#packedState(slot) === kind && count++ < slotsMax);
    return { slots, peer: this.#peers[first]!, move: this.#moves[first]! };
  }

  /** Whether all of the slots are absent. */
  isAbsent(slots: readonly SlotRange[]): boolean {
    for (const slot of slotsOf(slots)) if (this.#states[slot] !== SLOT_ABSENT) return false;
    return true;
  }

  /** Whether this group has taken the slots in that move or a later one. */
  hasTaken({ slots, move }: SlotMove): boolean {
    for (const slot of slotsOf(slots)) {
      const last = this.#moves[slot]!;
      if (last < move || last === move && this.#states[slot] === SLOT_ABSENT) return false;
    }
    return true;
  }

  /** Applies a record. Returns false, and changes nothing, if a slot is in the wrong state. */
  apply({ step, slots, peer, move, ...note }: SlotRecord): boolean {
    this.#applyNote(note);
    const [from, to] = STEPS[step], isNew = STARTS_MOVE.has(step);
    for (const slot of slotsOf(slots)) {
      if (this.#states[slot] !== from || isNew && this.#moves[slot]! >= move) return false;
    }
    const isMigrating = to === SLOT_OFFERED || to === SLOT_GIVEN;
    for (const slot of slotsOf(slots)) {
      this.#set(slot, to, isNew ? move : this.#moves[slot]!, isMigrating ? peer : 0);
    }
    return true;
  }

  #set(slot: number, state: number, move: number, peer: number): void {
    this.#states[slot] = state;
    this.#moves[slot] = move;
    this.#peers[slot] = peer;
    if (state !== SLOT_ABSENT) this.#isImporting[slot] = 0;
  }

  #applyNote({ importing, isRetired, forfeited = [] }: SlotNote): void {
    this.isRetired = isRetired ?? this.isRetired;
    for (const slot of slotsOf(forfeited)) this.#set(slot, SLOT_ABSENT, this.#moves[slot]!, 0);
    if (importing === undefined) return;
    this.#isImporting.fill(0);
    for (const slot of slotsOf(importing)) {
      if (this.#states[slot] === SLOT_ABSENT) this.#isImporting[slot] = 1;
    }
  }

  /** Encodes the move number, state and peer of a slot as one number. */
  #packedState(slot: number): number {
    return (this.#moves[slot]! * 4 + this.#states[slot]!) * 2 ** 16 + this.#peers[slot]!;
  }
}
