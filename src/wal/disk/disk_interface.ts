// The WAL's interface to the data directory. Tests implement it with disks that fail, stall or lose
// unsynced data.

/** An open file. Its methods report system errors unchanged. */
export interface DiskFile {
  /** Writes all of `bytes` at offset `at`, or throws. */
  write(bytes: Uint8Array, at: number): void;
  /** Reads until `into` is full or the file ends. Returns the number of bytes read. */
  read(into: Uint8Array, at: number): number;
  truncate(sizeBytes: number): void;
  sizeBytes(): number;
  /** Makes all previous writes durable. */
  sync(): void;
  /**
   * Syncs on another thread, which also covers previous writes through other handles of the file.
   * Until the event loop calls `onEnd`, this handle may only be closed.
   */
  startSync(onEnd: (error: Error | null) => void): void;
  close(): void;
}

/** A directory. File names are relative to it. */
export interface Disk {
  /** The directory's path, for messages. */
  readonly path: string;
  list(): string[];
  /** Creates or truncates a file, and opens it for reading and writing. */
  create(name: string): DiskFile;
  open(name: string): DiskFile;
  openToRead(name: string): DiskFile;
  rename(from: string, to: string): void;
  remove(name: string): void;
  /** Makes file creations, renames and removals durable. */
  syncDirectory(): void;
}
