// Finds the data that Redis has left in a directory, also under names that no config file gives.
import { join } from "node:path";

export interface RedisFileNames {
  readonly dump: string;
  readonly appendOnlyFile: string;
}

export interface RedisData {
  readonly path: string;
  /** An "other dump" does not have the name that Redis would load, so it may be an old copy. */
  readonly kind: "dump" | "other dump" | "append-only file" | "append-only directory";
}

/** Enough for the properties at the start of an RDB file. */
const HEAD_BYTES = 512;
/** The last form is a compressed file of Valkey, whose fourth byte is a small version number. */
const RDB_HEAD = /^(?:(?:REDIS|VALKEY)\d{3}|VCS[^\t-\xff])/;
/** An RDB preamble has a property that says so. Other files start with a timestamp or SELECT. */
const AOF_HEAD =
  /^(?:REDIS|VALKEY)\d{3}.*aof-(?:preamble|base)\xc0[^\0]|^#TS:\d|^\*2\r\n\$6\r\nSELECT\r\n/s;
const AOF_PART = /\.\d+\.(?:base|incr)\.(?:aof|rdb)$/;

/** Returns the newest form of the data, or null. Append-only files have the writes that a dump lacks. */
export function findRedisData(directory: string, names: RedisFileNames): RedisData | null {
  const present = namesIn(directory);
  const pathOf = (name: string): string => join(directory, name);
  const logDirectory = [directory, ...present.map(pathOf)]
    .find((path) => namesIn(path).some((name) => AOF_PART.test(name)));
  if (logDirectory !== undefined) return { path: logDirectory, kind: "append-only directory" };
  const others = present.filter((name) => name !== names.dump)
    .map((name) => ({ name, head: headOf(pathOf(name)) }))
    .filter(({ head }) => head !== "");
  const log = others.find(({ name, head }) =>
    name === names.appendOnlyFile || name.endsWith(".aof") || AOF_HEAD.test(head)
  );
  if (log !== undefined) return { path: pathOf(log.name), kind: "append-only file" };
  if (present.includes(names.dump)) return { path: pathOf(names.dump), kind: "dump" };
  const dump = others.find(({ name, head }) => name.endsWith(".rdb") || RDB_HEAD.test(head));
  return dump === undefined ? null : { path: pathOf(dump.name), kind: "other dump" };
}

/** Lists a directory without Redis's unfinished files. Returns nothing if it cannot be listed. */
export function namesIn(path: string): string[] {
  try {
    return [...Deno.readDirSync(path)].map(({ name }) => name)
      .filter((name) => !name.startsWith("temp-")).sort();
  } catch {
    return [];
  }
}

/** Returns the start of a regular file, "" for an empty or other one, and "?" if it cannot be read. */
function headOf(path: string): string {
  try {
    if (!Deno.statSync(path).isFile) return "";
    using file = Deno.openSync(path, { read: true });
    const head = new Uint8Array(HEAD_BYTES);
    return String.fromCharCode(...head.subarray(0, file.readSync(head) ?? 0));
  } catch {
    return "?";
  }
}
