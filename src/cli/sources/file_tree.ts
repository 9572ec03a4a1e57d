// The files and folders that a Parquet source is read from, and those of the local disk.
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { latin1 } from "../../bytes/latin1.ts";
import { type ReadableFile, readRange } from "../transfer/file_range.ts";

export type EntryKind = "file" | "folder" | "other";

export interface FileTree extends Disposable {
  /** Throws if the path does not exist. */
  kindOf(path: string): EntryKind;
  has(path: string): boolean;
  namesIn(folder: string): string[];
  pathIn(folder: string, name: string): string;
  absolute(path: string): string;
  open(path: string): ReadableFile;
}

export const LOCAL_FILES: FileTree = {
  kindOf(path: string): EntryKind {
    const { isFile, isDirectory } = Deno.statSync(path);
    return isFile ? "file" : isDirectory ? "folder" : "other";
  },
  has: existsSync,
  namesIn: (folder) => Array.from(Deno.readDirSync(folder), ({ name }) => name),
  pathIn: join,
  absolute: resolve,
  open: (path) => Deno.openSync(path, { read: true }),
  [Symbol.dispose](): void {},
};

export function isA(tree: FileTree, kind: EntryKind, path: string): boolean {
  return tree.has(path) && tree.kindOf(path) === kind;
}

export function bytesOf(tree: FileTree, path: string, lengthMax: number = Infinity): Uint8Array {
  using file = tree.open(path);
  const length = Math.min(lengthMax, file.statSync().size);
  return readRange(file, 0, length);
}

/** Returns a file's first bytes as Latin-1. */
export function startOf(tree: FileTree, path: string, lengthMax: number): string {
  return latin1(bytesOf(tree, path, lengthMax));
}
