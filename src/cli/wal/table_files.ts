// Finds the files that the manifests of a data directory name, and checks them.
import { counted } from "../../config/counted.ts";
import { isTableKey } from "../../config/table_prefix.ts";
import { runNow, type WaitingWork } from "../../runtime/pacing.ts";
import { fileNameOf } from "../../table_format/file_format.ts";
import {
  type ByteSource,
  PageScan,
  readDescription,
  readIndex,
} from "../../table_format/file_reading.ts";
import { hasFiles, manifestIn } from "../../table_format/manifest.ts";
import { unreadableFile } from "../../table_format/table_error.ts";
import type { Disk } from "../../wal/disk/disk_interface.ts";
import { isProgramError } from "../../wal/disk/disk_errors.ts";
import { FLUSH, PUT, REMOVE, VALUE_STRING } from "../../wal/effect_kinds.ts";
import { EffectReader } from "../../wal/encoding/effect_reader.ts";
import type { RecordTarget } from "../../wal/files/frame_records.ts";
import { manifestNameOf } from "../transfer/table_inventory.ts";

/** The shell's pattern for the files of tables. */
export const TABLE_FILES = "snapshot-table-*.mfs";

export interface NamedFile {
  readonly fileName: string;
  readonly name: string;
  /** The number of its version. */
  readonly number: number;
}

export interface FileCheck {
  readonly isIntact: boolean;
  /** A line about the file, without its name. */
  readonly text: string;
}

/** Validates the effects of records, and follows the manifests through them. */
export class NamedFiles implements RecordTarget {
  /** By the database, and then by the table's name. */
  readonly #databases = new Map<number, Map<string, readonly NamedFile[]>>();
  /** The names of the tables that have been seen as strings. */
  readonly unconverted = new Set<string>();
  #bytes: Uint8Array = new Uint8Array(0);
  #reader: EffectReader = new EffectReader(this.#bytes);

  get files(): NamedFile[] {
    const all = [...this.#databases.values()].flatMap((tables) => [...tables.values()].flat());
    return [...new Map(all.map((file) => [file.fileName, file])).values()];
  }

  take(bytes: Uint8Array, _view: DataView, start: number, end: number): string | null {
    return this.follow(bytes, start, end);
  }

  /** Returns the error of a malformed effect, or null. */
  follow(bytes: Uint8Array, start: number, end: number): string | null {
    if (bytes !== this.#bytes) this.#reader = new EffectReader(bytes);
    this.#bytes = bytes;
    for (let at = start; at < end;) {
      at = this.#reader.next(at, end);
      if (at < 0) return this.#reader.error;
      this.#apply();
    }
    return null;
  }

  #apply(): void {
    const bytes = this.#bytes;
    const { kind, type, database, keyStart, keyEnd, valueStart, valueEnd } = this.#reader;
    if (kind === FLUSH && database < 0) this.#databases.clear();
    if (kind === FLUSH) this.#databases.delete(database);
    if (kind !== PUT && kind !== REMOVE || !isTableKey(bytes, keyStart, keyEnd)) return;
    const name = manifestNameOf(bytes.subarray(keyStart, keyEnd));
    if (name === null) return;
    const isString = kind === PUT && type === VALUE_STRING;
    const manifest = manifestIn(isString ? bytes.subarray(valueStart, valueEnd) : null, name);
    if (manifest !== null && !hasFiles(manifest)) this.unconverted.add(name);
    const versions = manifest !== null && hasFiles(manifest) ? manifest.versions : [];
    this.#databases.getOrInsert(database, new Map()).set(
      name,
      versions.map(({ id, number }) => ({ fileName: fileNameOf(name, id), name, number })),
    );
  }
}

/** Reads all pages of a file. `onRead` gets the length of each read. */
export function checkTableFile(
  disk: Disk,
  { fileName, name, number }: NamedFile,
  onRead: (bytes: number) => void,
): FileCheck {
  const what = `version ${number} of the table '${name}'`;
  try {
    const file = disk.openToRead(fileName);
    try {
      const source: ByteSource = {
        fileName,
        bytes: file.sizeBytes(),
        *read(into: Uint8Array, offset: number): WaitingWork {
          if (file.read(into, offset) < into.length) throw unreadableFile(fileName, "it is short");
          onRead(into.length);
          yield null;
        },
      };
      const { rowCount, badCount } = runNow(scanPages(source));
      const state = badCount === 0 ? "intact" : counted(badCount, "damaged page");
      const size = `${counted(rowCount, "row")}, ${counted(source.bytes, "byte")}`;
      return { isIntact: badCount === 0, text: `${what}, ${size}; ${state}` };
    } finally {
      file.close();
    }
  } catch (error) {
    if (isProgramError(error)) throw error;
    const reason = error instanceof Deno.errors.NotFound ? "missing" : (error as Error).message;
    return { isIntact: false, text: `${what}; ${reason}` };
  }
}

function* scanPages(source: ByteSource): WaitingWork<{ rowCount: number; badCount: number }> {
  const footer = yield* readDescription(source);
  const scan = new PageScan(source, footer, yield* readIndex(source, footer));
  let badCount = 0;
  while (!scan.isDone) if ((yield* scan.next()) === null) badCount++;
  return { rowCount: footer.rowCount, badCount };
}
