// The source side of a slot migration: copies the keys while clients write, then hands the slots
// over.
//
// All durable state is in the replication log, so a new primary can continue. It restarts the copy
// of offered slots, and asks the destination whether it took the slots that are marked as given.
//
// FLUSHALL, FLUSHDB or SWAPDB on either side restarts the copy of the current step. On the source,
// they do not affect the keys of slots that have been handed over.
import { rangesOf, slotCount, type SlotRange, SLOTS, slotsOf } from "../../bytes/slots.ts";
import {
  SLOT_GIVEN,
  SLOT_OFFERED,
  type SlotMove,
  type SlotRecord,
  type SlotTable,
} from "./slot_table.ts";
import type { MigrationRequest, MigrationResponse } from "./migration_messages.ts";

/** The interval between attempts to migrate slots. */
const SLOT_RETRY_MS = 250;
/**
 * The most attempts at one request of a slot migration. The limit is high, because a large batch of
 * copied keys takes long to apply, and no client waits for it.
 */
const SLOT_TRIES_MAX = 60;
/**
 * The target size of one migration step, and the bounds on its number of slots. Steps are large,
 * because each scans the whole store.
 */
const STEP_BYTES = 33_554_432;
const STEP_SLOTS_MIN = 1024;
const STEP_SLOTS_MAX = 4096;

/** A copy in progress: the keys, and then their changes. */
export interface SlotCopy {
  /**
   * Returns the next piece, null at the end, or undefined if the copy is invalid. `isHeld` says
   * that commands for the slots are paused. If they are not, null means only that few changes
   * remain.
   */
  next(isHeld: boolean): Promise<Uint8Array | null | undefined>;
  end(): void;
}

export interface OutgoingOptions {
  readonly group: number;
  readonly slotTable: SlotTable;
  readonly isPrimary: () => boolean;
  /**
   * Appends to the replication log. True once committed; false if no longer primary. A record whose
   * slots are in the wrong state by then changes nothing.
   */
  log(record: SlotRecord): Promise<boolean>;
  /** Sends a request to a group's primary. Null on a timeout. */
  ask(group: number, request: MigrationRequest): Promise<MigrationResponse | null>;
  /** A lower bound on the clock time of any change that a copy can contain from now on. */
  oldestMs(): number;
  /** The clock by which keys expire. */
  clockMs(): number;
  /** The mean size of this group's slots. */
  bytesPerSlot(): number;
  /**
   * Offers the files of these slots' tables to the group. Resolves to true if it has them all. It keeps
   * them only while the offer is repeated, until their manifests arrive.
   */
  offerTables(slots: readonly SlotRange[], group: number): Promise<boolean>;
  copy(slots: readonly SlotRange[], group: number): SlotCopy;
  /**
   * Pauses commands for these slots. Resolves once the running commands have ended and the copy has
   * their changes, or to false on a timeout.
   */
  hold(slots: readonly SlotRange[]): Promise<boolean>;
  /** Resumes commands. The `taken` slots now belong to the destination. */
  release(taken: SlotMove | null): void;
  /** Deletes the keys of slots that the destination has taken. */
  remove(slots: readonly SlotRange[]): Promise<void>;
  randomId(): string;
  pause(ms: number): Promise<void>;
}

/**
 * Returns the number of slots for the next step. Steps are of equal size, because a small step
 * needs the same keyspace scans as a large one.
 */
export function stepSlots(slotsLeft: number, bytesPerSlot: number): number {
  const usual = Math.min(STEP_SLOTS_MAX, Math.max(STEP_SLOTS_MIN, STEP_BYTES / bytesPerSlot));
  return Math.ceil(slotsLeft / Math.max(1, Math.round(slotsLeft / usual)));
}

export class OutgoingMigration {
  readonly #options: OutgoingOptions;
  /** The destination of the last attempt. Destinations rotate, so one cannot block the others. */
  #lastPeer = 0;

  constructor(options: OutgoingOptions) {
    this.#options = options;
  }

  /** Migrates the offered slots for as long as the node is primary. */
  async run(): Promise<void> {
    const { slotTable, isPrimary, pause } = this.#options;
    while (isPrimary()) {
      const given = slotTable.find(SLOT_GIVEN);
      if (given !== null) {
        if (!await this.#finishHandover(given, "", 0)) await pause(SLOT_RETRY_MS);
        continue;
      }
      const offered = this.#nextStep(this.#lastPeer + 1) ?? this.#nextStep(0);
      this.#lastPeer = offered?.peer ?? 0;
      if (offered === null || !await this.#move(offered)) await pause(SLOT_RETRY_MS);
    }
  }

  /**
   * Withdraws the slots that are offered to `peer`, or to any group for 0. A handover that has
   * begun is finished or refused first. Resolves to false if the node is no longer primary.
   */
  async cancel(peer: number): Promise<boolean> {
    const { slotTable, log, isPrimary, pause } = this.#options;
    const slotsIn = (state: number) =>
      rangesOf((slot) =>
        slotTable.stateOf(slot) === state && (peer === 0 || slotTable.peerOf(slot) === peer)
      );
    while (isPrimary()) {
      const slots = slotsIn(SLOT_OFFERED);
      if (slots.length > 0) await log({ step: "withdraw", slots, peer, move: 0 });
      else if (slotsIn(SLOT_GIVEN).length === 0) return true;
      else await pause(SLOT_RETRY_MS / 10);
    }
    return false;
  }

  #nextStep(peerMin: number): SlotMove | null {
    const { slotTable, bytesPerSlot } = this.#options;
    const left = slotTable.find(SLOT_OFFERED, SLOTS, peerMin);
    if (left === null) return null;
    return slotTable.find(SLOT_OFFERED, stepSlots(slotCount(left.slots), bytesPerSlot()), peerMin);
  }

  #areAll(state: number, { slots, peer }: SlotMove): boolean {
    const { slotTable } = this.#options;
    return slotsOf(slots).every((slot) =>
      slotTable.stateOf(slot) === state && slotTable.peerOf(slot) === peer
    );
  }

  /** Returns whether the destination has taken the slots. */
  async #move(offered: SlotMove): Promise<boolean> {
    const { group, slotTable, log, ask, oldestMs, copy, hold, release, randomId } = this.#options;
    const { slots, peer } = offered, move = slotTable.nextMove(slots);
    const hasTables = (): Promise<boolean> => this.#options.offerTables(slots, peer);
    if (!await hasTables()) return false;
    const attempt = { id: randomId(), from: group };
    const response = await ask(peer, {
      type: "begin",
      ...attempt,
      slots,
      move,
      oldestMs: oldestMs(),
    });
    if (response === "retired") await this.cancel(peer);
    if (response !== "ok") return false;
    const copying = copy(slots, peer);
    let isHeld = false, isGiven = false, pieces = 0;
    const putAll = async () => {
      while (this.#areAll(SLOT_OFFERED, offered)) {
        const bytes = await copying.next(isHeld);
        if (bytes === null) return true;
        if (bytes === undefined) return false;
        const request = { type: "put", ...attempt, piece: pieces++, bytes } as const;
        // Held commands must not wait for retries.
        if (!await this.#put(peer, request, isHeld ? 1 : SLOT_TRIES_MAX)) return false;
      }
      return false;
    };
    try {
      if (!await putAll()) return false;
      isHeld = true;
      // A version may have been added during the copy.
      if (!await hold(slots) || !await putAll() || !await hasTables()) return false;
      // The record changes nothing if the slots were withdrawn before it committed.
      isGiven = await log({ step: "give", slots, peer, move }) && this.#areAll(SLOT_GIVEN, offered);
      copying.end();
      return isGiven && await this.#finishHandover({ slots, peer, move }, attempt.id, pieces);
    } finally {
      copying.end();
      if (isHeld) release(null);
      if (!isGiven) void ask(peer, { type: "cancel", ...attempt });
    }
  }

  /**
   * Sends a piece and returns whether it was accepted. Pieces are idempotent, so a timeout is
   * retried.
   */
  async #put(peer: number, request: MigrationRequest, attempts: number): Promise<boolean> {
    const { ask, isPrimary } = this.#options;
    for (; attempts > 0 && isPrimary(); attempts--) {
      const response = await ask(peer, request);
      if (response !== null) return response === "ok";
    }
    return false;
  }

  /** Asks the destination to take the slots. They are not served until it answers. */
  async #finishHandover(given: SlotMove, id: string, pieces: number): Promise<boolean> {
    const { group, isPrimary, log, ask, release, remove, pause, clockMs } = this.#options;
    const { slots, peer, move } = given;
    while (isPrimary()) {
      const attempt = { id, from: group, slots, move };
      const response = await ask(peer, { type: "take", ...attempt, pieces, clockMs: clockMs() });
      if (response === "taken") {
        release(given);
        await remove(slots);
        return await log({ step: "leave", slots, peer, move });
      }
      if (response === "declined") {
        if (await log({ step: "keep", slots, peer, move })) release(null);
        return false;
      }
      await pause(SLOT_RETRY_MS);
    }
    return false;
  }
}
