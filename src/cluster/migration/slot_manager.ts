// Maintains a node's slot table and, on the primary, runs slot migrations against its store.
import { rangesOf, slotCount, slotMask, slotOf, type SlotRange } from "../../bytes/slots.ts";
import { type Clock, fromWallMs, toWallMs } from "../../clock.ts";
import { counted } from "../../config/counted.ts";
import { SLOT_HOLD_MS_MAX } from "../../limits.ts";
import type { EffectRecorder } from "../../persistence/effect_recorder.ts";
import type { SlotRoutes } from "../../process/slot_routes.ts";
import type { Shard } from "../../store/store.ts";
import type { Ring } from "../../wal/ring.ts";
import { sleep } from "../../runtime/sleep.ts";
import { type AdoptionOptions, DefinitionAdoption } from "./definition_adoption.ts";
import { definitionsOf } from "./definitions.ts";
import { type Importer, IncomingMigration } from "./incoming_migration.ts";
import { KeyCopy, type KeyCopyOptions } from "./key_copy.ts";
import {
  type MigrationRequest,
  type MigrationResponse,
  REQUEST_OVERHEAD_BYTES,
} from "./migration_messages.ts";
import { OutgoingMigration, type OutgoingOptions, type SlotCopy } from "./outgoing_migration.ts";
import { type ImportOptions, SlotImport } from "./slot_import.ts";
import { deleteSlotKeys } from "./slot_keys.ts";
import { SlotOwners } from "./slot_owners.ts";
import { noteRecord, type SlotRecord, SlotTable, type SlotTableEntry } from "./slot_table.ts";
import { StrayKeys } from "./stray_keys.ts";

/** Commands are paused for the handover once at most this many bytes remain to be copied. */
const HELD_BYTES_MAX = 65_536;
/** Commands are also paused if the copy has not caught up with the writes after this long. */
const CATCH_UP_MS_MAX = 5000;
/** The interval at which a copy repeats the offer of its tables. */
const OFFER_MS = 2000;
export const NOT_PRIMARY = "this node is not the primary of its shard group";

export interface SlotManagerOptions
  extends
    Omit<ImportOptions, "slots" | "adopt" | "hasSpace" | "drain">,
    Pick<KeyCopyOptions, "scan">,
    Pick<OutgoingOptions, "offerTables">,
    Omit<AdoptionOptions, "store"> {
  readonly slotRoutes: SlotRoutes;
  readonly ring: Ring;
  /** Logs the cluster thread's own changes. */
  readonly effects: EffectRecorder;
  readonly clock: Clock;
  readonly recordBytesMax: number;
  /** Changes whenever the catalog does. */
  catalogVersion(): number;
  log(record: SlotRecord): Promise<boolean>;
  ask(group: number, request: MigrationRequest): Promise<MigrationResponse | null>;
  /** Returns why the nodes of a group cannot hold this group's keys, or null. */
  refusalToSend(group: number): string | null;
  serverLog(level: "info" | "warning", text: string): void;
}

export class SlotManager {
  readonly #options: SlotManagerOptions;
  readonly #owners: SlotOwners;
  readonly #strayKeys: StrayKeys;
  /** For each import, the time from which its keys must not expire here. */
  readonly #expiryHolds = new Map<SlotImport, number>();
  #adoption!: DefinitionAdoption;
  #incoming: IncomingMigration | null = null;
  #outgoing: OutgoingMigration | null = null;
  /** Changes whenever the node becomes primary or steps down. */
  #term = 0;

  constructor(options: SlotManagerOptions) {
    this.#options = options;
    this.#owners = new SlotOwners(options.group, options.slotRoutes);
    this.#strayKeys = new StrayKeys(options, this.#owners.table);
  }

  get entries(): SlotTableEntry[] {
    return this.#owners.table.entries;
  }

  get slotsByGroup(): ReadonlyMap<number, readonly SlotRange[]> {
    return this.#owners.slotsByGroup;
  }

  /** Keys that expire after this time must stay: an imported change may extend their TTL. */
  get expiryHoldMs(): number {
    return Math.min(...this.#expiryHolds.values());
  }

  /** Loads the slot table of a snapshot, or the initial table if `entries` is null. */
  load(entries: readonly SlotTableEntry[] | null): void {
    this.#options.slotRoutes.endTenures();
    this.#owners.load(entries);
    this.#strayKeys.reset(this.#owners.table);
  }

  /** Applies a committed record of this group's log. */
  apply(record: SlotRecord): void {
    const { store, isPrimary } = this.#options;
    // The primary has ended the leases before the import.
    if (record.step === "take" && !isPrimary()) {
      for (const shard of store.shards) this.#endLeases(shard, record.slots);
    }
    this.#owners.apply(record);
    if (record.forfeited !== undefined) this.#strayKeys.scanSoon();
  }

  /**
   * Ends the leases on keys of arriving slots. Such a lease dates from before its slot moved
   * away, so it has missed the other group's changes to its key.
   */
  #endLeases(shard: Shard, slots: readonly SlotRange[]): void {
    const { store } = this.#options;
    const mask = slotMask(slots);
    store.lockRead(shard);
    store.leases.endSelected(shard, (key) => mask[slotOf(key)] !== 0);
    store.unlockRead(shard);
  }

  /** Receives another group's slot table. */
  onSlotTable(group: number, entries: readonly SlotTableEntry[]): void {
    const { isPrimary, log, serverLog } = this.#options;
    const forfeited = this.#owners.setOtherTable(group, entries);
    if (forfeited.length === 0 || !isPrimary()) return;
    serverLog(
      "warning",
      `group ${group} took ${counted(slotCount(forfeited), "slot")} in a migration that this ` +
        "group's log has lost: giving them up",
    );
    void log(noteRecord({ forfeited }));
  }

  /** Call several times a second while the node serves clients. */
  tick(): void {
    if (this.#options.slotRoutes.takeStrayKeyDrop()) void this.#dropStrayKeys();
    this.#strayKeys.tick();
    this.#incoming?.expire();
  }

  // ---- on the primary ---------------------------------------------------------------------------

  becomePrimary(): void {
    this.#term++;
    const { group, slotRoutes, clock, store, log } = this.#options, owners = this.#owners;
    const isPrimary = this.inTerm();
    this.#adoption = new DefinitionAdoption(this.#options, () => owners.table.ownsNone);
    const shared = {
      slotTable: owners.table,
      isPrimary,
      // Log nothing after a demotion. It interrupts the deletion of slots, and the next record
      // would claim that the deletion had finished.
      log: (record: SlotRecord) => isPrimary() ? log(record) : Promise.resolve(false),
      remove: async (slots: readonly SlotRange[]) => {
        const mask = slotMask(slots);
        await this.#deleteSlots(isPrimary, (slot) => mask[slot] !== 0);
      },
    };
    const incoming = this.#incoming = new IncomingMigration({
      ...shared,
      areEmpty: (slots) => this.#strayKeys.areAbsentFrom(slots),
      open: (request) => this.#startImport(request, isPrimary),
      nowMs: () => performance.now(),
    });
    const outgoing = this.#outgoing = new OutgoingMigration({
      ...shared,
      group,
      ask: (peer, request) => this.#ask(peer, request),
      oldestMs: () => toWallMs(slotRoutes.oldestClockMs),
      clockMs: () => toWallMs(clock.nowMs()),
      bytesPerSlot: () => store.uncompressedBytes() / owners.table.heldCount,
      offerTables: this.#options.offerTables,
      copy: (slots, peer) => this.#startSlotCopy(slots, peer, isPrimary),
      hold: (slots) => this.#hold(slots, isPrimary),
      release: (taken) => {
        if (isPrimary()) owners.release(taken);
      },
      randomId: () => crypto.randomUUID(),
      pause: sleep,
    });
    owners.startTerm();
    this.#strayKeys.scanSoon();
    void incoming.ready.then(() => outgoing.run());
  }

  stepDown(): void {
    this.#term++;
    this.#incoming = this.#outgoing = null;
    this.#options.batcher.watchers.clear();
    this.#expiryHolds.clear();
    this.#owners.release(null);
  }

  /** Answers another group's primary. Null if this node is not primary. */
  async answer(request: MigrationRequest): Promise<MigrationResponse | null> {
    if (this.#options.settings.isHeld) await this.#afterSwitchOver();
    // A flush, which invalidates the import, is noticed when its record leaves the ring.
    if (request.type === "take") await this.#drain();
    if (this.#incoming === null) return null;
    // A key that has expired at the source must not return if this group's clock is behind.
    if (request.type === "take") this.#options.clock.raise(fromWallMs(request.clockMs));
    return await this.#incoming.answer(request);
  }

  /** Starts to migrate slots to the group `peer`. Returns an error message, or null. */
  async offer(slots: readonly SlotRange[], peer: number): Promise<string | null> {
    const { group, log, isPrimary, refusalToSend } = this.#options;
    if (!isPrimary()) return NOT_PRIMARY;
    if (peer === group) return "a shard group cannot migrate slots to itself";
    const refusal = refusalToSend(peer);
    if (refusal !== null) return refusal;
    // Repeating an offer is harmless.
    const { table } = this.#owners, wanted = slotMask(slots);
    const left = rangesOf((slot) => wanted[slot] !== 0 && table.peerOf(slot) !== peer);
    if (left.length === 0) return null;
    const record = { step: "offer", slots: left, peer, move: 0 } as const;
    if (!SlotTable.from(this.entries).apply(record)) {
      return "this shard group does not own all of these slots, or is already migrating them";
    }
    return await log(record) ? null : NOT_PRIMARY;
  }

  /** Cancels the migrations to the group `peer`, or to all for 0. Returns an error, or null. */
  async cancel(peer: number): Promise<string | null> {
    return await this.#outgoing?.cancel(peer) ? null : NOT_PRIMARY;
  }

  /**
   * Sets whether the group is retired, and so accepts no slots. Returns an error message, or null.
   */
  async setRetired(isRetired: boolean): Promise<string | null> {
    if (this.#incoming !== null && this.#owners.table.isRetired === isRetired) return null;
    return await this.#incoming?.setRetired(isRetired) ? null : NOT_PRIMARY;
  }

  /** Returns a test for whether the node is still primary in the current term. */
  inTerm(): () => boolean {
    const term = this.#term;
    return () => this.#term === term && this.#options.isPrimary();
  }

  /** Starts a copy of these slots, or of everything. It collects changes until `stopWatching()`. */
  startCopy(slots: readonly SlotRange[] | null): { copy: KeyCopy; stopWatching(): void } {
    const { scan, recordBytesMax, batcher } = this.#options;
    batcher.drain();
    const copy = new KeyCopy({
      slots,
      scan,
      pieceBytesMax: recordBytesMax - REQUEST_OVERHEAD_BYTES,
    });
    batcher.watchers.add(copy);
    return { copy, stopWatching: () => void batcher.watchers.delete(copy) };
  }

  /** Treats a destination as unreachable while it has an older node, which may join after the offer. */
  #ask(peer: number, request: MigrationRequest): Promise<MigrationResponse | null> {
    const { ask, refusalToSend } = this.#options;
    const isCopying = request.type === "begin" || request.type === "put";
    return isCopying && refusalToSend(peer) !== null ? Promise.resolve(null) : ask(peer, request);
  }

  /**
   * Waits while a switch-over is running. It needs everything committed, so migrations must not
   * write meanwhile.
   */
  async #afterSwitchOver(): Promise<void> {
    while (this.#options.settings.isHeld) await sleep(1);
  }

  async #drain(): Promise<void> {
    const { ring: { tail }, batcher, isPrimary } = this.#options;
    while (isPrimary() && !batcher.drain(tail)) await sleep(0);
  }

  async #dropStrayKeys(): Promise<void> {
    const { table } = this.#owners, isInTerm = this.inTerm();
    // Drop only slots that were reported, so the operator has had the chance to export them.
    const isStray = (slot: number) =>
      table.isForeign(slot) && this.#options.slotRoutes.hasStrayKeys(slot);
    const count = await this.#deleteSlots(isInTerm, isStray);
    this.#options.serverLog("warning", `dropped ${counted(count, "stray key")} on request`);
    this.#strayKeys.scanSoon();
  }

  /** Returns the number of keys deleted. */
  #deleteSlots(mayContinue: () => boolean, isSelected: (slot: number) => boolean): Promise<number> {
    // A shorter pause would delay the commits of clients' writes.
    const pause = () => sleep(0).then(() => this.#afterSwitchOver());
    return deleteSlotKeys({ ...this.#options, isSelected, mayContinue, pause });
  }

  #startSlotCopy(slots: readonly SlotRange[], peer: number, isPrimary: () => boolean): SlotCopy {
    const { store, settings, catalog, catalogVersion, serverLog, offerTables } = this.#options;
    const offers = setInterval(() => offerTables(slots, peer), OFFER_MS);
    let started: ReturnType<SlotManager["startCopy"]> | null = null, hasEnded = false;
    store.ruleState.countMigration(1);
    const openGate = store.renameGate.close();
    let definedVersion = "", catchUpEndsAtMs = Infinity, isDrained = false;
    const next = async (isHeld: boolean) => {
      // A command that has not seen the migration logs a key that becomes transient as deleted.
      // The copy must not contain that effect, nor a rename.
      if (started === null && !await this.#drainRunningCommands(isPrimary)) return undefined;
      const { copy } = started ??= this.startCopy(slots);
      copy.check();
      const version = `${store.functions.changes} ${store.searches.changes} ${catalogVersion()}`;
      if (version !== definedVersion) {
        definedVersion = version;
        copy.addHeader(JSON.stringify(definitionsOf(store, settings.databaseTable(), catalog())));
      }
      if (!copy.isScanSent) return await copy.next();
      catchUpEndsAtMs = Math.min(catchUpEndsAtMs, performance.now() + CATCH_UP_MS_MAX);
      const isClose = copy.backlogBytes <= HELD_BYTES_MAX || performance.now() > catchUpEndsAtMs;
      if (isHeld ? copy.backlogBytes > 0 : !isClose) return await copy.next();
      if (isDrained) return null;
      // The destination answers an empty piece once it has logged all earlier pieces. Wait for that
      // answer now, before clients' commands are paused.
      isDrained = true;
      return new Uint8Array(0);
    };
    return {
      next: (isHeld) =>
        next(isHeld).catch(({ message }: Error) =>
          void serverLog("warning", `restarting a slot migration: ${message}`)
        ),
      end: () => {
        if (hasEnded) return;
        hasEnded = true;
        clearInterval(offers);
        store.ruleState.countMigration(-1);
        openGate();
        started?.stopWatching();
        started?.copy.close();
      },
    };
  }

  /**
   * Pauses commands for these slots, and waits until the copy has the changes of all running
   * commands. Returns false on a timeout or a demotion. The changes need not be committed yet,
   * because the `give` record commits only after them.
   */
  async #hold(slots: readonly SlotRange[], isPrimary: () => boolean): Promise<boolean> {
    if (!isPrimary()) return false;
    this.#owners.hold(slots);
    return await this.#drainRunningCommands(isPrimary);
  }

  /**
   * Waits until the effects of all running commands have left the ring. Returns false on a
   * timeout or a demotion.
   */
  async #drainRunningCommands(isPrimary: () => boolean): Promise<boolean> {
    const { slotRoutes, ring, batcher, send } = this.#options;
    const endMs = performance.now() + SLOT_HOLD_MS_MAX;
    const runs = slotRoutes.runs();
    let tail: number | null = null;
    for (; isPrimary() && performance.now() < endMs; await sleep(1)) {
      if (!slotRoutes.hasPassed(runs)) continue;
      tail ??= ring.tail;
      batcher.drain();
      send();
      if (((ring.head - tail) | 0) >= 0) return true;
    }
    return false;
  }

  #startImport(request: MigrationRequest & { type: "begin" }, isPrimary: () => boolean): Importer {
    const { store, locks, ring, batcher, send, serverLog } = this.#options;
    const { slots, from, oldestMs } = request;
    // Drain first, so that an earlier attempt's deletions are not mistaken for evictions.
    batcher.drain();
    const adoption = this.#adoption;
    const slotImport = new SlotImport({
      ...this.#options,
      slots,
      adopt: (definitions, databases) => adoption.adopt(from, definitions, databases),
      isPrimary,
      hasSpace: () => ring.hasSpace,
      drain: () => this.#drain(),
    });
    batcher.watchers.add(slotImport);
    this.#expiryHolds.set(slotImport, fromWallMs(oldestMs));
    const leased = store.shards.filter((shard) => store.leases.countIn(shard) > 0);
    const leasesEnded = locks.run(leased, "read", () => {
      for (const shard of leased) this.#endLeases(shard, slots);
    });
    return {
      put: (bytes) =>
        leasesEnded.then(() => slotImport.put(bytes))
          .catch(({ message }: Error) => void (slotImport.error = message)),
      isValid: () => {
        if (isPrimary()) batcher.drain();
        send();
        const { error } = slotImport;
        if (error !== null) {
          serverLog("warning", `cannot import slots from group ${from}: ${error}`);
        }
        return error === null;
      },
      close: () => {
        batcher.watchers.delete(slotImport);
        this.#expiryHolds.delete(slotImport);
        adoption.end(from);
      },
    };
  }
}
