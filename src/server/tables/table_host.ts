// What the parts of the tables' manager work with.
import type { Engine } from "../../engine/engine.ts";
import type { TableFiles } from "./table_files.ts";
import type { WorkerFolder } from "./worker_folder.ts";
import type { WorkerMemory } from "./worker_memory.ts";

export interface TableHost {
  readonly engine: Engine;
  readonly folder: WorkerFolder;
  readonly memory: WorkerMemory;
  readonly files: TableFiles;
  /** See `ManagerCalls`. */
  readIn(fileName: string): Promise<void>;
  update(): Promise<void>;
  /** Reports a bug. */
  fail(error: unknown): void;
}
