// The background work on tables, which runs on the first worker.
//
// The manifests alone say what should exist. The manager reads them every second and after each change,
// and its parts then bring the files, the memory and the metrics into line with them.
import { SLICE_MS } from "../../commands/context/turns.ts";
import type { FileOrder, ManagerCalls } from "../../commands/tables/manager_requests.ts";
import { ProcessState } from "../../config/settings.ts";
import type { Engine } from "../../engine/engine.ts";
import { runPaced } from "../../runtime/pacing.ts";
import { FileCollector } from "./file_collector.ts";
import { ManifestScan } from "./manifest_scan.ts";
import { Migration } from "./migration.ts";
import { Residence } from "./residence.ts";
import { Rewrites } from "./rewrites.ts";
import { Scrub } from "./scrub.ts";
import { TableFiles } from "./table_files.ts";
import type { TableHost } from "./table_host.ts";
import { TableWatch } from "./table_watch.ts";
import type { WorkerFolder } from "./worker_folder.ts";
import type { WorkerMemory } from "./worker_memory.ts";

export class TableManager implements ManagerCalls, TableHost {
  readonly files: TableFiles;
  readonly #scan: ManifestScan;
  readonly #collector: FileCollector;
  readonly #residence: Residence;
  readonly #rewrites: Rewrites;
  readonly #scrub: Scrub;
  readonly #migration: Migration;
  readonly #watch: TableWatch;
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
    // The files of a load that was taken over, or of a FLUSHALL, may still be in the way.
    await this.update();
    // The load's claim names the files.
    const reservation = await this.files.create(orders, droppableBytes);
    using _reservation = reservation;
    return reservation.spareBytes;
  }

  finish(fileName: string): Promise<void> {
    return this.files.finish(fileName);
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

  async #update(): Promise<void> {
    const { store, services } = this.engine;
    if (services.settings.state !== ProcessState.READY) return;
    const candidates = this.files.unspared();
    const found = await runPaced(this.#scan.read(), {
      sliceMs: SLICE_MS,
      pause: () => services.yieldToClients(),
      // Waiting for a long script's locks would keep this worker from answering SCRIPT KILL.
      isCancelled: () => store.longScripts.hasAny(services.config.workerCount),
    });
    if (found === undefined) return;
    if (services.cluster === null) {
      this.#residence.follow(found.tables);
      this.#rewrites.follow(found.tables);
      this.#scrub.follow(found.tables);
      this.#migration.follow(found.tables);
    }
    this.#watch.follow(found.tables);
    await this.#collector.collect(candidates, found);
  }
}
