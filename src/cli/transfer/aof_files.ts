// Finds Redis's append-only files. Each has an optional RDB preamble, and then commands in RESP.
import { basename, dirname, join } from "node:path";
import { splitWords } from "../../config/quoted_words.ts";

const MANIFEST = ".manifest";
const NUMBERED_FILE = /^(.*)\.(\d+)\.(base|incr)\.(?:aof|rdb)$/;
const decoder = new TextDecoder();

interface ManifestEntry {
  readonly file: string;
  /** "b" for the base file, "i" for an increment, or "h" for history. */
  readonly type: string;
  readonly sequence: number;
}

/**
 * The files to replay, in order, if `path` is an append-only directory, its manifest, one of its
 * files, or a single append-only file. Otherwise null.
 */
export function findAofFiles(path: string): string[] | null {
  const isDirectory = Deno.statSync(path).isDirectory, name = basename(path);
  if (!isDirectory && !/\.(?:aof|manifest|base\.rdb)$/.test(name)) return null;
  const directory = isDirectory ? path : dirname(path);
  const manifests = [...Deno.readDirSync(directory)].map((entry) => entry.name)
    .filter((each) => each.endsWith(MANIFEST) && !each.startsWith("temp-"));
  const chosen = manifests.map((manifest) => ({
    manifest,
    files: filesOf(join(directory, manifest)),
  }))
    .filter(({ manifest, files }) => isDirectory || manifest === name || files.includes(name));
  if (chosen.length === 1) return chosen[0].files.map((file) => join(directory, file));
  if (!isDirectory) return name.endsWith(".aof") ? [path] : null;
  throw new Error(
    chosen.length === 0
      ? "it is a directory without an AOF manifest; pass the appendonlydir itself, an RDB file, or --key for Parquet files"
      : "it has several manifests; pass one of them",
  );
}

/**
 * Returns the base file, then the incremental files. History files are obsolete and skipped. Throws
 * if the manifest is malformed or incomplete.
 */
function filesOf(manifest: string): string[] {
  const entries: ManifestEntry[] = [];
  for (const [i, line] of Deno.readTextFileSync(manifest).split(/\r\n?|\n/).entries()) {
    if (/^\s*(?:#|$)/.test(line)) continue;
    const entry = parseEntry(line), problem = `${manifest} is malformed: line ${i + 1}`;
    if (entry === null) throw new Error(`${problem} must be "file NAME seq NUMBER type b|h|i"`);
    if (
      entries.some(({ file, type }) => file === entry.file || type === "b" && entry.type === "b")
    ) {
      throw new Error(`${problem} repeats a file, or names a second base file`);
    }
    entries.push(entry);
  }
  const [bases, increments] = ["b", "i"].map((wanted) =>
    entries.filter(({ type }) => type === wanted).sort((a, b) => a.sequence - b.sequence)
  );
  if (bases.length + increments.length === 0) throw new Error(`${manifest} lists no files`);
  for (const { name } of Deno.readDirSync(dirname(manifest))) {
    const [, prefix, sequence, kind] = NUMBERED_FILE.exec(name) ?? [];
    if (prefix + MANIFEST !== basename(manifest) || entries.some(({ file }) => file === name)) {
      continue;
    }
    // A crash during a rewrite may leave another base file, older increments, or an empty one.
    const isNeeded = kind === "base"
      ? bases.length === 0
      : Number(sequence) > (increments[0]?.sequence ?? 0);
    if (isNeeded && Deno.statSync(join(dirname(manifest), name)).size > 0) {
      throw new Error(
        `${manifest} does not list ${name}: copy the manifest again, or move that file away`,
      );
    }
  }
  return [...bases, ...increments].map(({ file }) => file);
}

/** Parses a line of names and values. Returns null if a required one is missing or repeated. */
function parseEntry(line: string): ManifestEntry | null {
  const words = splitWords(line) ?? [], fields = new Map<string, string>();
  for (let i = 0; i < words.length; i += 2) fields.set(words[i].toLowerCase(), words[i + 1]);
  const [file, sequence, type] = ["file", "seq", "type"].map((name) => fields.get(name) ?? "");
  const isValid = fields.size * 2 === words.length && file !== "" && file === basename(file) &&
    /^\d+$/.test(sequence) && /^[bhi]$/.test(type);
  return isValid ? { file, type, sequence: Number(sequence) } : null;
}

export function hasPreamble(file: Deno.FsFile): boolean {
  const head = new Uint8Array(5);
  file.readSync(head);
  file.seekSync(0, Deno.SeekMode.Start);
  return /^(?:REDIS|VALKE|VCS)/.test(decoder.decode(head));
}
