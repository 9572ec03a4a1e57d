// What the parts of the tables' manager work with.
import type { VersionFile } from "../../commands/tables/manager_requests.ts";
import type { Engine } from "../../engine/engine.ts";
import type { WatchedTable } from "./manifest_scan.ts";
import type { TableFiles } from "./table_files.ts";
import type { WorkerFolder } from "./worker_folder.ts";
import type { WorkerMemory } from "./worker_memory.ts";

export interface TableHost {
  readonly engine: Engine;
  readonly folder: WorkerFolder;
  readonly memory: WorkerMemory;
  readonly files: TableFiles;
  /** Makes a version resident before it is served, if that fits. */
  readIn(fileName: string): Promise<void>;
  /** Whether another node has offered a file whose manifest may be on its way. */
  isOffered(fileName: string): boolean;
  /** Whether a cluster's node has yet to download a file. */
  awaits(fileName: string): boolean;
  /** Whether it lacks a file of this table, and its download has failed. */
  hasLost(table: WatchedTable): boolean;
  /** See `ManagerCalls`. */
  publish(files: readonly VersionFile[], areNew: boolean): Promise<void>;
  update(): Promise<void>;
  /** Reports a bug. */
  fail(error: unknown): void;
}
