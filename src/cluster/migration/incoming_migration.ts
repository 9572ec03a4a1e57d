// The destination side of a slot migration: imports the keys, invisible to clients, and serves them
// once the `take` record is committed.
//
// The slots are marked as importing in the replication log before their first key arrives. Only
// keys of marked slots are ever deleted here: they are copies of keys that the source still has.
import type { SlotRange } from "../../bytes/slots.ts";
import type {
  MigrationAttempt,
  MigrationRequest,
  MigrationResponse,
} from "./migration_messages.ts";
import { importRecord, type SlotRecord, type SlotTable } from "./slot_table.ts";

export interface IncomingOptions {
  readonly slotTable: SlotTable;
  readonly isPrimary: () => boolean;
  /** Appends to the replication log. True once committed and applied; false if no longer primary. */
  log(record: SlotRecord): Promise<boolean>;
  /** Deletes all keys of these slots. */
  remove(slots: readonly SlotRange[]): Promise<void>;
  /** Whether the store has no keys in these slots, which an import could overwrite. */
  areEmpty(slots: readonly SlotRange[]): Promise<boolean>;
  /** Stores and logs a piece of the copy. Returns false on failure. */
  put(bytes: Uint8Array): Promise<boolean>;
}

interface Import extends MigrationAttempt {
  nextPiece: number;
}

type Response = MigrationResponse | null;

export class IncomingMigration {
  readonly #options: IncomingOptions;
  #import: Import | null = null;
  /** Requests and cleanups run one at a time. */
  #queue: Promise<unknown> = Promise.resolve();

  constructor(options: IncomingOptions) {
    this.#options = options;
  }

  /** The slots of the import in progress. */
  get slots(): readonly SlotRange[] {
    return this.#import?.slots ?? [];
  }

  /** Aborts the import in progress, because a flush has deleted its keys. */
  abort(): void {
    this.#import = null;
  }

  /** Deletes the keys of an import that an earlier primary did not finish. */
  cleanUp(): Promise<unknown> {
    return this.#enqueue(async () => {
      const { slotTable, log } = this.#options, { importing } = slotTable;
      // A `take` from this node's previous term may still be in flight. It commits before this.
      return importing.length > 0 && await log(importRecord(importing)) && await this.#discard();
    });
  }

  /** Null means that the source should ask again, possibly another node. */
  answer(request: MigrationRequest): Promise<Response> {
    return this.#enqueue(() => {
      if (request.type === "begin") return this.#begin(request);
      return request.type === "put" ? this.#put(request) : this.#take(request);
    });
  }

  #enqueue<Result>(step: () => Promise<Result>): Promise<Result | null> {
    const result = this.#queue.then(() => this.#options.isPrimary() ? step() : null);
    this.#queue = result.catch(() => {});
    return result;
  }

  /** Deletes the keys of an unfinished import. Returns false if no longer primary. */
  async #discard(): Promise<boolean> {
    const { slotTable, remove, log } = this.#options, { importing } = slotTable;
    this.#import = null;
    if (importing.length === 0) return true;
    await remove(importing);
    return await log(importRecord([]));
  }

  async #begin({ id, from, slots, move }: MigrationAttempt): Promise<Response> {
    const { slotTable, areEmpty, log } = this.#options;
    if (move < slotTable.nextMove(slots) || !slotTable.isAbsent(slots)) return "declined";
    if (!await this.#discard()) return null;
    if (!await areEmpty(slots)) return "declined";
    if (!await log(importRecord(slots))) return null;
    this.#import = { id, from, slots, move, nextPiece: 0 };
    return "ok";
  }

  async #put({ id, piece, bytes }: MigrationRequest & { type: "put" }): Promise<Response> {
    const current = this.#import;
    if (current?.id !== id || piece > current.nextPiece) return "declined";
    // A retry after a lost response.
    if (piece < current.nextPiece) return "ok";
    const isStored = await this.#options.put(bytes);
    if (!isStored || this.#import !== current) return "declined";
    current.nextPiece++;
    return "ok";
  }

  async #take(request: MigrationRequest & { type: "take" }): Promise<Response> {
    const { id, from: peer, slots, move, pieces } = request;
    const { slotTable, log } = this.#options, current = this.#import;
    if (slotTable.hasTaken({ slots, peer, move })) return "taken";
    if (move < slotTable.nextMove(slots)) return "declined";
    // The slots are coming back before this group has finished giving them away.
    if (!slotTable.isAbsent(slots)) return null;
    const isComplete = current?.id === id && current.nextPiece === pieces && current.move === move;
    this.#import = null;
    // A refusal is logged too: only the real primary can promise never to take the slots.
    if (!await log({ step: isComplete ? "take" : "refuse", slots, peer, move })) return null;
    if (isComplete) return "taken";
    // The source need not wait for the cleanup. A request queued before it may start a new import.
    void this.#enqueue(async () => this.#import === null && await this.#discard());
    return "declined";
  }
}
