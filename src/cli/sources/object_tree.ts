// A bucket's objects as files and folders, whose paths are their URLs. Their bytes share one unlinked
// file, so that thousands of parts take one descriptor, and nothing is left however the process ends.
import { UnlinkedFile } from "../../startup/unlinked_file.ts";
import type { ReadableFile } from "../transfer/file_range.ts";
import type { EntryKind, FileTree } from "./file_tree.ts";

/** The place of an object in the file. */
interface Extent {
  readonly start: number;
  readonly bytes: number;
}

export class ObjectTree implements FileTree {
  /** The length of all objects. */
  bytes: number = 0;
  readonly #extents = new Map<string, Extent>();
  /** The names in each folder, by its URL without the last slash. */
  readonly #folders = new Map<string, Set<string>>();

  constructor(readonly file: UnlinkedFile) {}

  /** Adds an object and its folders, and returns its offset. A last slash marks only a folder. */
  add(url: string, bytes: number): number {
    const start = this.bytes;
    this.bytes += bytes;
    if (!url.endsWith("/")) this.#extents.set(url, { start, bytes });
    const [bucket, ...names] = url.slice("s3://".length).split("/");
    let folder = `s3://${bucket}`;
    for (const [i, name] of names.entries()) {
      const siblings = this.#folders.getOrInsert(folder, new Set());
      if (name !== "" || i < names.length - 1) siblings.add(name);
      folder += `/${name}`;
    }
    return start;
  }

  get folders(): Iterable<string> {
    return this.#folders.keys();
  }

  /** Some tools mark a folder with an empty object of its name. */
  kindOf(path: string): EntryKind {
    const extent = this.#extents.get(path);
    if (this.#namesOf(path) === undefined) {
      if (extent === undefined) throw new Error("it does not exist");
      return "file";
    }
    if (extent?.bytes) throw new Error(`${path} is both an object and a prefix: remove one`);
    return "folder";
  }

  has(path: string): boolean {
    return this.#extents.has(path) || this.#namesOf(path) !== undefined;
  }

  namesIn(folder: string): string[] {
    return [...this.#namesOf(folder)!];
  }

  pathIn(folder: string, name: string): string {
    return `${this.#folderOf(folder)}/${name}`;
  }

  absolute(path: string): string {
    return this.#folderOf(path);
  }

  open(path: string): ReadableFile {
    const { start, bytes: size } = this.#extents.get(path)!;
    let position = 0;
    return {
      statSync: () => ({ size, mtime: null }),
      seekSync: (offset, mode) => {
        const origin = { [Deno.SeekMode.Current]: position, [Deno.SeekMode.End]: size };
        position = Number(offset) + (mode === Deno.SeekMode.Start ? 0 : origin[mode]);
        return position;
      },
      readSync: (into) => {
        const part = into.subarray(0, Math.max(0, size - position));
        this.file.read(part, start + position);
        position += part.length;
        return part.length === 0 && into.length > 0 ? null : part.length;
      },
      [Symbol.dispose](): void {},
    };
  }

  [Symbol.dispose](): void {
    this.file.close();
  }

  /** A key may have two slashes in a row, so only a slash that ends no folder's name is dropped. */
  #folderOf(path: string): string {
    return this.#folders.has(path) ? path : path.replace(/\/$/, "");
  }

  #namesOf(path: string): Set<string> | undefined {
    return this.#folders.get(this.#folderOf(path));
  }
}
