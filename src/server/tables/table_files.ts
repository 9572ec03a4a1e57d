// The inventory of the files of tables, which alone creates, finishes and deletes them.
import fs from "node:fs";
import { dirname } from "node:path";
import type { FileOrder } from "../../commands/tables/manager_requests.ts";
import type { Engine } from "../../engine/engine.ts";
import { UNLINKED_TABLE_FILES_MAX } from "../../limits.ts";
import { awaitInRuntime } from "../../runtime/runtime_work.ts";
import { parseFileName } from "../../tables/file_format.ts";
import { TableError } from "../../tables/table_error.ts";
import { syncDirectoryAt } from "../../wal/disk/disk.ts";
import { isInMemory } from "../../wal/disk/disk_space.ts";
import { giveMemory, takeMemory, unitsOf } from "./table_memory.ts";
import { spaceLeftBy, type SpaceUse } from "./table_space.ts";
import { type FileEvent, partialNameOf, type WorkerFolder } from "./worker_folder.ts";

const SECTOR_BYTES = 512;
/** A worker may be busy with a long script. */
const EVENT_TIMEOUT_MS = 60_000;

export interface Reservation extends Disposable {
  /** See `ManagerCalls.create()`. */
  readonly spareBytes: number;
}

interface Entry {
  readonly bytes: number;
  /** Whether it counts against `maxmemory`. */
  readonly isInMemory: boolean;
  /** It is open until the file is finished. */
  partial: Deno.FsFile | null;
  finishing: Promise<void> | null;
  /** The tasks that keep the collector from it. */
  sparedCount: number;
}

export class TableFiles {
  readonly #engine: Engine;
  readonly #path: string | null;
  readonly #entries = new Map<string, Entry>();
  /** One reservation is made at a time. */
  #lastCreation: Promise<unknown> = Promise.resolve();

  constructor(engine: Engine, { path }: WorkerFolder) {
    this.#engine = engine;
    this.#path = path;
  }

  /** The length of all files, including what has yet to be written. */
  get bytes(): number {
    return this.#entries.values().reduce((sum, { bytes }) => sum + bytes, 0);
  }

  /** Whether a file is finished, and has this length if one is given. */
  has(fileName: string, bytes?: number): boolean {
    const entry = this.#entries.get(fileName);
    return entry?.partial === null && entry.bytes === (bytes ?? entry.bytes);
  }

  /** Returns the ID and the final length of each file. */
  versions(): { id: string; bytes: number }[] {
    return Array.from(this.#entries, ([fileName, { bytes }]) => ({
      id: parseFileName(fileName)!.id,
      bytes,
    }));
  }

  /** Returns the present path of a file that is not temporary. */
  pathOf(fileName: string): string {
    return `${this.#path}/${this.has(fileName) ? fileName : partialNameOf(fileName)}`;
  }

  /** Finds the files of an earlier run. */
  async list(): Promise<void> {
    const path = this.#path;
    if (path === null) return;
    const inMemory = isInMemory(path);
    for (const fileName of await awaitInRuntime(fs.promises.readdir(path))) {
      if (parseFileName(fileName) === null) continue;
      const { size: bytes = 0 } = fs.statSync(`${path}/${fileName}`, { throwIfNoEntry: false }) ??
        {};
      if (inMemory) this.#engine.store.account.addTableFiles(unitsOf(bytes));
      const entry = { bytes, isInMemory: inMemory, partial: null, sparedCount: 0 };
      this.#entries.set(fileName, { ...entry, finishing: Promise.resolve() });
    }
  }

  /** Returns the files that no task spares, and whether each is finished. */
  unspared(): Map<string, boolean> {
    const found = this.#entries.entries().filter(([, { sparedCount }]) => sparedCount === 0);
    return new Map(found.map(([fileName, { partial }]) => [fileName, partial === null]));
  }

  /** Keeps the collector from an existing file until the result is disposed. */
  spare(fileName: string): Disposable {
    const entry = this.#entries.get(fileName) ?? { sparedCount: 0 };
    entry.sparedCount++;
    return { [Symbol.dispose]: () => void entry.sparedCount-- };
  }

  /** See `ManagerCalls`. The files are spared until the result is disposed. */
  create(
    orders: readonly FileOrder[],
    droppableBytes: number = 0,
  ): Promise<Reservation> {
    const created = this.#lastCreation.then(() => this.#create(orders, droppableBytes));
    this.#lastCreation = created.catch(() => {});
    return created;
  }

  async finish(fileName: string): Promise<void> {
    const entry = this.#entries.get(fileName);
    if (entry === undefined) throw new TableError("the version's file was deleted");
    using _spared = this.spare(fileName);
    entry.finishing ??= this.#finish(fileName, entry);
    await entry.finishing;
  }

  /** See `PeerCalls`. */
  async checkSpace(bytes: number, droppableBytes: number): Promise<number> {
    return (await this.#chooseFolder(bytes, droppableBytes))[1];
  }

  /** Gives a finished file another name, and replaces any file that has it. */
  async rename(from: string, to: string): Promise<void> {
    const path = this.#path!;
    await this.discard(to);
    try {
      await awaitInRuntime(fs.promises.rename(`${path}/${from}`, `${path}/${to}`));
    } catch (error) {
      throw new TableError(`the version's file cannot be renamed: ${(error as Error).message}`);
    }
    const replaced = this.#entries.get(to);
    this.#entries.set(to, { ...this.#entries.get(from)!, sparedCount: 0 });
    this.#entries.delete(from);
    if (replaced === undefined) return;
    if (replaced.isInMemory) giveMemory(this.#engine, replaced.bytes);
    await this.#report({ kind: "deleted", fileName: to });
  }

  /** Forgets a finished file that someone else has deleted. */
  async check(fileName: string): Promise<void> {
    if (this.has(fileName) && !fs.existsSync(this.pathOf(fileName))) await this.delete(fileName);
  }

  /** Deletes a file, unless it is finished. */
  async discard(fileName: string): Promise<void> {
    if (this.#entries.get(fileName)?.partial) await this.delete(fileName);
  }

  async delete(fileName: string): Promise<void> {
    const entry = this.#entries.get(fileName);
    if (entry === undefined) return;
    this.#entries.delete(fileName);
    entry.partial?.[Symbol.dispose]();
    await this.#report({ kind: "deleted", fileName });
    for (const name of this.#path === null ? [] : [partialNameOf(fileName), fileName]) {
      await awaitInRuntime(fs.promises.rm(`${this.#path}/${name}`, { force: true })).catch(
        ({ message }: Error) =>
          this.#engine.services.log("warning", `cannot delete ${name}: ${message}`),
      );
    }
    if (entry.isInMemory) giveMemory(this.#engine, entry.bytes);
  }

  async #create(
    orders: readonly FileOrder[],
    droppableBytes: number,
  ): Promise<Reservation> {
    if (orders.some(({ fileName }) => this.#entries.has(fileName))) {
      throw new TableError("the table already has a file with this ID");
    }
    if (this.#path === null && this.#entries.size + orders.length > UNLINKED_TABLE_FILES_MAX) {
      throw new TableError(
        `without persistence, all tables together keep at most ${UNLINKED_TABLE_FILES_MAX} versions`,
      );
    }
    const bytes = orders.reduce((sum, order) => sum + order.bytes, 0);
    const [folder, spareBytes] = await this.#chooseFolder(bytes, droppableBytes);
    const spared = new DisposableStack();
    try {
      for (const order of spareBytes < 0 ? [] : orders) {
        spared.use(await this.#createFile(folder, order));
      }
    } catch (error) {
      for (const { fileName } of orders) await this.delete(fileName);
      if (error instanceof TableError) throw error;
      throw new TableError(`the version's file cannot be created: ${(error as Error).message}`);
    }
    return { spareBytes, [Symbol.dispose]: () => spared.dispose() };
  }

  /** Takes the first folder with space, and throws the refusal of the first if there is none. */
  async #chooseFolder(bytes: number, droppableBytes: number): Promise<[string, number]> {
    // The folder of a cluster's node may have been wiped.
    if (this.#path !== null) {
      await awaitInRuntime(fs.promises.mkdir(this.#path, { recursive: true, mode: 0o700 })).catch(
        () => {},
      );
    }
    const folders = this.#path === null
      ? temporaryFolders(this.#engine.services.config.dataDir)
      : [this.#path];
    let refusal: TableError | null = null;
    for (const folder of folders) {
      try {
        return [
          folder,
          await spaceLeftBy(this.#engine, folder, this.#use(), bytes, droppableBytes),
        ];
      } catch (error) {
        refusal ??= TableError.from(error);
      }
    }
    throw refusal ?? new TableError("a table needs a disk: set TMPDIR to a writable folder");
  }

  #use(): SpaceUse {
    let unwrittenBytes = 0;
    for (const { bytes, partial } of this.#entries.values()) {
      if (partial === null) continue;
      unwrittenBytes += Math.max(0, bytes - SECTOR_BYTES * (partial.statSync().blocks ?? 0));
    }
    return { fileBytes: this.bytes, unwrittenBytes };
  }

  async #createFile(folder: string, { fileName, bytes }: FileOrder): Promise<Disposable> {
    const inMemory = isInMemory(folder);
    if (inMemory && !await takeMemory(this.#engine, bytes)) {
      throw new TableError(`${folder} is a tmpfs, and no memory could be freed for the version`);
    }
    const entry: Entry = {
      bytes,
      isInMemory: inMemory,
      partial: null,
      finishing: null,
      sparedCount: 0,
    };
    this.#entries.set(fileName, entry);
    const spared = this.spare(fileName);
    const name = this.#path === null ? `mayfly-${crypto.randomUUID()}` : partialNameOf(fileName);
    const path = `${folder}/${name}`;
    entry.partial = Deno.openSync(path, { write: true, createNew: true, mode: 0o600 });
    try {
      entry.partial.truncateSync(bytes);
      if (this.#path === null) await this.#share(fileName, path);
    } finally {
      if (this.#path === null) Deno.removeSync(path);
    }
    return spared;
  }

  async #share(fileName: string, path: string): Promise<void> {
    const failures = await this.#report({ kind: "created", fileName, path });
    const isComplete = failures.length === this.#engine.services.config.workerCount;
    const failure = isComplete ? failures.find((it) => it !== null) : "a worker did not answer";
    if (failure !== undefined) throw new Error(failure);
  }

  async #finish(fileName: string, entry: Entry): Promise<void> {
    const path = this.#path;
    const partial = entry.partial!;
    try {
      if (path === null) await this.#report({ kind: "finished", fileName });
      else {
        await awaitInRuntime(partial.syncData());
        const named = `${path}/${fileName}`;
        await awaitInRuntime(fs.promises.rename(`${path}/${partialNameOf(fileName)}`, named));
        await awaitInRuntime(syncDirectoryAt(path));
      }
      partial.close();
      entry.partial = null;
    } catch (error) {
      await this.delete(fileName);
      throw new TableError(`the version's file cannot be synced: ${(error as Error).message}`);
    }
  }

  #report(event: FileEvent): Promise<(string | null)[]> {
    const { bus } = this.#engine.services;
    return bus.ask<string | null>("table-file", event, EVENT_TIMEOUT_MS).catch(() => []);
  }
}

/** Returns the writable ones of the folders that a backup would use, with those on a disk first. */
function temporaryFolders(dataDir: string): string[] {
  const folders = [{ dir: dataDir }, {}, { dir: "/var/tmp" }].flatMap((place) => {
    try {
      const path = Deno.makeTempFileSync({ prefix: "mayfly-", ...place });
      Deno.removeSync(path);
      return [dirname(path)];
    } catch {
      return [];
    }
  });
  return folders.toSorted((a, b) => Number(isInMemory(a)) - Number(isInMemory(b)));
}
