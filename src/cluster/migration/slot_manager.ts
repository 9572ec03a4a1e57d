// The slots of a node's group: what its log says of them, who has the others, and moves in both directions while it leads.
import { rangesOf, type SlotRange, SLOTS, slotsOf } from "../../bytes/slots.ts";
import type { Clock } from "../../clock.ts";
import { SLOT_HOLD_MS_MAX } from "../../limits.ts";
import type { EffectRecorder } from "../../persistence/effect_recorder.ts";
import type { EntryLoader } from "../../persistence/entry_loader.ts";
import type { KeyName } from "../../persistence/snapshot_writer.ts";
import { HELD, NO_GROUP, type SlotBoard } from "../../process/slot_board.ts";
import type { Store } from "../../store/store.ts";
import type { DiskFile } from "../../wal/disk/disk_seam.ts";
import type { Ring } from "../../wal/ring.ts";
import type { Batcher } from "../replication/batcher.ts";
import { KeyNotes } from "./dirty_keys.ts";
import { type SlotCopy, SlotGiver } from "./outgoing_migration.ts";
import { importSlots } from "./slot_import.ts";
import {
  type LedgerEntry,
  SLOT_ABSENT,
  SLOT_GIVEN,
  SlotLedger,
  type SlotMove,
  type SlotRecord,
} from "./slot_table.ts";
import type { SlotAnswer, SlotQuestion } from "./migration_messages.ts";
import { removeSlots } from "./slot_removal.ts";
import { SlotTaker } from "./incoming_migration.ts";

/** So few changed keys are copied while commands wait. */
const KEYS_HELD_MAX = 1000;
/** Where keys change as fast as they are copied, another round does not help. */
const ROUNDS_MAX = 5;
/** Groups that were taken in and not sent; each is about 1 MB. */
const GROUPS_AHEAD_MAX = 4;
const PAUSE_MS = 5;

/** How keys get from one group to another. */
export interface SlotTransfer {
  /**
   * Keeps a part of what memory holds where other groups can read it: all keys of the slots, or these alone. Gives what they
   * find it by. Throws if it cannot.
   */
  send(slots: readonly SlotRange[], keys: readonly KeyName[] | null): Promise<Uint8Array>;
  /** Opens what another group has sent, for `use` alone. Throws if it cannot. */
  receive<Result>(note: Uint8Array, use: (file: DiskFile) => Promise<Result>): Promise<Result>;
  /** It is not needed any more. */
  drop(note: Uint8Array): void;
}

export interface KeeperOptions {
  readonly group: number;
  readonly board: SlotBoard;
  readonly store: Store;
  readonly ring: Ring;
  readonly batcher: Batcher;
  readonly loader: EntryLoader;
  /** Records what this thread changes while the node leads. */
  readonly effects: EffectRecorder;
  readonly clock: Clock;
  readonly transfer: SlotTransfer;
  readonly isLeading: () => boolean;
  /** See ImportTarget. */
  makeRoom(bytes: number): void;
  log(record: SlotRecord): Promise<boolean>;
  ask(group: number, question: SlotQuestion): Promise<SlotAnswer | null>;
  say(level: "info" | "warning", text: string): void;
}

const pause = (ms: number) => new Promise<void>((resolve) => setTimeout(resolve, ms));

export class SlotKeeper {
  readonly #options: KeeperOptions;
  #ledger: SlotLedger;
  /** What the primaries of other groups say. */
  readonly #others = new Map<number, SlotLedger>();
  /** Where slots went that this group had: their new owner may not have been heard of yet. */
  readonly #wentTo = new Uint16Array(SLOTS);
  readonly #isHeld = new Uint8Array(SLOTS);
  readonly #isTaken = new Uint8Array(SLOTS);
  #owners = new Uint16Array(SLOTS);
  #taker: SlotTaker | null = null;
  /** Each time that this node leads is another one. */
  #reign = 0;

  constructor(options: KeeperOptions) {
    this.#options = options;
    this.#ledger = new SlotLedger(options.group === 1);
    this.#show();
  }

  get entries(): LedgerEntry[] {
    return this.#ledger.entries;
  }

  /** Memory is that of a snapshot; null: nothing has happened yet. */
  load(entries: readonly LedgerEntry[] | null): void {
    this.#ledger = entries === null
      ? new SlotLedger(this.#options.group === 1)
      : SlotLedger.from(entries);
    this.#show();
  }

  /** A record of the group's log counts. */
  apply(record: SlotRecord): void {
    for (const slot of slotsOf(record.slots)) {
      this.#isTaken[slot] = 0;
      if (record.step === "leave") this.#wentTo[slot] = record.peer;
    }
    this.#ledger.apply(record);
    this.#show();
  }

  /** Another group's primary says which slots it has. */
  hear(group: number, entries: readonly LedgerEntry[]): void {
    this.#others.set(group, SlotLedger.from(entries));
    this.#show();
  }

  /** The slots of each group that has some. */
  get shares(): ReadonlyMap<number, readonly SlotRange[]> {
    const owners = this.#owners, groups = new Set(owners);
    groups.delete(NO_GROUP);
    return new Map(
      [...groups].sort((a, b) => a - b).map((
        group,
      ) => [group, rangesOf((slot) => owners[slot] === group)]),
    );
  }

  // ---- while the node leads -------------------------------------------------------------------------

  lead(): void {
    const reign = ++this.#reign, { group, log, ask } = this.#options, ledger = this.#ledger;
    const isLeading = () => this.#reign === reign && this.#options.isLeading();
    const remove = async (isGone: (slot: number) => boolean) => {
      await removeSlots({ ...this.#options, mayGoOn: isLeading }, isGone);
    };
    const ofSlots = (slots: readonly SlotRange[]) => {
      const all = new Set(slotsOf(slots));
      return (slot: number) => all.has(slot);
    };
    const taker = new SlotTaker({
      ledger,
      isLeading,
      log,
      remove: (slots) => remove(ofSlots(slots)),
      put: (note) => this.#put(note, isLeading),
    });
    this.#taker = taker;
    this.#isTaken.fill(0);
    this.#isHeld.fill(0);
    this.#watch();
    const giver = new SlotGiver({
      group,
      ledger,
      isLeading,
      log,
      ask,
      copy: (slots) => this.#copy(slots),
      hold: (slots) => this.#hold(slots),
      release: (taken) => this.#release(taken),
      remove: (slots) => remove(ofSlots(slots)),
      randomId: () => crypto.randomUUID(),
      pause,
    });
    this.#show();
    void this.#clean(remove, taker).then(() => giver.run());
  }

  yield(): void {
    this.#reign++;
    this.#taker = null;
    this.#options.batcher.watch = null;
  }

  /** What another group's primary asks; null: this node does not lead. */
  async answer(question: SlotQuestion): Promise<SlotAnswer | null> {
    const { ring, isLeading } = this.#options, { tail } = ring;
    // Whether all keys were removed since is known once the ring was read up to here.
    while (!ring.isSynced(tail)) {
      if (!isLeading()) return null;
      await pause(PAUSE_MS);
    }
    return await this.#taker?.answer(question) ?? null;
  }

  /** A person has slots moved to another group; gives why not, or null. */
  async offer(slots: readonly SlotRange[], peer: number): Promise<string | null> {
    const { group, log, isLeading } = this.#options;
    if (!isLeading()) return "this node does not lead its group: ask the primary";
    if (peer === group) return "the group has these slots itself";
    // What was asked for before goes on.
    const ledger = this.#ledger, asked = new Set(slotsOf(slots));
    const left = rangesOf((slot) => asked.has(slot) && ledger.peerOf(slot) !== peer);
    if (left.length === 0) return null;
    const record = { step: "offer", slots: left, peer, move: 0 } as const;
    if (!SlotLedger.from(this.entries).apply(record)) {
      return "the group does not have all of these slots, or moves them already";
    }
    return await log(record) ? null : "this node does not lead its group any more";
  }

  /** Keys of slots that the group does not have: of copies to the primary before. */
  async #clean(
    remove: (isGone: (slot: number) => boolean) => Promise<void>,
    taker: SlotTaker,
  ): Promise<void> {
    const ledger = this.#ledger;
    if (ledger.isWhole) return;
    const isComing = (slot: number) =>
      taker.slots.some(([first, last]) => slot >= first && slot <= last);
    await remove((slot) => ledger.stateOf(slot) === SLOT_ABSENT && !isComing(slot));
  }

  // ---- from here ------------------------------------------------------------------------------------

  /** Copies that are under way. */
  readonly #notes = new Set<KeyNotes>();

  /** Follows what changes: for copies from here, and for those to here, which a flush makes worthless. */
  #watch(): void {
    const all = new KeyNotes([]);
    this.#options.batcher.watch = (bytes, start, end) => {
      for (const notes of this.#notes) notes.note(bytes, start, end);
      if (this.#taker === null || this.#taker.slots.length === 0) return;
      all.note(bytes, start, end);
      if (all.isFlushed) this.#taker.lose();
      all.isFlushed = false;
    };
  }

  #copy(slots: readonly SlotRange[]): SlotCopy {
    const { transfer, say } = this.#options, notes = new KeyNotes(slots), sent: Uint8Array[] = [];
    this.#notes.add(notes);
    const next = async (isHeld: boolean) => {
      if (notes.isFlushed) return undefined;
      const isFirst = sent.length === 0, isLittle = notes.count <= KEYS_HELD_MAX;
      if (!isFirst && (isHeld ? notes.count === 0 : isLittle || sent.length > ROUNDS_MAX)) {
        return null;
      }
      try {
        const note = await transfer.send(slots, isFirst ? null : notes.take());
        sent.push(note);
        return note;
      } catch (error) {
        say("warning", `slots cannot be copied: ${(error as Error).message}`);
        return undefined;
      }
    };
    return {
      next,
      end: () => {
        this.#notes.delete(notes);
        for (const note of sent) transfer.drop(note);
      },
    };
  }

  async #hold(slots: readonly SlotRange[]): Promise<boolean> {
    const { board, ring } = this.#options, endMs = performance.now() + SLOT_HOLD_MS_MAX;
    for (const slot of slotsOf(slots)) this.#isHeld[slot] = 1;
    this.#show();
    const runs = board.runs();
    while (!board.hasPassed(runs)) {
      if (performance.now() > endMs) return false;
      await pause(1);
    }
    const { tail } = ring;
    while (!ring.isSynced(tail)) {
      if (performance.now() > endMs) return false;
      await pause(1);
    }
    return true;
  }

  #release(taken: SlotMove | null): void {
    this.#isHeld.fill(0);
    if (taken !== null) {
      for (const slot of slotsOf(taken.slots)) {
        this.#isTaken[slot] = 1;
        this.#wentTo[slot] = taken.peer;
      }
    }
    this.#show();
  }

  // ---- to here --------------------------------------------------------------------------------------

  async #put(note: Uint8Array, isLeading: () => boolean): Promise<boolean> {
    const { transfer, loader, batcher, say, makeRoom } = this.#options;
    const send = async (group: Uint8Array) => {
      batcher.insert(group);
      while (batcher.insertedCount > GROUPS_AHEAD_MAX && isLeading()) await pause(1);
      return isLeading();
    };
    const target = { loader, send, makeRoom, pause: () => pause(PAUSE_MS) };
    try {
      const problem = await transfer.receive(note, (file) => importSlots(file, target));
      while (batcher.insertedCount > 0 && isLeading()) await pause(1);
      if (problem !== null) say("warning", `slots cannot be taken in: ${problem}`);
      return problem === null;
    } catch (error) {
      say("warning", `slots cannot be taken in: ${(error as Error).message}`);
      return false;
    }
  }

  // ---- who has what ---------------------------------------------------------------------------------

  /** Tells workers, and keeps it for clients of other nodes. */
  #show(): void {
    const { group, board } = this.#options, ledger = this.#ledger;
    this.#owners = Uint16Array.from({ length: SLOTS }, (_, slot) => {
      const state = ledger.stateOf(slot);
      if (state === SLOT_ABSENT) return this.#elsewhere(slot, 1) ?? this.#wentTo[slot]!;
      if (state !== SLOT_GIVEN) return group;
      // A replica learns from the other group that it has taken the slot.
      return this.#isTaken[slot] !== 0
        ? this.#wentTo[slot]!
        : this.#elsewhere(slot, ledger.moveOf(slot)) ?? group;
    });
    board.tell(
      group,
      this.#owners.map((owner, slot) =>
        owner === group && (this.#isHeld[slot] !== 0 || ledger.stateOf(slot) === SLOT_GIVEN)
          ? HELD
          : owner
      ),
    );
  }

  /** The other group that has taken the slot last, by that move or a later one; null: none is known. */
  #elsewhere(slot: number, leastMove: number): number | null {
    let owner: number | null = null, move = leastMove;
    for (const [group, ledger] of this.#others) {
      if (ledger.stateOf(slot) === SLOT_ABSENT || ledger.moveOf(slot) < move) continue;
      owner = group;
      move = ledger.moveOf(slot) + 1;
    }
    return owner;
  }
}
