// The file in which a single server keeps its records of model versions.
import { platform } from "../../runtime/platform.ts";
import { awaitInRuntime } from "../../runtime/runtime_work.ts";
import type { ProxyLog } from "../proxy_log.ts";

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
      awaitInRuntime(readJson(path)).catch((error) => {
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

async function readJson(path: string): Promise<string> {
  const text = await Deno.readTextFile(path);
  JSON.parse(text);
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
