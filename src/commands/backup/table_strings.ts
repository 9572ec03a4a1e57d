// Writes the tables that have files to an RDB file as strings, which is the form that Redis
// can hold. The manifests and the erased IDs are those of the backup's point in time.
import { latin1 } from "../../bytes/latin1.ts";
import { FlatBytes } from "../../bytes/piecewise_bytes.ts";
import { counted } from "../../config/counted.ts";
import type { RdbFileWriter } from "../../rdb/file_writer.ts";
import { resultOf, type WaitingWork } from "../../runtime/pacing.ts";
import { ErasedKeys } from "../../table_format/erased_keys.ts";
import { fileNameOf } from "../../table_format/file_format.ts";
import { readDescription, readIndex } from "../../table_format/file_reading.ts";
import {
  hasFiles,
  identityOf,
  type Manifest,
  manifestBytes,
  manifestIn,
  type Version,
} from "../../table_format/manifest.ts";
import { encodeDirectory } from "../../table_format/page_directory.ts";
import type { StringSchema } from "../../table_format/schema.ts";
import { STRINGS_FORMAT } from "../../table_format/stored_json.ts";
import { SurvivingPages } from "../../table_format/surviving_pages.ts";
import { TableError } from "../../table_format/table_error.ts";
import {
  erasedKey,
  isErasedKey,
  manifestKey,
  pagePrefix,
  parseTableKey,
  schemaKey,
} from "../../table_format/table_keys.ts";
import type { Services } from "../services.ts";
import { reportDamage } from "../tables/damage_reports.ts";
import { askManager } from "../tables/manager_requests.ts";
import { tableLogLine } from "../tables/table_log.ts";
import { isUnsettled } from "../tables/table_settling.ts";
import type { KeySpool, ServerState } from "./key_spool.ts";

/**
 * It stands for a damaged page, whose reads then fail in the restored table too, and for the schema of a
 * version that is left out. `export` looks for it.
 */
const DAMAGED = new Uint8Array(0);
const encoder = new TextEncoder();

interface FileTable {
  readonly database: number;
  readonly name: string;
  readonly manifest: Manifest;
}

export class TableStrings {
  /** Both are by the database's number and the table's name, or the key. */
  readonly #tables = new Map<string, FileTable>();
  readonly #erasureLogs = new Map<string, Uint8Array>();
  /** Whether the store has schemas or pages that were held back. */
  #hasStrings: boolean = false;

  constructor(readonly services: Services, readonly to: RdbFileWriter) {}

  /** Writes all keys of the spool, and its tables. Their files must still exist. */
  *writeAll(spool: KeySpool, state: ServerState): WaitingWork {
    const writesTableKey = this.#sortOut.bind(this);
    yield* spool.writeKeys(this.to, state, { writesTableKey, writesOtherKeys: true });
    if (this.#hasStrings) {
      const writesTableKey = this.#isNeededString.bind(this);
      yield* spool.writeKeys(this.to, state, { writesTableKey, writesOtherKeys: false });
    }
    yield* this.#writeTables();
  }

  /** Keeps what describes the tables with files, and returns whether a key is written as it is. */
  #sortOut(database: number, key: Uint8Array, read: () => Uint8Array | null): boolean {
    const text = latin1(key);
    if (isErasedKey(text)) {
      const log = read();
      if (log !== null) this.#erasureLogs.set(`${database} ${text}`, log.slice());
      return false;
    }
    const { name, id } = parseTableKey(text) ?? {};
    if (name === undefined) return true;
    if (id !== undefined) {
      this.#hasStrings = true;
      return false;
    }
    const manifest = manifestIn(read(), name);
    if (manifest === null || !hasFiles(manifest)) return true;
    this.#tables.set(`${database} ${name}`, { database, name, manifest });
    return false;
  }

  /** The strings that the migration has yet to delete would repeat keys, and may have erased rows. */
  #isNeededString(database: number, key: Uint8Array): boolean {
    const { name, id } = parseTableKey(latin1(key)) ?? {};
    return id !== undefined && !this.#tables.has(`${database} ${name}`);
  }

  *#writeTables(): WaitingWork {
    for (const table of this.#tables.values()) {
      const { database, name, manifest } = table;
      if (manifest.versions.length === 0) continue;
      // A cluster's node may still be downloading a file.
      if (isUnsettled(this.services, name, manifest)) {
        yield* resultOf(askManager(this.services, "settle", database, name));
      }
      const versions: Version[] = [];
      for (const version of manifest.versions) {
        try {
          versions.push(yield* this.#writeVersion(table, version));
        } catch (error) {
          const { message } = TableError.from(error);
          this.#warn(table, `the backup lacks version ${version.number}: ${message}`);
          // A restore then reports the table, instead of leaving it without a served version.
          if (version.number === manifest.served) versions.push(version);
          else this.to.string(database, encoder.encode(schemaKey(name, version.id)), DAMAGED);
        }
      }
      const strings = { ...manifest, format: STRINGS_FORMAT, versions, claim: null };
      this.to.string(database, encoder.encode(manifestKey(name)), manifestBytes(strings));
    }
  }

  /** Returns the version as the manifest of strings has it. Their keys have its seed as their ID. */
  *#writeVersion(table: FileTable, version: Version): WaitingWork<Version> {
    const { database, name } = table;
    const log = this.#erasureLogs.get(`${database} ${erasedKey(name)}`);
    const erased = new ErasedKeys().follow(log === undefined ? null : new FlatBytes(log), version);
    using file = this.services.tableFolder.open(fileNameOf(name, version.id));
    const footer = yield* readDescription(file);
    const index = yield* readIndex(file, footer);
    const pages = new SurvivingPages(file, footer, index, erased);
    const { schema: { keys, columns, live }, seed: id, rowCount } = pages.contents;
    const prefix = pagePrefix(name, id);
    let bytes = 0;
    let damagedCount = 0;
    while (!pages.isDone) {
      const key = encoder.encode(prefix + pages.number);
      const page = (yield* pages.next()) ?? DAMAGED;
      this.to.string(database, key, page);
      bytes += page.length;
      if (page === DAMAGED) damagedCount++;
      yield null;
    }
    const directory = encodeDirectory({ ...footer, firstSlices: index.firstSlices });
    const schema: StringSchema = {
      format: STRINGS_FORMAT,
      ...directory,
      keys,
      columns,
      ...live && { live },
    };
    this.to.string(
      database,
      encoder.encode(schemaKey(name, id)),
      encoder.encode(JSON.stringify(schema)),
    );
    if (damagedCount > 0) {
      yield* reportDamage(this.services, file, true);
      this.#warn(
        table,
        `the backup has ${counted(damagedCount, "damaged page")} of version ${version.number}`,
      );
    }
    return { ...identityOf(version), id, rowCount, bytes };
  }

  #warn({ name, database }: FileTable, text: string): void {
    this.services.log("warning", tableLogLine(name, database, text));
  }
}
