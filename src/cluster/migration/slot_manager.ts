// Maintains a node's slot table and, on the primary, runs slot migrations against its store.
import { rangesOf, type SlotRange, slotsOf } from "../../bytes/slots.ts";
import type { Clock } from "../../clock.ts";
import { counted } from "../../config/counted.ts";
import { SLOT_HOLD_MS_MAX } from "../../limits.ts";
import type { EffectRecorder } from "../../persistence/effect_recorder.ts";
import type { EntryLoader } from "../../persistence/entry_loader.ts";
import type { KeyName } from "../../persistence/snapshot_writer.ts";
import type { SlotBoard } from "../../process/slot_board.ts";
import type { Store } from "../../store/store.ts";
import type { DiskFile } from "../../wal/disk/disk_seam.ts";
import type { Ring } from "../../wal/ring.ts";
import type { Batcher } from "../replication/batcher.ts";
import { sleep } from "../replication/sleep.ts";
import { DirtyKeys } from "./dirty_keys.ts";
import { IncomingMigration } from "./incoming_migration.ts";
import type { MigrationRequest, MigrationResponse } from "./migration_messages.ts";
import { OutgoingMigration, type SlotCopy } from "./outgoing_migration.ts";
import { importSlots } from "./slot_import.ts";
import { SlotOwners } from "./slot_owners.ts";
import { BulkDelete, keyOf } from "../../keyspace/bulk_delete.ts";
import { slotOf } from "../../bytes/slots.ts";
import { type SlotRecord, SlotTable, type SlotTableEntry } from "./slot_table.ts";
import { StrayKeys } from "./stray_keys.ts";

/** Commands are paused for the last round once no more than this many keys are dirty. */
const KEYS_HELD_MAX = 1000;
/** More rounds do not help if keys change as fast as they are copied. */
const ROUNDS_MAX = 5;
/** Imported WAL records, of about 1 MB each, that may wait for the log. */
const RECORDS_AHEAD_MAX = 4;
const POLL_MS = 5;

/** Carries keys from one shard group to another. `send` and `receive` throw on failure. */
export interface SlotTransfer {
  /** Uploads all keys of the slots, or only the given ones. Returns a manifest for `receive`. */
  send(slots: readonly SlotRange[], keys: readonly KeyName[] | null): Promise<Uint8Array>;
  /** Downloads a partial snapshot. The file exists only during `use`. */
  receive<Result>(manifest: Uint8Array, use: (file: DiskFile) => Promise<Result>): Promise<Result>;
  /** Deletes an upload. */
  drop(manifest: Uint8Array): void;
}

export interface SlotManagerOptions {
  readonly group: number;
  readonly board: SlotBoard;
  readonly store: Store;
  readonly ring: Ring;
  readonly batcher: Batcher;
  readonly loader: EntryLoader;
  /** Logs the cluster thread's own changes. */
  readonly effects: EffectRecorder;
  readonly clock: Clock;
  readonly transfer: SlotTransfer;
  readonly isPrimary: () => boolean;
  /** See ImportTarget. */
  evictFor(bytes: number): void;
  log(record: SlotRecord): Promise<boolean>;
  ask(group: number, request: MigrationRequest): Promise<MigrationResponse | null>;
  say(level: "info" | "warning", text: string): void;
}

export class SlotManager {
  readonly #options: SlotManagerOptions;
  readonly #owners: SlotOwners;
  readonly #strayKeys: StrayKeys;
  /** One for each outgoing copy in progress. */
  readonly #dirtyKeys = new Set<DirtyKeys>();
  #incoming: IncomingMigration | null = null;
  /** Changes whenever the node becomes primary or steps down. */
  #term = 0;

  constructor(options: SlotManagerOptions) {
    this.#options = options;
    this.#owners = new SlotOwners(options.group, options.board);
    this.#strayKeys = new StrayKeys(options, this.#owners.table);
  }

  get entries(): SlotTableEntry[] {
    return this.#owners.table.entries;
  }

  get slotsByGroup(): ReadonlyMap<number, readonly SlotRange[]> {
    return this.#owners.slotsByGroup;
  }

  /** Takes the slot table of a snapshot, or the initial one for null. */
  load(entries: readonly SlotTableEntry[] | null): void {
    this.#owners.load(entries);
    this.#strayKeys.reset(this.#owners.table);
  }

  /** Applies a committed record of this group's log. */
  apply(record: SlotRecord): void {
    this.#owners.apply(record);
  }

  /** Receives another group's slot table. */
  onSlotTable(group: number, entries: readonly SlotTableEntry[]): void {
    this.#owners.setOtherTable(group, entries);
  }

  /** Call several times a second while the node serves clients. */
  tick(): void {
    if (this.#options.board.takeStrayKeyDrop()) void this.#dropStrayKeys();
    this.#strayKeys.tick();
  }

  // ---- on the primary ----------------------------------------------------------------------------

  becomePrimary(): void {
    this.#term++;
    const { group, log, ask } = this.#options, owners = this.#owners, isPrimary = this.#inTerm();
    const shared = {
      slotTable: owners.table,
      isPrimary,
      // A removal stops when the term ends, so the record that follows it must not be logged.
      log: (record: SlotRecord) => isPrimary() ? log(record) : Promise.resolve(false),
      remove: async (slots: readonly SlotRange[]) => {
        const all = new Set(slotsOf(slots));
        await this.#deleteSlots(isPrimary, (slot) => all.has(slot));
      },
    };
    const incoming = this.#incoming = new IncomingMigration({
      ...shared,
      areEmpty: (slots) => this.#strayKeys.areAbsentFrom(slots),
      put: (manifest) => this.#import(manifest, isPrimary),
    });
    const outgoing = new OutgoingMigration({
      ...shared,
      group,
      ask,
      copy: (slots) => this.#copy(slots),
      hold: (slots) => this.#hold(slots),
      release: (taken) => owners.release(taken),
      randomId: () => crypto.randomUUID(),
      pause: sleep,
    });
    owners.startTerm();
    this.#watchChanges(incoming);
    this.#strayKeys.scanSoon();
    void incoming.cleanUp().then(() => outgoing.run());
  }

  stepDown(): void {
    this.#term++;
    this.#incoming = null;
    this.#options.batcher.watch = null;
  }

  /** Answers another group's primary. Null if this node is not primary. */
  async answer(request: MigrationRequest): Promise<MigrationResponse | null> {
    const { ring, isPrimary } = this.#options, { tail } = ring;
    // A flush that aborts the import is noticed only when its record leaves the ring.
    while (!ring.isSynced(tail)) {
      if (!isPrimary()) return null;
      await sleep(POLL_MS);
    }
    return await this.#incoming?.answer(request) ?? null;
  }

  /** Starts to migrate slots to the group `peer`. Returns an error message, or null. */
  async offer(slots: readonly SlotRange[], peer: number): Promise<string | null> {
    const { group, log, isPrimary } = this.#options;
    if (!isPrimary()) return "this node does not lead its group: ask the primary";
    if (peer === group) return "the group has these slots itself";
    // Repeating an offer is harmless.
    const { table } = this.#owners, wanted = new Set(slotsOf(slots));
    const left = rangesOf((slot) => wanted.has(slot) && table.peerOf(slot) !== peer);
    if (left.length === 0) return null;
    const record = { step: "offer", slots: left, peer, move: 0 } as const;
    if (!SlotTable.from(this.entries).apply(record)) {
      return "the group does not have all of these slots, or moves them already";
    }
    return await log(record) ? null : "this node does not lead its group any more";
  }

  /** Returns a test for whether the node is still primary in the current term. */
  #inTerm(): () => boolean {
    const term = this.#term;
    return () => this.#term === term && this.#options.isPrimary();
  }

  async #dropStrayKeys(): Promise<void> {
    const { table } = this.#owners, mayGoOn = this.#inTerm();
    // Only what has been reported, and so could be exported.
    const isStray = (slot: number) =>
      table.isForeign(slot) && this.#options.board.hasStrayKeys(slot);
    const count = await this.#deleteSlots(mayGoOn, isStray);
    this.#options.say("warning", `dropped ${counted(count, "stray key")} on request`);
    this.#strayKeys.scanSoon();
  }

  /** Returns the number of keys deleted. */
  async #deleteSlots(
    mayContinue: () => boolean,
    isGone: (slot: number) => boolean,
  ): Promise<number> {
    const yieldTurn = () => new Promise<void>((resolve) => setTimeout(resolve, 0));
    const deletion = new BulkDelete({ ...this.#options, notifies: false, yieldTurn, mayContinue });
    await deletion.deleteAll((shard, ref) => isGone(slotOf(keyOf(shard, ref))));
    return deletion.count;
  }

  /** Tracks dirty keys for outgoing copies, and flushes, which abort an import. */
  #watchChanges(incoming: IncomingMigration): void {
    const flushes = new DirtyKeys([]);
    this.#options.batcher.watch = (bytes, start, end) => {
      for (const dirtyKeys of this.#dirtyKeys) dirtyKeys.scan(bytes, start, end);
      if (incoming.slots.length === 0) return;
      flushes.scan(bytes, start, end);
      if (flushes.isFlushed) incoming.abort();
      flushes.isFlushed = false;
    };
  }

  #copy(slots: readonly SlotRange[]): SlotCopy {
    const { transfer, say } = this.#options, dirty = new DirtyKeys(slots), sent: Uint8Array[] = [];
    this.#dirtyKeys.add(dirty);
    const next = async (isHeld: boolean) => {
      if (dirty.isFlushed) return undefined;
      const isFirst = sent.length === 0, areFew = dirty.count <= KEYS_HELD_MAX;
      if (!isFirst && (isHeld ? dirty.count === 0 : areFew || sent.length > ROUNDS_MAX)) {
        return null;
      }
      try {
        const manifest = await transfer.send(slots, isFirst ? null : dirty.take());
        sent.push(manifest);
        return manifest;
      } catch (error) {
        say("warning", `cannot copy slots: ${(error as Error).message}`);
        return undefined;
      }
    };
    return {
      next,
      end: () => {
        this.#dirtyKeys.delete(dirty);
        for (const manifest of sent) transfer.drop(manifest);
      },
    };
  }

  async #hold(slots: readonly SlotRange[]): Promise<boolean> {
    const { board, ring } = this.#options, endMs = performance.now() + SLOT_HOLD_MS_MAX;
    this.#owners.hold(slots);
    const runs = board.runs();
    while (!board.hasPassed(runs)) {
      if (performance.now() > endMs) return false;
      await sleep(1);
    }
    const { tail } = ring;
    while (!ring.isSynced(tail)) {
      if (performance.now() > endMs) return false;
      await sleep(1);
    }
    return true;
  }

  async #import(manifest: Uint8Array, isPrimary: () => boolean): Promise<boolean> {
    const { transfer, loader, batcher, say, evictFor } = this.#options;
    const send = async (record: Uint8Array) => {
      batcher.insert(record);
      while (batcher.insertedCount > RECORDS_AHEAD_MAX && isPrimary()) await sleep(1);
      return isPrimary();
    };
    const target = { loader, send, evictFor, pause: () => sleep(POLL_MS) };
    const error = await transfer.receive(manifest, (file) => importSlots(file, target))
      .catch(({ message }: Error) => message);
    while (batcher.insertedCount > 0 && isPrimary()) await sleep(1);
    if (error !== null) say("warning", `cannot import slots: ${error}`);
    return error === null;
  }
}
