// The source side of a slot migration: copies the keys while clients write, then hands the slots
// over.
//
// All durable state is in the replication log, so a new primary can continue. It restarts the copy
// of offered slots, and asks the destination whether it took the given ones.
import { SLOT_ASKS_MAX, SLOT_RETRY_MS, SLOTS_PER_MOVE } from "../../limits.ts";
import type { SlotRange } from "../../bytes/slots.ts";
import {
  SLOT_GIVEN,
  SLOT_OFFERED,
  type SlotMove,
  type SlotRecord,
  type SlotTable,
} from "./slot_table.ts";
import type { MigrationRequest, MigrationResponse } from "./migration_messages.ts";

/** A copy in progress. Keys that change during it are sent again. */
export interface SlotCopy {
  /**
   * Returns the next piece, null at the end, or undefined if the copy is invalid. Until commands
   * are held, a few changed keys may remain at the end.
   */
  next(isHeld: boolean): Promise<Uint8Array | null | undefined>;
  end(): void;
}

export interface OutgoingOptions {
  readonly group: number;
  readonly slotTable: SlotTable;
  readonly isPrimary: () => boolean;
  /**
   * Appends to the replication log. True once committed and applied; false if no longer primary.
   */
  log(record: SlotRecord): Promise<boolean>;
  /** Sends a request to a group's primary. Null on a timeout. */
  ask(group: number, request: MigrationRequest): Promise<MigrationResponse | null>;
  copy(slots: readonly SlotRange[]): SlotCopy;
  /**
   * Pauses commands for these slots. Resolves once running ones have ended and their changes are
   * committed, or to false on a timeout.
   */
  hold(slots: readonly SlotRange[]): Promise<boolean>;
  /** Resumes commands. The `taken` slots now belong to the destination. */
  release(taken: SlotMove | null): void;
  /** Deletes the keys of slots that the destination has taken. */
  remove(slots: readonly SlotRange[]): Promise<void>;
  randomId(): string;
  pause(ms: number): Promise<void>;
}

export class OutgoingMigration {
  readonly #options: OutgoingOptions;

  constructor(options: OutgoingOptions) {
    this.#options = options;
  }

  /** Migrates the offered slots for as long as the node is primary. */
  async run(): Promise<void> {
    const { slotTable, isPrimary, pause } = this.#options;
    while (isPrimary()) {
      const given = slotTable.find(SLOT_GIVEN);
      if (given !== null) {
        if (!await this.#settle(given, "", 0)) await pause(SLOT_RETRY_MS);
        continue;
      }
      const offered = slotTable.find(SLOT_OFFERED, SLOTS_PER_MOVE);
      if (offered === null || !await this.#move(offered)) await pause(SLOT_RETRY_MS);
    }
  }

  /** Returns whether the destination has taken the slots. */
  async #move({ slots, peer }: SlotMove): Promise<boolean> {
    const { group, slotTable, isPrimary, log, ask, copy, hold, release, randomId } = this.#options;
    const move = slotTable.nextMove(slots), id = randomId(), copying = copy(slots);
    let isHeld = false, pieces = 0;
    const putAll = async () => {
      for (;;) {
        const bytes = await copying.next(isHeld);
        if (bytes === null) return true;
        if (bytes === undefined) return false;
        let response: MigrationResponse | null = null;
        // Pieces are idempotent, but held commands must not wait for retries.
        for (
          let attempts = isHeld ? SLOT_ASKS_MAX : 1;
          response === null && isPrimary();
          attempts++
        ) {
          response = await ask(peer, { type: "put", id, piece: pieces, bytes });
          if (attempts >= SLOT_ASKS_MAX) break;
        }
        if (response !== "ok") return false;
        pieces++;
      }
    };
    try {
      if (await ask(peer, { type: "begin", id, from: group, slots, move }) !== "ok") return false;
      if (!await putAll()) return false;
      isHeld = true;
      if (!await hold(slots) || !await putAll()) return false;
      if (!await log({ step: "give", slots, peer, move })) return false;
      return await this.#settle({ slots, peer, move }, id, pieces);
    } finally {
      copying.end();
      if (isHeld) release(null);
    }
  }

  /** The slots are not served until the destination says whether it has taken them. */
  async #settle(given: SlotMove, id: string, pieces: number): Promise<boolean> {
    const { group, isPrimary, log, ask, release, remove, pause } = this.#options;
    const { slots, peer, move } = given;
    while (isPrimary()) {
      const response = await ask(peer, { type: "take", id, from: group, slots, move, pieces });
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
