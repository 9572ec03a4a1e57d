// Reads what `deno compile` embedded in an executable. Both parts are JSON in Deno's private
// format, so this may need updating together with the pinned Deno version.

import { Buffer } from "node:buffer";

type Entry = { Dir: { n: string; e: Entry[] } } | { File: { n: string } } | { Symlink: unknown };

export interface CompiledContents {
  readonly metadata: {
    readonly permissions: Readonly<Record<string, unknown>>;
    readonly code_cache_key: number | null;
    readonly v8_flags: readonly string[];
    readonly unstable_config: { readonly features: readonly string[] };
  };
  /** Paths of the embedded files. */
  readonly files: readonly string[];
}

export function readCompiledContents(path: string): CompiledContents {
  const bytes = Deno.readFileSync(path);
  return {
    metadata: jsonAt(bytes, '{"argv":[]'),
    files: filesOf(jsonAt(bytes, '[{"File":{"n":"'), ""),
  };
}

/** The JSON value that starts with `start`, and is preceded by its length as a u64. */
function jsonAt<T>(bytes: Uint8Array, start: string): T {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  const at = buffer.indexOf(start);
  if (at < 0) throw new Error(`Cannot read the executable: it does not contain ${start}`);
  return JSON.parse(buffer.toString("utf8", at, at + Number(buffer.readBigUInt64LE(at - 8))));
}

function filesOf(entries: readonly Entry[], folder: string): string[] {
  return entries.flatMap((entry) => {
    if ("Dir" in entry) return filesOf(entry.Dir.e, `${folder}${entry.Dir.n}/`);
    return "File" in entry ? [folder + entry.File.n] : [];
  });
}
