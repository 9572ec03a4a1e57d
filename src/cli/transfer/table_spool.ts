// Collects the strings of tables in a temporary file, because a copy brings them in any order, and
// they may exceed memory.
import { UnlinkedFile } from "../../startup/unlinked_file.ts";
import {
  hasFiles,
  type Manifest,
  parseManifest,
  type Version,
} from "../../table_format/manifest.ts";
import { StringVersion } from "../../table_format/string_version.ts";
import { TableError } from "../../table_format/table_error.ts";
import type { TableKey } from "../../table_format/table_keys.ts";
import type { CommandBatch } from "./command_batch.ts";
import { partsOf } from "./table_inventory.ts";
import { filterTableKeys, NEEDS_SYNC } from "./table_selection.ts";

export type SpoolFile = Pick<UnlinkedFile, "write" | "read" | "close">;

/** In place of a page's number. */
const SCHEMA = -1;

/** The strings of a version, in the order of their arrival. */
interface SpooledVersion {
  readonly numbers: number[];
  readonly offsets: number[];
  readonly lengths: number[];
}

export interface SpooledTable {
  readonly database: number;
  readonly name: string;
  manifest: Uint8Array | null;
  /** By ID. */
  readonly versions: Map<string, SpooledVersion>;
}

export interface CopiedTable {
  readonly manifest: Manifest;
  readonly versions: readonly StringVersion[];
  /** Names a version of which the copy lacks pages, if there is one. */
  readonly flaw: string | null;
}

export class TableSpool implements Disposable {
  /** By `labelOf()`. */
  readonly tables = new Map<string, SpooledTable>();
  readonly #openFile: () => SpoolFile;
  #file: SpoolFile | null = null;
  #length: number = 0;
  #buffer: Uint8Array = new Uint8Array(0);

  /** `openFile` is called for the first schema or page. The default is a file in `TMPDIR`. */
  constructor(openFile: () => SpoolFile = () => new UnlinkedFile()) {
    this.#openFile = openFile;
  }

  /** Takes the strings of all tables, or of those with these labels. Returns the rest of the batch. */
  takeFrom(batch: CommandBatch, database: number, labels?: ReadonlySet<string>): CommandBatch {
    return filterTableKeys(batch, (key, read) => {
      const parts = partsOf(key);
      if (parts === null || labels?.has(labelOf(database, parts.name)) === false) return true;
      const value = read();
      if (value !== null) this.#add(database, parts, value);
      return value === null;
    });
  }

  /** Throws a `TableError` if the manifest or a schema is missing or damaged. */
  open(table: SpooledTable): CopiedTable {
    if (table.manifest === null) throw new TableError("the copy of the table lacks its manifest");
    const manifest = parseManifest(table.manifest, table.name);
    if (hasFiles(manifest)) throw new TableError(NEEDS_SYNC);
    let flaw: string | null = null;
    const versions = manifest.versions.map((version) => {
      const spooled = table.versions.get(version.id) ?? newVersion();
      if (!spooled.numbers.includes(SCHEMA)) {
        throw new TableError(`the copy of the table lacks the schema of version ${version.number}`);
      }
      const indexes = indexesOfPages(spooled, version);
      if (indexes.includes(-1)) {
        flaw = `the copy of the table lacks pages of version ${version.number}`;
      }
      const schema = this.#read(spooled, spooled.numbers.lastIndexOf(SCHEMA));
      return new StringVersion(version, schema, (page) => this.#read(spooled, indexes[page]));
    });
    return { manifest, versions, flaw };
  }

  [Symbol.dispose](): void {
    this.#file?.close();
  }

  #add(database: number, { name, id, page = SCHEMA }: TableKey, value: Uint8Array): void {
    const table = this.tables.getOrInsertComputed(
      labelOf(database, name),
      (): SpooledTable => ({ database, name, manifest: null, versions: new Map() }),
    );
    if (id === undefined) {
      table.manifest = value.slice();
      return;
    }
    const { numbers, offsets, lengths } = table.versions.getOrInsertComputed(id, newVersion);
    numbers.push(page);
    offsets.push(this.#length);
    lengths.push(value.length);
    try {
      this.#file ??= this.#openFile();
      this.#file.write(value, this.#length);
    } catch (cause) {
      const reason = (cause as Error).message;
      throw new Error(
        `cannot keep the table '${name}' in a temporary file (see TMPDIR): ${reason}`,
      );
    }
    this.#length += value.length;
  }

  /** The bytes are valid until the next call. */
  #read({ offsets, lengths }: SpooledVersion, index: number): Uint8Array | null {
    if (index < 0) return null;
    if (this.#buffer.length < lengths[index]) this.#buffer = new Uint8Array(2 * lengths[index]);
    const bytes = this.#buffer.subarray(0, lengths[index]);
    this.#file!.read(bytes, offsets[index]);
    return bytes;
  }
}

export function labelOf(database: number, name: string): string {
  return `${database} ${name}`;
}

function newVersion(): SpooledVersion {
  return { numbers: [], offsets: [], lengths: [] };
}

/** Returns the index of each page's last string, or −1. */
function indexesOfPages({ numbers }: SpooledVersion, { pageCount }: Version): Int32Array {
  const indexes = new Int32Array(pageCount).fill(-1);
  for (const [index, page] of numbers.entries()) {
    if (page !== SCHEMA && page < pageCount) indexes[page] = index;
  }
  return indexes;
}
