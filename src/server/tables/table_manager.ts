// The background work on tables, which runs on the first worker.
//
// The manifests alone say what should exist. The manager reads them every second and after each change,
// and its parts then bring the files, the memory and the metrics into line with them.
import { slotMask, type SlotRange } from "../../bytes/slots.ts";
import { SLICE_MS } from "../../commands/context/turns.ts";
import type {
  FileOrder,
  ManagerCalls,
  OfferState,
  VersionFile,
} from "../../commands/tables/manager_requests.ts";
import { ProcessState } from "../../config/settings.ts";
import type { Engine } from "../../engine/engine.ts";
import { runPaced } from "../../runtime/pacing.ts";
import { fileNameOf } from "../../tables/file_format.ts";
import { totalBytesOf } from "../../tables/manifest.ts";
import { LOST_FILE, TableError } from "../../tables/table_error.ts";
import { filesOf, GroupFiles } from "./cluster/group_files.ts";
import { isPrimary } from "./cluster/storage_requests.ts";
import { FileCollector } from "./file_collector.ts";
import { type FoundTables, ManifestScan, type WatchedTable } from "./manifest_scan.ts";
import { Migration } from "./migration.ts";
import { Residence } from "./residence.ts";
import { Rewrites } from "./rewrites.ts";
import { Scrub } from "./scrub.ts";
import { TableFiles } from "./table_files.ts";
import type { TableHost } from "./table_host.ts";
import { TableWatch } from "./table_watch.ts";
import type { WorkerFolder } from "./worker_folder.ts";
import type { WorkerMemory } from "./worker_memory.ts";

/** A cluster's backup renews its hold with each piece that it reads. */
const HOLD_MS = 10_000;

export class TableManager implements ManagerCalls, TableHost {
  readonly files: TableFiles;
  readonly #scan: ManifestScan;
  readonly #collector: FileCollector;
  readonly #residence: Residence;
  readonly #rewrites: Rewrites;
  readonly #scrub: Scrub;
  readonly #migration: Migration;
  readonly #watch: TableWatch;
  /** Null on a standalone server. */
  readonly #group: GroupFiles | null;
  /** Null if the last update could not read the manifests. */
  #found: FoundTables | null = null;
  #lastUpdate: Promise<unknown> = Promise.resolve();
  /** The update that has not begun yet, which further callers share. */
  #nextUpdate: Promise<void> | null = null;

  constructor(
    readonly engine: Engine,
    readonly folder: WorkerFolder,
    readonly memory: WorkerMemory,
    readonly fail: (error: unknown) => void,
    hasRecoveredTables: () => boolean,
  ) {
    this.files = new TableFiles(engine, folder);
    this.#group = engine.services.cluster && new GroupFiles(this);
    this.#scan = new ManifestScan(engine);
    this.#collector = new FileCollector(this);
    this.#residence = new Residence(this);
    this.#rewrites = new Rewrites(this);
    this.#scrub = new Scrub(this);
    this.#watch = new TableWatch(this, this.#rewrites);
    this.#migration = new Migration(this, hasRecoveredTables);
  }

  async create(
    orders: readonly FileOrder[],
    droppableBytes: number,
  ): Promise<number> {
    for (const { fileName } of orders) {
      if (this.#group?.isLost(fileName)) await this.discard(fileName);
    }
    // The files of a load that was taken over, or of a FLUSHALL, may still be in the way.
    await this.update();
    const bytes = totalBytesOf(orders);
    const groupSpareBytes = await this.#group?.checkSpace(bytes, droppableBytes) ?? Infinity;
    if (groupSpareBytes < 0) {
      return Math.min(groupSpareBytes, await this.files.checkSpace(bytes, droppableBytes));
    }
    // The load's claim names the files.
    const reservation = await this.files.create(orders, droppableBytes);
    using _reservation = reservation;
    for (const { fileName } of orders) this.#group?.noteCreated(fileName);
    return Math.min(groupSpareBytes, reservation.spareBytes);
  }

  async checkSpace(bytes: number, droppableBytes: number): Promise<number> {
    await this.update();
    return await this.files.checkSpace(bytes, droppableBytes);
  }

  async finish(fileName: string): Promise<void> {
    if (this.#group?.isLost(fileName)) {
      throw new TableError("another primary has begun the load", LOST_FILE);
    }
    await this.files.finish(fileName);
  }

  async publish(files: readonly VersionFile[], areNew: boolean): Promise<void> {
    if (this.#group !== null) return await this.#group.publish(files, areNew);
    for (const { name, id, willBeServed } of files) {
      if (willBeServed) await this.readIn(fileNameOf(name, id));
    }
  }

  takeOffer(files: readonly VersionFile[], group: number): Promise<OfferState> {
    return this.#group!.takeOffer(files, group);
  }

  async offerSlots(slots: readonly SlotRange[], group: number): Promise<boolean> {
    await this.update();
    if (this.#found === null) return false;
    const mask = slotMask(slots);
    const files = this.#found.tables.filter(({ slot }) => mask[slot] !== 0).flatMap(filesOf);
    return await this.#group!.offerToGroup(files, group);
  }

  isOffered(fileName: string): boolean {
    return this.#group?.downloads.isOffered(fileName) ?? false;
  }

  awaits(fileName: string): boolean {
    return this.#group !== null && !this.files.has(fileName);
  }

  hasLost(table: WatchedTable): boolean {
    const downloads = this.#group?.downloads;
    return downloads !== undefined &&
      filesOf(table).some((file) => downloads.problemOf(file) !== null);
  }

  async settle(database: number, name: string): Promise<void> {
    await this.update();
    await this.#migration.settle(database, name);
    const table = this.#found?.tables.find((it) => it.database === database && it.name === name);
    if (this.#group === null || table === undefined) return;
    for (const { id } of table.manifest.versions) await this.files.check(fileNameOf(name, id));
    await this.update();
    for (const file of filesOf(table)) await this.#group.settle(file);
  }

  async list(): Promise<[string, number, number, number][]> {
    await this.update();
    const tables = (this.#found?.tables ?? []).toSorted((a, b) => a.name < b.name ? -1 : 1);
    return tables.map((
      { name, database, manifest: { versions } },
    ) => [name, database, versions.length, totalBytesOf(versions)]);
  }

  async sweep(database: number, name: string): Promise<void> {
    await this.#migration.sweep(database, name);
  }

  isLost(fileName: string): Promise<boolean> {
    return Promise.resolve(this.#group?.isLost(fileName) ?? false);
  }

  discard(fileName: string): Promise<void> {
    return this.files.discard(fileName);
  }

  readIn(fileName: string): Promise<void> {
    return this.#residence.readIn(fileName);
  }

  async shareIndex(fileName: string): Promise<void> {
    await this.#residence.indexes.read(fileName);
  }

  update(): Promise<void> {
    if (this.#nextUpdate === null) {
      this.#nextUpdate = this.#lastUpdate.then(() => {
        this.#nextUpdate = null;
        return this.#update();
      });
      this.#lastUpdate = this.#nextUpdate.catch(() => {});
    }
    return this.#nextUpdate;
  }

  rewrite(): Promise<void> {
    return this.#rewrites.rewriteNow();
  }

  hold(): Promise<void> {
    this.#collector.holdCount++;
    return Promise.resolve();
  }

  release(): Promise<void> {
    this.#collector.holdCount--;
    return Promise.resolve();
  }

  holdBriefly(): Promise<void> {
    this.#collector.heldUntilMs = performance.now() + HOLD_MS;
    return Promise.resolve();
  }

  async #update(): Promise<void> {
    const { store, services } = this.engine;
    if (services.settings.state !== ProcessState.READY) {
      this.#found = null;
      return;
    }
    const candidates = this.files.unspared();
    const found = await runPaced(this.#scan.read(), {
      sliceMs: SLICE_MS,
      pause: () => services.yieldToClients(),
      // Waiting for a long script's locks would keep this worker from answering SCRIPT KILL.
      isCancelled: () => store.longScripts.hasAny(services.config.workerCount),
    });
    this.#found = found ?? null;
    if (found === undefined) return;
    this.#group?.follow(found);
    this.#residence.follow(found.tables);
    this.#rewrites.follow(isPrimary(services) ? found.tables : []);
    this.#scrub.follow(found.tables);
    this.#migration.follow(found.tables);
    this.#watch.follow(found.tables);
    await this.#collector.collect(candidates, found);
  }
}
