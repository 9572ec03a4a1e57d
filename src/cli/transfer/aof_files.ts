// Finds Redis's append-only files. Each has an optional RDB preamble, and then commands in RESP.
import { basename, dirname, join } from "node:path";
import { splitWords } from "../../config/quoted_words.ts";

const MANIFEST = ".manifest";
const decoder = new TextDecoder();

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
      ? "it is a directory without an AOF manifest; pass the appendonlydir itself, or an RDB file"
      : "it has several manifests; pass one of them",
  );
}

/** Returns the base file, then the incremental files. History files are obsolete and skipped. */
function filesOf(manifest: string): string[] {
  const entries = Deno.readTextFileSync(manifest).split("\n").filter((line) =>
    !/^\s*(?:#|$)/.test(line)
  ).map((line) => {
    const words = splitWords(line) ?? [];
    const field = (name: string) => words.find((_, i) => i % 2 === 1 && words[i - 1] === name);
    const file = field("file");
    if (file === undefined || file !== basename(file)) throw new Error(`${manifest} is malformed`);
    return { file, type: field("type"), sequence: Number(field("seq")) };
  });
  const ofType = (wanted: string) =>
    entries.filter(({ type }) => type === wanted).sort((a, b) => a.sequence - b.sequence);
  return [...ofType("b"), ...ofType("i")].map(({ file }) => file);
}

export function hasPreamble(file: Deno.FsFile): boolean {
  const head = new Uint8Array(5);
  file.readSync(head);
  file.seekSync(0, Deno.SeekMode.Start);
  return /^(?:REDIS|VALKE)/.test(decoder.decode(head));
}
