// What the parts of the tables' manager work with.
import type { Engine } from "../engine/engine.ts";
import type { WorkerFolder } from "./disk/worker_folder.ts";
import type { WorkerMemory } from "./memory/worker_memory.ts";

export interface TableHost {
  readonly engine: Engine;
  readonly folder: WorkerFolder;
  readonly memory: WorkerMemory;
  /** Reports a bug. */
  fail(error: unknown): void;
}
