// The messages between the main thread and the disk thread.

import type { Config } from "../config/config.ts";
import type { StoreMemory } from "../store/store_memory.ts";
import type { CacheFile } from "./cache_file.ts";

export interface DiskThreadStart {
  readonly config: Config;
  readonly file: CacheFile;
  readonly storeMemory: StoreMemory;
  readonly settingsMemory: SharedArrayBuffer;
  /** The WAL ring, or null without persistence. */
  readonly ringMemory: SharedArrayBuffer | null;
}

export type MessageFromDisk =
  | { readonly type: "log"; readonly level: "info" | "warning" | "error"; readonly text: string }
  /** The values have moved to a smaller file, unless there is an `error`. */
  | { readonly type: "shrunk"; readonly error: string | null }
  /** The disk thread has found a broken invariant. */
  | { readonly type: "failed"; readonly error: string };
