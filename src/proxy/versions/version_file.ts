// The file in which a single server keeps its records of model versions.
import { isRecord } from "../../process/shared_versions.ts";
import { platform } from "../../runtime/platform.ts";
import { awaitInRuntime } from "../../runtime/runtime_work.ts";
import type { ProxyLog } from "../outcomes/proxy_log.ts";

export interface VersionFile {
  /** Returns an empty text if there is no usable file. */
  read(): Promise<string>;
  /** Atomically replaces the file. Returns whether the text is on disk. */
  write(text: string): Promise<boolean>;
}

export function versionFileIn(directory: string, log: ProxyLog): VersionFile {
  const path = `${directory}/proxy-versions.json`;
  return {
    read: () =>
      awaitInRuntime(readChecked(path, log)).catch((error) => {
        const isMissing = error instanceof Deno.errors.NotFound;
        if (!isMissing) log.warnOnce(`the proxy ignores ${path}: ${error.message}`);
        return "";
      }),
    write: (text) =>
      awaitInRuntime(replace(directory, path, text)).then(() => true, (error) => {
        log.warnOnce(`the proxy cannot write ${path}: ${error.message}`);
        return false;
      }),
  };
}

/** Returns the text, after a warning if records are invalid. Throws unless it is a JSON array. */
async function readChecked(path: string, log: ProxyLog): Promise<string> {
  const text = await Deno.readTextFile(path);
  const records: unknown = JSON.parse(text);
  if (!Array.isArray(records)) throw new Error("it is not an array of records");
  const invalid = records.flatMap((record, i) => isRecord(record) ? [] : [i + 1]);
  if (invalid.length > 0) {
    const more = invalid.length > 1 ? ` and ${invalid.length - 1} more` : "";
    log.warnOnce(
      `the proxy ignores the invalid record ${invalid[0]}${more} in ${path}; ` +
        "retired answers may hit again until you declare a new version with MODELVERSION",
    );
  }
  return text;
}

/** Like `replaceFile()`, but a slow disk does not block the worker. */
async function replace(directory: string, path: string, text: string): Promise<void> {
  await Deno.writeTextFile(`${path}.tmp`, text, { mode: 0o600 });
  await sync(`${path}.tmp`, { write: true });
  await Deno.rename(`${path}.tmp`, path);
  // Some file systems cannot sync a directory.
  await sync(directory, { read: true, write: platform.syncNeedsWriteAccess }).catch(() => {});
}

async function sync(path: string, options: Deno.OpenOptions): Promise<void> {
  using file = await Deno.open(path, options);
  await file.sync();
}
