// The side of a move that gets the slots: takes in their keys, unseen by clients, and serves them once its group's log says so.
import type { SlotRange } from "../../bytes/slots.ts";
import type { SlotLedger, SlotRecord } from "./slot_table.ts";
import type { SlotAnswer, SlotAttempt, SlotQuestion } from "./migration_messages.ts";

export interface TakerOptions {
  readonly ledger: SlotLedger;
  readonly isLeading: () => boolean;
  /** Appends to the group's log. True: it counts, and the ledger has it; false: this node does not lead any more. */
  log(record: SlotRecord): Promise<boolean>;
  /** Removes all keys of slots that this group does not have. */
  remove(slots: readonly SlotRange[]): Promise<void>;
  /** Stores a piece of a copy, and has it logged; false: it cannot, or what came before is not there any more. */
  put(bytes: Uint8Array): Promise<boolean>;
}

interface Import extends SlotAttempt {
  /** Number of the next piece; −1 while old keys are removed. */
  next: number;
}

export class SlotTaker {
  readonly #options: TakerOptions;
  #import: Import | null = null;
  /** One question at a time: an answer tells of what no other changes meanwhile. */
  #last: Promise<unknown> = Promise.resolve();

  constructor(options: TakerOptions) {
    this.#options = options;
  }

  /** What is on its way; its keys are not to be taken for leftovers. */
  get slots(): readonly SlotRange[] {
    return this.#import?.slots ?? [];
  }

  /** What memory held of a copy is gone: it begins anew. */
  lose(): void {
    this.#import = null;
  }

  /** Null: another node may lead, and is to be asked. */
  answer(question: SlotQuestion): Promise<SlotAnswer | null> {
    const answer = this.#last.then(() => this.#options.isLeading() ? this.#answer(question) : null);
    this.#last = answer.catch(() => {});
    return answer;
  }

  #answer(question: SlotQuestion): Promise<SlotAnswer | null> {
    if (question.type === "begin") return this.#begin(question);
    return question.type === "put" ? this.#put(question) : this.#take(question);
  }

  async #begin({ id, from, slots, move }: SlotAttempt): Promise<SlotAnswer> {
    const { ledger, remove } = this.#options;
    if (move < ledger.nextMove(slots) || !ledger.isAbsent(slots)) return "declined";
    const before = this.#import, begun: Import = { id, from, slots, move, next: -1 };
    this.#import = begun;
    // Of a copy that was not finished, or of an earlier time.
    if (before !== null) await remove(before.slots);
    await remove(slots);
    begun.next = 0;
    return "ok";
  }

  async #put({ id, piece, bytes }: SlotQuestion & { type: "put" }): Promise<SlotAnswer> {
    const under = this.#import;
    if (under?.id !== id || piece > under.next) return "declined";
    // Its answer was lost.
    if (piece < under.next) return "ok";
    const isStored = await this.#options.put(bytes);
    if (!isStored || this.#import !== under) return "declined";
    under.next++;
    return "ok";
  }

  async #take({ id, from, slots, move, pieces }: SlotQuestion & { type: "take" }) {
    const { ledger, log, remove } = this.#options, under = this.#import;
    if (ledger.hasTaken({ slots, peer: from, move })) return "taken";
    if (move < ledger.nextMove(slots)) return "declined";
    // They come back before this group is done with giving them.
    if (!ledger.isAbsent(slots)) return null;
    const isWhole = under?.id === id && under.next === pieces && under.move === move;
    // Also a refusal is logged: only who leads can say that the slots will not be taken.
    this.#import = null;
    if (!await log({ step: isWhole ? "take" : "refuse", slots, peer: from, move })) return null;
    if (isWhole) return "taken";
    // The giver goes on at once; the next question waits.
    this.#last = this.#last.then(() => remove(slots));
    return "declined";
  }
}
