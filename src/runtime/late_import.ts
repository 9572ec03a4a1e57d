// Imports that run while the server is serving, when file descriptors may have run out.
//
// Deno remembers for the thread's life that it could not read a module. A query string would give
// that module a new name, but not the modules that it imports. An import is therefore not even
// tried unless descriptors are free.
import { countSpareFiles } from "./file_table.ts";

/** Deno reads the imports of a module in parallel. */
const IMPORT_FILES = 16;

/** A failed import. Its message is meant for the client. */
export class LoadFailure extends Error {}

/**
 * Returns a function that calls `load` once, or again after a failure. Its promise rejects with a
 * LoadFailure, and may be ignored.
 */
export function lateImport<Value>(what: string, load: () => Promise<Value>): () => Promise<Value> {
  let loading: Promise<Value> | null = null;
  const attempt = async () => {
    if (countSpareFiles(IMPORT_FILES) === IMPORT_FILES) return await load();
    throw new Error("too few file descriptors are free; try again, or raise ulimit -n");
  };
  return () => {
    if (loading !== null) return loading;
    loading = attempt().catch((cause: Error) => {
      loading = null;
      throw new LoadFailure(`cannot load ${what}: ${cause.message.replace(/\s+/g, " ")}`, {
        cause,
      });
    });
    loading.catch(() => {});
    return loading;
  };
}
