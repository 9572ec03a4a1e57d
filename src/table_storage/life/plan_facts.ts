// What the planner takes, and what it returns.
import type { ActionKind } from "./attempt.ts";
import type { FileRecord } from "./file_record.ts";
import type { FoundTables, MemoryLevels } from "./ports.ts";

/** The last scan of the manifests. Each record has the versions that name it. */
export interface Scan extends FoundTables {
  readonly unreadableNames: ReadonlySet<string>;
}

/** What takes time to find out. */
export interface Measures {
  readonly unevictableBytes: number;
  readonly freeDiskBytes: number;
}

export interface Facts {
  readonly nowMs: number;
  readonly isCluster: boolean;
  readonly scan: Scan;
  readonly files: readonly FileRecord[];
  readonly memory: MemoryLevels;
  /** Whether `maxmemory` has fallen since the last measures. */
  readonly isLimitLowered: boolean;
  /** Null until the planner asks for them. They last until the next scan. */
  readonly measures: Measures | null;
  isRested(kind: ActionKind): boolean;
}

export type Action = FileAction | { readonly kind: "list"; readonly file?: undefined };

export type FileAction =
  | { readonly kind: "give way"; readonly file: FileRecord; readonly reason: string }
  | { readonly kind: "read in"; readonly file: FileRecord; readonly mayEvict: boolean }
  | { readonly kind: "rewrite"; readonly file: FileRecord; readonly acceptsDamage: boolean }
  | {
    readonly kind: Exclude<ActionKind, "list" | "give way" | "read in" | "rewrite" | "convert">;
    readonly file: FileRecord;
  };
