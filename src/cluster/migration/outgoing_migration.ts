// The side of a move that has the slots: copies their keys to another group while clients go on, then hands over.
//
// It keeps nothing that its group's log does not say, so the next primary goes on: an offer begins anew, and for slots
// that were given the other group says whether it has them.
import { SLOT_ASKS_MAX, SLOT_RETRY_MS, SLOTS_PER_MOVE } from "../../limits.ts";
import type { SlotRange } from "../../bytes/slots.ts";
import {
  SLOT_GIVEN,
  SLOT_OFFERED,
  type SlotLedger,
  type SlotMove,
  type SlotRecord,
} from "./slot_table.ts";
import type { SlotAnswer, SlotQuestion } from "./migration_messages.ts";

/** A copy under way: what changes meanwhile comes again. */
export interface SlotCopy {
  /**
   * The next piece; null: that was all. While commands go on, a little may be left. Undefined: the copy is worth nothing any
   * more.
   */
  next(isHeld: boolean): Promise<Uint8Array | null | undefined>;
  end(): void;
}

export interface GiverOptions {
  readonly group: number;
  readonly ledger: SlotLedger;
  readonly isLeading: () => boolean;
  /** Appends to the group's log. True: it counts, and the ledger has it; false: this node does not lead any more. */
  log(record: SlotRecord): Promise<boolean>;
  /** Null: no answer in time. */
  ask(group: number, question: SlotQuestion): Promise<SlotAnswer | null>;
  copy(slots: readonly SlotRange[]): SlotCopy;
  /**
   * Commands for these slots wait from now on. Resolves once none is under way, and all changes before are accepted; false:
   * not in time.
   */
  hold(slots: readonly SlotRange[]): Promise<boolean>;
  /** They go on, by what the ledger says of their slots; those that were `taken` are another group's. */
  release(taken: SlotMove | null): void;
  /** Removes the keys of slots that this group no longer has. */
  remove(slots: readonly SlotRange[]): Promise<void>;
  randomId(): string;
  pause(ms: number): Promise<void>;
}

export class SlotGiver {
  readonly #options: GiverOptions;

  constructor(options: GiverOptions) {
    this.#options = options;
  }

  /** Moves what the ledger offers, as long as the node leads. */
  async run(): Promise<void> {
    const { ledger, isLeading, pause } = this.#options;
    while (isLeading()) {
      const given = ledger.find(SLOT_GIVEN);
      if (given !== null) {
        if (!await this.#settle(given, "", 0)) await pause(SLOT_RETRY_MS);
        continue;
      }
      const offered = ledger.find(SLOT_OFFERED, SLOTS_PER_MOVE);
      if (offered === null || !await this.#move(offered)) await pause(SLOT_RETRY_MS);
    }
  }

  /** Gives whether the other group has the slots, so that the next ones may follow at once. */
  async #move({ slots, peer }: SlotMove): Promise<boolean> {
    const { group, ledger, isLeading, log, ask, copy, hold, release, randomId } = this.#options;
    const move = ledger.nextMove(slots), id = randomId(), copying = copy(slots);
    let isHeld = false, pieces = 0;
    const putAll = async () => {
      for (;;) {
        const bytes = await copying.next(isHeld);
        if (bytes === null) return true;
        if (bytes === undefined) return false;
        let answer: SlotAnswer | null = null;
        // The same piece again is no mistake. Commands that are held do not wait for that.
        for (let asks = isHeld ? SLOT_ASKS_MAX : 1; answer === null && isLeading(); asks++) {
          answer = await ask(peer, { type: "put", id, piece: pieces, bytes });
          if (asks >= SLOT_ASKS_MAX) break;
        }
        if (answer !== "ok") return false;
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

  /** Nobody serves the slots until the other group has said whether it does. */
  async #settle(given: SlotMove, id: string, pieces: number): Promise<boolean> {
    const { group, isLeading, log, ask, release, remove, pause } = this.#options;
    const { slots, peer, move } = given;
    while (isLeading()) {
      const answer = await ask(peer, { type: "take", id, from: group, slots, move, pieces });
      if (answer === "taken") {
        release(given);
        await remove(slots);
        return await log({ step: "leave", slots, peer, move });
      }
      if (answer === "declined") {
        if (await log({ step: "keep", slots, peer, move })) release(null);
        return false;
      }
      await pause(SLOT_RETRY_MS);
    }
    return false;
  }
}
