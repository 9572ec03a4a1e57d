// `mayfly wal repair`: copies the intact data, up to the first corruption, into a new directory.
//
// A corrupt snapshot is copied up to the corruption, and the WAL is still copied after it, so some
// keys may be missing. A corrupt WAL ends at the corruption, because later records would give wrong
// results without the ones before them. The tables' files are copied as they are, because a damaged
// page fails only its own reads.
import { counted } from "../../config/counted.ts";
import { parseFileName } from "../../table_format/file_format.ts";
import type { Disk } from "../../wal/disk/disk_interface.ts";
import { DirectoryWriter } from "../../wal/files/directory_writer.ts";
import { type FileScan, type RecordVisitor, scanFile } from "../../wal/files/file_scan.ts";
import { coveredSegments } from "../../wal/recovery/recovery.ts";
import {
  AFTER_FAILURE,
  decodeFileHeader,
  FILE_HEADER_BYTES,
  type FileHeader,
  sequenceOfName,
} from "../../wal/files/segment.ts";
import type { ToolOutput } from "../tool_failure.ts";
import {
  byteProgress,
  bytesOf,
  type LockedDirectory,
  openEmpty,
  openStopped,
} from "./directory.ts";
import { checkTableFile, NamedFiles } from "./table_files.ts";

const COPY_BYTES = 2 ** 20;

/** Prints what was copied and what was skipped. Does not modify the source directory. */
export function walRepair(path: string, into: string, output: ToolOutput): void {
  using source = openStopped(path);
  using target = openEmpty(into);
  const allBytes = bytesOf(source) + bytesOf(source, source.tableFiles);
  const progress = byteProgress(output.progress, "copying", allBytes);
  const writer = new DirectoryWriter({ disk: target.disk, serverId: serverIdOf(source) });
  try {
    const repair = new Repair(source, writer, progress);
    repair.run();
    const tableFileCount = repair.copyTables(target);
    const { files, records, snapshotRecords, nextSequence } = writer.finish();
    progress(allBytes);
    for (const line of repair.skipped) output.print(`skipped: ${line}\n`);
    if (repair.skipped.length === 0) output.print("nothing was skipped: the directory is intact\n");
    const held = `${counted(snapshotRecords, "snapshot record")}, ${
      counted(records, "WAL record")
    }`;
    output.print(
      `${into}: ${
        counted(files.length + tableFileCount, "file")
      }, ${held}, next sequence ${nextSequence}\n`,
    );
  } catch (error) {
    writer.abandon();
    for (const name of target.disk.list()) {
      if (parseFileName(name) !== null) target.disk.remove(name);
    }
    throw error;
  } finally {
    progress(allBytes);
  }
}

class Repair {
  /** Report lines that describe the skipped data. */
  readonly skipped: string[] = [];
  readonly #source: LockedDirectory;
  readonly #writer: DirectoryWriter;
  readonly #progress: (doneBytes: number) => void;
  readonly #named: NamedFiles = new NamedFiles();
  #doneBytes = 0;

  constructor(
    source: LockedDirectory,
    writer: DirectoryWriter,
    progress: (doneBytes: number) => void,
  ) {
    this.#source = source;
    this.#writer = writer;
    this.#progress = progress;
  }

  run(): void {
    const { snapshots, segments } = this.#source, snapshot = snapshots.at(-1);
    let sequence = 0;
    if (snapshot !== undefined) {
      sequence = sequenceOfName(snapshot, "snapshot")!;
      this.#writer.beginSnapshot();
      if ((headerOf(this.#source.disk, snapshot)?.firstSequence ?? sequence) !== sequence) {
        this.#skipMisnamed(snapshot);
      } else {
        const scan = this.#scan(
          snapshot,
          (bytes, start, end) => {
            this.#named.follow(bytes, start, end);
            this.#writer.snapshotRecord(bytes.subarray(start, end));
          },
        );
        if (scan.end === "broken") this.#skip(snapshot, scan);
      }
    }
    this.#copyLog(segments.slice(coveredSegments(segments, sequence)), sequence);
  }

  /** Copies the files that the copied manifests name, and returns their number. */
  copyTables({ disk: target }: LockedDirectory): number {
    const { disk, tableFiles } = this.#source;
    const existing = new Set(tableFiles);
    let count = 0;
    for (const file of this.#named.files) {
      const { fileName } = file;
      const { isIntact, text } = checkTableFile(disk, file, (bytes) => this.#advance(bytes));
      if (!isIntact) this.skipped.push(`${fileName}: ${text}`);
      if (!existing.has(fileName)) continue;
      copyFile(disk, target, fileName);
      count++;
    }
    return count;
  }

  #advance(bytes: number): void {
    this.#doneBytes += bytes;
    this.#progress(this.#doneBytes);
  }

  #copyLog(segments: readonly string[], snapshotSequence: number): void {
    let next = snapshotSequence;
    for (const [i, name] of segments.entries()) {
      const first = sequenceOfName(name, "wal")!;
      const isMissing = i === 0 ? next > 0 && first > next : first !== next;
      if (isMissing) {
        this.skipped.push(`${name}: starts at sequence ${first}, expected ${next}`);
        return this.#skipAll(segments.slice(i + 1));
      }
      const scan = this.#copySegment(name, i === 0 ? Math.max(1, next) : 0, snapshotSequence);
      if (scan === null) return this.#skipAll(segments.slice(i + 1));
      next = first + scan.records;
      if (scan.end === "broken") {
        this.#skip(name, scan);
        return this.#skipAll(segments.slice(i + 1));
      }
    }
  }

  /** Copies a segment's records from `snapshotSequence` on. Returns null if it is unusable. */
  #copySegment(name: string, beginAt: number, snapshotSequence: number): FileScan | null {
    const first = sequenceOfName(name, "wal")!;
    const header = headerOf(this.#source.disk, name);
    if (header !== null && header.firstSequence !== first) return this.#skipMisnamed(name);
    if (header !== null && (header.flags & AFTER_FAILURE) !== 0 && first > snapshotSequence) {
      this.skipped.push(
        `${name}: started after a WAL failure without a following snapshot, so it is ignored`,
      );
      return null;
    }
    // Without a snapshot the WAL may start at any sequence number. Earlier writes are lost.
    if (beginAt > 0) this.#writer.beginLog(Math.max(first, beginAt));
    let sequence = first;
    return this.#scan(name, (bytes, start, end) => {
      if (sequence++ < snapshotSequence) return;
      this.#named.follow(bytes, start, end);
      this.#writer.record(bytes.subarray(start, end));
    });
  }

  #skipMisnamed(name: string): null {
    this.skipped.push(`${name}: its sequence number does not match its name`);
    return null;
  }

  #scan(name: string, visit: RecordVisitor): FileScan {
    const file = this.#source.disk.openToRead(name);
    try {
      const scan = scanFile(file, visit, (bytes) => this.#advance(bytes));
      if (!scan.isNewer) return scan;
    } finally {
      file.close();
    }
    throw new Error(
      `${this.#source.disk.path}/${name} contains data that this version cannot read: written by a newer version of mayfly`,
    );
  }

  #skip(name: string, { problem, endOffset, sizeBytes }: FileScan): void {
    this.skipped.push(
      `${name}: ${counted(sizeBytes - endOffset, "byte")} from offset ${endOffset}: ${problem}`,
    );
  }

  #skipAll(names: readonly string[]): void {
    for (const name of names) this.skipped.push(`${name}: follows corrupt or missing data`);
  }
}

function copyFile(from: Disk, to: Disk, name: string): void {
  using files = new DisposableStack();
  const source = files.adopt(from.openToRead(name), (file) => file.close());
  const copy = files.adopt(to.create(name), (file) => file.close());
  const chunk = new Uint8Array(COPY_BYTES);
  const sizeBytes = source.sizeBytes();
  for (let at = 0; at < sizeBytes; at += COPY_BYTES) {
    copy.write(chunk.subarray(0, source.read(chunk, at)), at);
  }
  copy.sync();
}

/** Returns the server ID from any intact file header, or else a new ID. */
function serverIdOf({ disk, snapshots, segments }: LockedDirectory): Uint8Array {
  for (const name of [...snapshots, ...segments].toReversed()) {
    const header = headerOf(disk, name);
    if (header !== null) return header.serverId;
  }
  return crypto.getRandomValues(new Uint8Array(16));
}

/** Returns a file's header, or null if it is unreadable. The scan of the file reports why. */
function headerOf(disk: LockedDirectory["disk"], name: string): FileHeader | null {
  const file = disk.openToRead(name), bytes = new Uint8Array(FILE_HEADER_BYTES);
  try {
    const decoded = decodeFileHeader(bytes.subarray(0, file.read(bytes, 0)));
    return "ok" in decoded ? decoded.ok : null;
  } finally {
    file.close();
  }
}
