// Decides whether a server imports the RDB file in its data directory, and makes that import
// atomic.
//
// A marker file exists from before the first key is stored until the first snapshot is complete. A
// startup that finds it discards the WAL and the snapshots, and imports again.
import { join } from "node:path";
import { DirectoryDisk } from "../wal/disk/disk.ts";
import { sequenceOfName } from "../wal/files/segment.ts";

const MARKER = "IMPORTING";

export interface RedisFileNames {
  readonly dump: string;
  readonly appendOnly: readonly string[];
}

/**
 * The Redis data file found in the directory, or null if there is none. If `obstacle` is set, it
 * says why the file is not imported.
 */
export type ImportPlan = { readonly path: string; readonly obstacle: string | null } | null;

/** Decides what to import and creates the marker. The caller must hold the directory's lock. */
export function beginImport(directory: string, { dump, appendOnly }: RedisFileNames): ImportPlan {
  const disk = new DirectoryDisk(directory), names = disk.list();
  const own = names.filter((name) =>
    sequenceOfName(name, "wal") !== null || sequenceOfName(name, "snapshot") !== null
  );
  if (names.includes(MARKER)) {
    for (const name of own) Deno.removeSync(join(directory, name));
    disk.syncDirectory();
  } else if (own.length > 0) return null;
  const present = [...Deno.readDirSync(directory)].map(({ name }) => name);
  const log = appendOnly.find((name) => present.includes(name));
  if (log !== undefined || !present.includes(dump)) {
    if (names.includes(MARKER)) endImport(directory);
    return log === undefined
      ? null
      : { path: join(directory, log), obstacle: "append-only files are not imported at startup" };
  }
  Deno.writeTextFileSync(join(directory, MARKER), `${dump} is being imported\n`);
  disk.syncDirectory();
  return { path: join(directory, dump), obstacle: null };
}

export function endImport(directory: string): void {
  Deno.removeSync(join(directory, MARKER));
  new DirectoryDisk(directory).syncDirectory();
}

export function notImportedWarning(path: string, reason: string): string {
  return `${path} was not imported: ${reason}; starting empty. To import it, run: mayfly import ${path}`;
}
