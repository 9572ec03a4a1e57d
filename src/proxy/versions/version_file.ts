// The file in which a single server keeps its records of model versions.
//
// The file and the string `proxy-versions` each hold a JSON array of the `VersionRecord`s of
// `process/shared_versions.ts`. In a cluster, catalog records take the file's place. All copies are
// merged by `id`: the later `savedAtMs` wins, and invalid records are ignored. The `id` joins its
// parts with spaces, and shows the kind of record:
//
// - The upstream's URL: a declared version. Its source is `flag` or `command`.
// - The server's URL, `load of`, and a model's name or `*`: the model's last load or unload. It has
//   `isLoad`, and the source `command`.
// - Ollama's URL and a model's name: the model's digest, and the periods of its earlier digests.
//   Its source is `digest`.
// - The URL of vLLM's `/v1/models`, `root of`, and a model's name: the same for the model's root. It
//   also has `server`.
// - The URL of `/api/tags` or `/v1/models`, and `polled`: the last poll that followed a fresh answer.
//   Its source is `digest`.
// - A scope, which is a hash of the URL, model and headers: the labels of one client's answers.
//   This kind and the next two have the source `answers`.
// - A scope or the upstream's URL, and `old vectors`: the last mismatch of a vector. All of its
//   vectors are in doubt until `doubtedUntilMs`, or without that field until `changedAtMs`. With
//   `watchedSinceMs`, young vectors are audited.
// - A hash of the request without its inputs, then `doubted`, `cleared` or `retired`, and
//   `vectors`: the state of the vectors that were stored until `ruledUntilMs`.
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
