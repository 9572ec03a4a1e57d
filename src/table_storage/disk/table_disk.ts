// The folder with the files of tables, which alone creates, finishes and deletes them.
import fs from "node:fs";
import { dirname } from "node:path";
import type { FileOrder } from "../../commands/tables/manager_requests.ts";
import { checkedFooter } from "../../commands/tables/version_check.ts";
import type { Engine } from "../../engine/engine.ts";
import { UNLINKED_TABLE_FILES_MAX } from "../../limits.ts";
import { awaitInRuntime } from "../../runtime/runtime_work.ts";
import { fileNameOf, parseFileName } from "../../table_format/file_format.ts";
import { totalBytesOf } from "../../table_format/manifest.ts";
import { NO_SUCH_FILE, TableError, unreadableFile } from "../../table_format/table_error.ts";
import { syncDirectoryAt } from "../../wal/disk/disk.ts";
import { isInMemory } from "../../wal/disk/disk_space.ts";
import { runLockFree } from "../background_work.ts";
import type { Disk, PageCheck, RewriteOrder, RewrittenFile, Use } from "../life/ports.ts";
import type { TableHost } from "../table_host.ts";
import { writeCopy } from "./file_rewrite.ts";
import { countBadPages } from "./page_check.ts";
import { giveMemory, takeMemory, unitsOf } from "../memory/table_memory.ts";
import { spaceLeftBy, type SpaceUse } from "./table_space.ts";
import { type FileEvent, partialNameOf } from "./worker_folder.ts";

const SECTOR_BYTES = 512;
/** A worker may be busy with a long script. */
const EVENT_TIMEOUT_MS = 60_000;

interface Entry {
  readonly bytes: number;
  /** Whether it counts against `maxmemory`. */
  readonly isInMemory: boolean;
  /** It is open until the file is finished. */
  partial: Deno.FsFile | null;
  finishing: Promise<void> | null;
}

export class TableDisk implements Disk {
  readonly #engine: Engine;
  readonly #path: string | null;
  readonly #entries = new Map<string, Entry>();
  /** One reservation is made at a time. */
  #lastCreation: Promise<unknown> = Promise.resolve();

  constructor(readonly host: TableHost) {
    this.#engine = host.engine;
    this.#path = host.folder.path;
  }

  /** Returns the present path of a file that is not temporary. */
  pathOf(fileName: string): string {
    const isPartial = this.#entries.get(fileName)?.partial;
    return `${this.#path}/${isPartial ? partialNameOf(fileName) : fileName}`;
  }

  /** Finds the files of an earlier run. */
  async list(): Promise<FileOrder[]> {
    const path = this.#path;
    if (path === null) return [];
    const inMemory = isInMemory(path);
    for (const fileName of await awaitInRuntime(fs.promises.readdir(path))) {
      if (parseFileName(fileName) === null) continue;
      const bytes = fs.statSync(`${path}/${fileName}`, { throwIfNoEntry: false })?.size ?? 0;
      if (inMemory) this.#engine.store.account.addTableFiles(unitsOf(bytes));
      const finishing = Promise.resolve();
      this.#entries.set(fileName, { bytes, isInMemory: inMemory, partial: null, finishing });
    }
    return Array.from(this.#entries, ([fileName, { bytes }]) => ({ fileName, bytes }));
  }

  async spaceLeft(bytes: number, droppableBytes: number): Promise<number> {
    this.#requireDescriptors(1);
    return (await this.#chooseFolder(bytes, droppableBytes))[1];
  }

  async freeBytes(): Promise<number> {
    const folders = await this.#folders();
    const spaces = folders.map((it) => spaceLeftBy(this.#engine, it, this.#use(), 0, Infinity));
    return Math.max(0, ...await Promise.all(spaces));
  }

  create(orders: readonly FileOrder[]): Promise<void> {
    const created = this.#lastCreation.then(() => this.#create(orders));
    this.#lastCreation = created.catch(() => {});
    return created;
  }

  async finish(fileName: string): Promise<void> {
    const entry = this.#entries.get(fileName);
    if (entry === undefined) throw new TableError("the version's file was deleted");
    entry.finishing ??= this.#finish(fileName, entry);
    await entry.finishing;
  }

  async rename(from: string, to: string): Promise<void> {
    const path = this.#path!;
    if (this.#entries.get(to)?.partial) await this.delete(to);
    try {
      await awaitInRuntime(fs.promises.rename(`${path}/${from}`, `${path}/${to}`));
    } catch (error) {
      throw new TableError(`the version's file cannot be renamed: ${(error as Error).message}`);
    }
    const replaced = this.#entries.get(to);
    this.#entries.set(to, this.#entries.get(from)!);
    this.#entries.delete(from);
    if (replaced === undefined) return;
    if (replaced.isInMemory) giveMemory(this.#engine, replaced.bytes);
    // The check of a repair has opened the file under its first name.
    for (const fileName of [from, to]) await this.#report({ kind: "deleted", fileName });
  }

  async delete(fileName: string): Promise<void> {
    const entry = this.#entries.get(fileName);
    this.#entries.delete(fileName);
    entry?.partial?.[Symbol.dispose]();
    await this.#report({ kind: "deleted", fileName });
    for (const name of this.#path === null ? [] : [partialNameOf(fileName), fileName]) {
      await awaitInRuntime(fs.promises.rm(`${this.#path}/${name}`, { force: true })).catch(
        ({ message }: Error) =>
          this.#engine.services.log("warning", `cannot delete ${name}: ${message}`),
      );
    }
    if (entry?.isInMemory) giveMemory(this.#engine, entry.bytes);
  }

  async checkFooter({ table: { name }, version }: Use): Promise<void> {
    const fileName = fileNameOf(name, version.id);
    await this.#engine.services.yieldToClients();
    // Its descriptor outlives its name, but a restart or a backup would not find it.
    if (this.#path !== null && !fs.existsSync(this.pathOf(fileName))) {
      throw unreadableFile(fileName, NO_SUCH_FILE);
    }
    await runLockFree(this.#engine, checkedFooter(this.host.folder, name, version, true));
  }

  checkPages(check: PageCheck): Promise<number | undefined> {
    return runLockFree(this.#engine, countBadPages(this.host, check), check.isCancelled);
  }

  rewrite(order: RewriteOrder): Promise<RewrittenFile | undefined> {
    return runLockFree(this.#engine, writeCopy(this.host, order), order.isCancelled);
  }

  async #create(orders: readonly FileOrder[]): Promise<void> {
    if (orders.some(({ fileName }) => this.#entries.has(fileName))) {
      throw new TableError("the table already has a file with this ID");
    }
    this.#requireDescriptors(orders.length);
    const [folder] = await this.#chooseFolder(totalBytesOf(orders), 0);
    try {
      for (const order of orders) await this.#createFile(folder, order);
    } catch (error) {
      for (const { fileName } of orders) await this.delete(fileName);
      if (error instanceof TableError) throw error;
      throw new TableError(`the version's file cannot be created: ${(error as Error).message}`);
    }
  }

  #requireDescriptors(count: number): void {
    if (this.#path !== null || this.#entries.size + count <= UNLINKED_TABLE_FILES_MAX) return;
    throw new TableError(
      `without persistence, all tables together keep at most ${UNLINKED_TABLE_FILES_MAX} versions`,
    );
  }

  async #folders(): Promise<string[]> {
    if (this.#path === null) return temporaryFolders(this.#engine.services.config.dataDir);
    // The folder of a cluster's node may have been wiped.
    const created = fs.promises.mkdir(this.#path, { recursive: true, mode: 0o700 });
    await awaitInRuntime(created).catch(() => {});
    return [this.#path];
  }

  /** Takes the first folder with space, and throws the refusal of the first if there is none. */
  async #chooseFolder(bytes: number, droppableBytes: number): Promise<[string, number]> {
    let refusal: TableError | null = null;
    for (const folder of await this.#folders()) {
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
    return { fileBytes: totalBytesOf([...this.#entries.values()]), unwrittenBytes };
  }

  async #createFile(folder: string, { fileName, bytes }: FileOrder): Promise<void> {
    const inMemory = isInMemory(folder);
    if (inMemory && !await takeMemory(this.#engine, bytes)) {
      throw new TableError(`${folder} is a tmpfs, and no memory could be freed for the version`);
    }
    const entry: Entry = {
      bytes,
      isInMemory: inMemory,
      partial: null,
      finishing: null,
    };
    this.#entries.set(fileName, entry);
    const name = this.#path === null ? `mayfly-${crypto.randomUUID()}` : partialNameOf(fileName);
    const path = `${folder}/${name}`;
    entry.partial = Deno.openSync(path, { write: true, createNew: true, mode: 0o600 });
    try {
      entry.partial.truncateSync(bytes);
      if (this.#path === null) await this.#share(fileName, path);
    } finally {
      if (this.#path === null) Deno.removeSync(path);
    }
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
