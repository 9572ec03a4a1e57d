// What the commands of one worker see of the files of tables. Each method may throw a `TableError`.
import type { WaitingWork } from "../../runtime/pacing.ts";
import type { ByteSource } from "../../table_format/file_reading.ts";

/** A finished file. It stays readable until it is disposed, even if it is deleted meanwhile. */
export interface OpenTableFile extends ByteSource, Disposable {
  readonly fd: number;
  /** Null for an unlinked file. */
  readonly path: string | null;
  /** Whether it is in a tmpfs, so that no read waits for a disk. */
  readonly isInMemory: boolean;
  /** Blocks the thread. */
  readSync(into: Uint8Array, offset: number): void;
  /** Reads in the runtime's pool. The file stays open until the read has ended. */
  readInPool(into: Uint8Array, offset: number): Promise<void>;
  /** Like `readInPool()`, or like `readSync()` if the range is short and cached, or its opener cannot wait. */
  read(into: Uint8Array, offset: number): WaitingWork;
}

export interface TableFolder {
  open(fileName: string, mayWait?: boolean): OpenTableFile;
  /** Writes a range of a file that is not finished yet. It has copied `bytes` when it returns. */
  write(fileName: string, offset: number, bytes: Uint8Array): Promise<void>;
  /** Calls `listener` whenever a file has been deleted. */
  onDeleted(listener: (fileName: string) => void): void;
}
