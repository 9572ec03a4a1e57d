// The destination side of slot migrations: imports the keys, invisible to clients, and serves them
// once the `take` record is committed. Each source group has its own import.
//
// The slots are marked as importing in the replication log before their first key arrives. Only
// keys of marked slots are ever deleted here: they are copies of keys that the source still has.
import { rangesOf, type SlotRange, SLOTS, slotsOf } from "../../bytes/slots.ts";
import type {
  MigrationAttempt,
  MigrationRequest,
  MigrationResponse,
} from "./migration_messages.ts";
import { noteRecord, type SlotRecord, type SlotTable } from "./slot_table.ts";

/** An import whose source has sent nothing for this long is discarded. */
const IMPORT_IDLE_MS_MAX = 15_000;

/** Receives the keys of one migration attempt. */
export interface Importer {
  /** Stores and logs a piece of the copy. */
  put(bytes: Uint8Array): Promise<void>;
  /** False if a piece has failed, or a flush has deleted imported keys. */
  isValid(): boolean;
  close(): void;
}

export interface IncomingOptions {
  readonly slotTable: SlotTable;
  readonly isPrimary: () => boolean;
  /**
   * Appends to the replication log. True once committed and applied; false if no longer primary.
   */
  log(record: SlotRecord): Promise<boolean>;
  /** Deletes all keys of these slots. */
  remove(slots: readonly SlotRange[]): Promise<void>;
  /** Whether the store has no keys in these slots, which an import could overwrite. */
  areEmpty(slots: readonly SlotRange[]): Promise<boolean>;
  open(request: MigrationRequest & { type: "begin" }): Importer;
  nowMs(): number;
}

interface Import extends MigrationAttempt {
  readonly importer: Importer;
  nextPiece: number;
  activeAtMs: number;
}

type Response = MigrationResponse | null;

/**
 * The key in `#queues` under which `take` requests and retirement are serialized. No group has this
 * number.
 */
const OWNERSHIP_QUEUE = 0;

export class IncomingMigration {
  readonly #options: IncomingOptions;
  /** The running imports, by source group. */
  readonly #imports = new Map<number, Import>();
  /** For each slot, the source group whose keys it may hold; 0 for none. */
  readonly #sources = new Uint16Array(SLOTS);
  /** The last queued task of each source group. Its requests and cleanups run one at a time. */
  readonly #queues = new Map<number, Promise<unknown>>();
  /** Resolves once the keys of an earlier primary's unfinished imports are deleted. */
  readonly ready: Promise<unknown>;

  constructor(options: IncomingOptions) {
    this.#options = options;
    this.ready = this.#cleanUp();
  }

  /**
   * Handles a source's request. Resolves to null if the source should ask again, possibly another
   * node.
   */
  answer(request: MigrationRequest): Promise<Response> {
    return this.#enqueue(request.from, async () => {
      if (request.type === "begin") return await this.#begin(request);
      if (request.type === "put") return await this.#put(request);
      if (request.type === "take") {
        return await this.#enqueue(OWNERSHIP_QUEUE, () => this.#take(request));
      }
      if (this.#imports.get(request.from)?.id === request.id) await this.#discard(request.from);
      return "ok";
    });
  }

  /**
   * Sets whether the group is retired, and so accepts no slots. Resolves to false if the node is no
   * longer primary.
   */
  async setRetired(isRetired: boolean): Promise<boolean> {
    const isLogged = await this.#enqueue(
      OWNERSHIP_QUEUE,
      () => this.#options.log(noteRecord({ isRetired })),
    );
    if (isRetired) { for (const from of this.#imports.keys()) this.#abandon(from); }
    return isLogged === true;
  }

  /** Call periodically. Abandons the imports whose source has gone silent. */
  expire(): void {
    for (const current of this.#imports.values()) {
      if (this.#options.nowMs() - current.activeAtMs < IMPORT_IDLE_MS_MAX) continue;
      current.activeAtMs = Infinity;
      this.#abandon(current.from);
    }
  }

  async #cleanUp(): Promise<void> {
    const { slotTable, log, remove } = this.#options;
    if (slotTable.importing.length === 0) return;
    // A `take` from this node's previous term may still be in flight. Logging a record first
    // ensures that it has been applied before any keys are deleted.
    if (!await log(noteRecord({ importing: slotTable.importing }))) return;
    await remove(slotTable.importing);
    await log(noteRecord({ importing: [] }));
  }

  #enqueue<Result>(queue: number, step: () => Promise<Result>): Promise<Result | null> {
    const last = this.#queues.get(queue) ?? this.ready;
    const result = last.then(() => this.#options.isPrimary() ? step() : null);
    this.#queues.set(queue, result.catch(() => {}));
    return result;
  }

  /** Discards the source's import after its queued requests, unless they start a new import. */
  #abandon(from: number): void {
    const current = this.#imports.get(from);
    void this.#enqueue(from, async () => {
      if ((this.#imports.get(from) ?? current) === current) await this.#discard(from);
    });
  }

  #close(from: number): void {
    this.#imports.get(from)?.importer.close();
    this.#imports.delete(from);
  }

  /** Deletes the keys of the source's unfinished import. Returns false if no longer primary. */
  async #discard(from: number): Promise<boolean> {
    const slots = rangesOf((slot) => this.#sources[slot] === from);
    this.#close(from);
    if (slots.length === 0) return true;
    await this.#options.remove(slots);
    this.#mark(slots, 0);
    return await this.#logMarks();
  }

  #mark(slots: readonly SlotRange[], source: number): void {
    for (const [first, last] of slots) this.#sources.fill(source, first, last + 1);
  }

  #logMarks(): Promise<boolean> {
    return this.#options.log(noteRecord({ importing: rangesOf((i) => this.#sources[i] !== 0) }));
  }

  async #begin(request: MigrationRequest & { type: "begin" }): Promise<Response> {
    const { id, from, slots, move } = request, { slotTable, areEmpty, open, nowMs } = this.#options;
    const isWanted = () => move >= slotTable.nextMove(slots) && slotTable.isAbsent(slots);
    if (slotTable.isRetired) return "retired";
    if (!isWanted()) return "declined";
    if (!await this.#discard(from)) return null;
    const isEmpty = await areEmpty(slots);
    // Another source is importing some of these slots. Abandon both imports. Only one source owns
    // the slots, and it will retry.
    const others = new Set(slotsOf(slots).map((slot) => this.#sources[slot]!));
    others.delete(0);
    for (const other of others) this.#abandon(other);
    if (!isEmpty || others.size > 0 || !isWanted()) return "declined";
    this.#mark(slots, from);
    const current = { id, from, slots, move, nextPiece: 0, activeAtMs: nowMs() };
    this.#imports.set(from, { ...current, importer: open(request) });
    return await this.#logMarks() ? "ok" : null;
  }

  async #put({ id, from, piece, bytes }: MigrationRequest & { type: "put" }): Promise<Response> {
    const current = this.#imports.get(from);
    if (current?.id !== id || piece > current.nextPiece) return "declined";
    // A lower number is a retry after a lost response.
    if (piece === current.nextPiece) {
      current.activeAtMs = Infinity;
      await current.importer.put(bytes);
      current.nextPiece++;
      current.activeAtMs = this.#options.nowMs();
    }
    return current.importer.isValid() ? "ok" : "declined";
  }

  async #take(request: MigrationRequest & { type: "take" }): Promise<Response> {
    const { id, from: peer, slots, move, pieces } = request;
    const { slotTable, log } = this.#options, current = this.#imports.get(peer);
    if (slotTable.hasTaken({ slots, peer, move })) return "taken";
    if (move < slotTable.nextMove(slots)) return "declined";
    // The slots are migrating back before this group has finished handing them over.
    if (!slotTable.isAbsent(slots)) return null;
    const isComplete = current?.id === id && current.nextPiece === pieces &&
      current.move === move && current.importer.isValid() && !slotTable.isRetired;
    // A refusal is logged too: only the real primary can promise never to take the slots.
    if (!await log({ step: isComplete ? "take" : "refuse", slots, peer, move })) return null;
    if (!isComplete) {
      // The source need not wait for the cleanup.
      this.#abandon(peer);
      return "declined";
    }
    this.#close(peer);
    this.#mark(slots, 0);
    return "taken";
  }
}
