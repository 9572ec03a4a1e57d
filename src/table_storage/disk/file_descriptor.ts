// The descriptor of a table's file, which its users share, and the reads through it.
import fs from "node:fs";
import type { OpenTableFile } from "../../commands/tables/table_folder.ts";
import { readIfCached } from "../../runtime/io/cached_reads.ts";
import { resultOf, type WaitingWork } from "../../runtime/pacing.ts";
import { awaitInRuntime } from "../../runtime/runtime_work.ts";
import { unreadableFile } from "../../table_format/table_error.ts";
import { isInMemory } from "../../wal/disk/disk_space.ts";

/** Copying this much from the kernel's cache takes less time than handing it to the pool. */
const SHORT_READ_BYTES_MAX = 2 ** 16;

/** It is closed when its last user releases it. */
export class Descriptor {
  readonly fd: number;
  readonly bytes: number;
  readonly path: string | null;
  readonly isInMemory: boolean;
  #userCount: number = 1;

  constructor(readonly fileName: string, path: string, keepsName: boolean) {
    this.fd = fs.openSync(path, "r");
    this.bytes = fs.fstatSync(this.fd).size;
    this.path = keepsName ? path : null;
    this.isInMemory = isInMemory(path);
  }

  retain(): void {
    this.#userCount++;
  }

  release(): void {
    this.#userCount--;
    // The last close of a deleted file frees its blocks, which takes long.
    if (this.#userCount === 0) fs.close(this.fd, () => {});
  }
}

export class FileUse implements OpenTableFile {
  readonly fileName: string;
  readonly bytes: number;
  readonly fd: number;
  readonly path: string | null;
  readonly isInMemory: boolean;
  readonly #descriptor: Descriptor;
  readonly #mayWait: boolean;
  #isOpen: boolean = true;

  constructor(descriptor: Descriptor, mayWait: boolean) {
    this.fileName = descriptor.fileName;
    this.bytes = descriptor.bytes;
    this.fd = descriptor.fd;
    this.path = descriptor.path;
    this.isInMemory = descriptor.isInMemory;
    this.#descriptor = descriptor;
    this.#mayWait = mayWait;
    descriptor.retain();
  }

  *read(into: Uint8Array, offset: number): WaitingWork {
    if (into.length <= SHORT_READ_BYTES_MAX && readIfCached(this.fd, into, offset)) return;
    if (this.#mayWait) yield* resultOf(this.readInPool(into, offset));
    else this.readSync(into, offset);
  }

  readSync(into: Uint8Array, offset: number): void {
    try {
      for (let at = 0; at < into.length;) {
        at += requireBytes(fs.readSync(this.fd, into, at, into.length - at, offset + at));
      }
    } catch (error) {
      throw unreadableFile(this.fileName, (error as Error).message);
    }
  }

  async readInPool(into: Uint8Array, offset: number): Promise<void> {
    this.#descriptor.retain();
    try {
      for (let at = 0; at < into.length;) {
        const { promise, resolve, reject } = Promise.withResolvers<number>();
        const onEnd = (error: Error | null, count: number): void =>
          error ? reject(error) : resolve(count);
        fs.read(this.fd, into, at, into.length - at, offset + at, onEnd);
        at += requireBytes(await awaitInRuntime(promise));
      }
    } catch (error) {
      throw unreadableFile(this.fileName, (error as Error).message);
    } finally {
      this.#descriptor.release();
    }
  }

  [Symbol.dispose](): void {
    if (this.#isOpen) this.#descriptor.release();
    this.#isOpen = false;
  }
}

function requireBytes(count: number): number {
  if (count === 0) throw new Error("it was truncated");
  return count;
}
