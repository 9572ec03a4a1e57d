// Finds and reads Redis's append-only files: an optional RDB preamble, then commands in RESP.
import { basename, dirname, join } from "node:path";
import { splitWords } from "../../config/quoted_words.ts";

const MANIFEST = ".manifest";
const READ_BYTES = 1 << 20;
const STAR = 42, DOLLAR = 36, HASH = 35, LF = 10;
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

/** Reads commands from the file's current position. */
export class AofReader {
  /** The file has ended within a command, as after a crash. */
  isTruncated = false;
  #bytes = new Uint8Array(0);
  #at = 0;
  /** The file offset of `#bytes`, and the file's size. */
  #offset: number;
  readonly #size: number;

  constructor(readonly file: Deno.FsFile) {
    this.#offset = file.seekSync(0, Deno.SeekMode.Current);
    this.#size = file.statSync().size;
  }

  /** The next command, whose words stay valid. Null at the end. Throws if the file is corrupt. */
  next(): Uint8Array[] | null {
    // Skip annotations, such as timestamps.
    while (this.#has(1) && this.#bytes[this.#at] === HASH) if (this.#line() === null) return null;
    if (!this.#has(1)) return null;
    const words: Uint8Array[] = [], count = this.#header(STAR);
    while (words.length < count) {
      const length = this.#header(DOLLAR);
      if (length < 0 || !this.#has(length + 2)) break;
      if (this.#bytes[this.#at + length + 1] !== LF) this.#fail();
      words.push(this.#bytes.subarray(this.#at, this.#at + length));
      this.#at += length + 2;
    }
    if (count === 0) this.#fail();
    this.isTruncated = words.length !== count;
    return this.isTruncated ? null : words;
  }

  /** The number after the type byte, or −1 at the end of the file. */
  #header(type: number): number {
    if (this.#has(1) && this.#bytes[this.#at] !== type) this.#fail();
    const line = this.#line();
    if (line === null) return -1;
    return /^.\d{1,12}\r$/.test(line) ? Number(line.slice(1)) : this.#fail();
  }

  #line(): string | null {
    let length = 0;
    for (; this.#has(length + 1); length++) {
      if (this.#bytes[this.#at + length] !== LF) continue;
      const line = String.fromCharCode(
        ...this.#bytes.subarray(this.#at, this.#at + Math.min(length, 32)),
      );
      this.#at += length + 1;
      return line;
    }
    return null;
  }

  /**
   * Makes `count` more bytes available, in a new buffer if necessary. Returns false if the file has
   * fewer.
   */
  #has(count: number): boolean {
    const left = this.#bytes.length - this.#at,
      unread = this.#size - this.#offset - this.#bytes.length;
    if (left >= count) return true;
    if (left + unread < count) return false;
    const bytes = new Uint8Array(Math.min(left + unread, Math.max(count, READ_BYTES)));
    bytes.set(this.#bytes.subarray(this.#at));
    for (let filled = left; filled < bytes.length;) {
      filled += this.file.readSync(bytes.subarray(filled)) ?? this.#fail();
    }
    this.#offset += this.#at;
    this.#bytes = bytes;
    this.#at = 0;
    return true;
  }

  #fail(): never {
    throw new Error(
      `it is corrupt near byte ${this.#offset + this.#at}; repair it with redis-check-aof --fix`,
    );
  }
}
