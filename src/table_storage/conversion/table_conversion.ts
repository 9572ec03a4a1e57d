// Writes the files of one table whose versions are strings, and then replaces its manifest.
import { tableLogLine } from "../../commands/tables/table_log.ts";
import { TableStore } from "../../commands/tables/table_store.ts";
import { counted } from "../../config/counted.ts";
import { resultOf, type WaitingWork } from "../../runtime/pacing.ts";
import { fileBytesOf, type FileDescription, fileNameOf } from "../../table_format/file_format.ts";
import {
  hasFiles,
  type Manifest,
  MANIFEST_BYTES_MAX,
  manifestBytes,
  parseManifest,
  STAMP_BYTES,
  type Version,
} from "../../table_format/manifest.ts";
import { SCHEMA_BYTES_MAX } from "../../table_format/schema.ts";
import { FILES_FORMAT } from "../../table_format/stored_json.ts";
import { type PageStrings, StringVersion } from "../../table_format/string_version.ts";
import { TableError } from "../../table_format/table_error.ts";
import { manifestKey, pagePrefix, randomId, schemaKey } from "../../table_format/table_keys.ts";
import { runInBackground } from "../background_work.ts";
import { SpreadStrings } from "./spread_strings.ts";
import { askInternally } from "../../server/internal_command.ts";
import { type Create, finishCopy, withNewFiles } from "../life/local_copies.ts";
import { publish } from "../life/offers.ts";
import type { Scheduler } from "../life/scheduler.ts";
import type { WatchedTable } from "../life/ports.ts";
import type { TableHost } from "../table_host.ts";

/** A version with its new ID. It has no file if its schema is lost, so its reads still fail. */
interface PlannedVersion {
  readonly version: Version;
  readonly file: { readonly strings: StringVersion; readonly description: FileDescription } | null;
}

export class TableConversion {
  readonly #tables: TableStore;
  readonly #warnings: string[] = [];

  /** Unless it `acceptsGaps`, it fails if a key is missing. */
  constructor(
    readonly host: TableHost,
    readonly life: Scheduler,
    readonly table: WatchedTable,
    readonly acceptsGaps: boolean,
  ) {
    const { store, services, clock } = host.engine;
    this.#tables = new TableStore(
      store,
      services.settings.databaseAt(table.database),
      clock.nowMs(),
    );
  }

  /** Does nothing if the table has changed meanwhile. Throws a `TableError`. */
  run(): Promise<void> {
    return withNewFiles(this.life, "conversion", (create) => this.#convert(create));
  }

  async #convert(create: Create): Promise<void> {
    const { engine } = this.host;
    const { services } = engine;
    const { name, database } = this.table;
    const stored = this.#tables.copyOf(manifestKey(name), MANIFEST_BYTES_MAX);
    const manifest = stored && parseManifest(stored, name);
    if (manifest === null || hasFiles(manifest)) return;
    using spread = services.cluster && new SpreadStrings(this.host, database);
    const planned = await runInBackground(engine, this.#plan(manifest, spread));
    const written = planned.filter(({ file }) => file !== null);
    await create(
      written.map(({ version: { id, bytes } }) => ({ fileName: fileNameOf(name, id), bytes })),
    );
    for (const each of written) await runInBackground(engine, this.#write(each));
    await publish(
      this.life,
      written.map(({ version: { id, bytes } }) => ({ name, id, bytes, willBeServed: false })),
      true,
    );
    const versions = planned.map(({ version }) => version);
    const converted = manifestBytes({ ...manifest, format: FILES_FORMAT, versions, claim: null });
    const command = ["TABLE._FILES", "CONVERT", name, stored!.subarray(0, STAMP_BYTES), converted];
    const reply = await askInternally(this.host, database, command);
    if ("error" in reply) throw TableError.of(reply.error);
    if (reply.result === 0) return;
    const text = `turned ${counted(written.length, "version")} into files`;
    services.log("info", tableLogLine(name, database, text));
    for (const text of this.#warnings) services.log("warning", tableLogLine(name, database, text));
  }

  *#plan({ versions }: Manifest, spread: SpreadStrings | null): WaitingWork<PlannedVersion[]> {
    const planned: PlannedVersion[] = [];
    for (const version of versions) {
      const id = randomId();
      const prefix = pagePrefix(this.table.name, version.id);
      const pages: PageStrings = spread === null
        ? (number) => this.#tables.copyOf(prefix + number)
        : yield* resultOf(spread.gather(prefix, version));
      const strings = this.#stringsOf(version, pages);
      if (strings === null) {
        planned.push({ version: { ...version, id }, file: null });
        continue;
      }
      const description = yield* strings.describe();
      if (strings.damagedCount > 0) {
        const pages = counted(strings.damagedCount, "missing or damaged page");
        this.#warnings.push(`version ${version.number} has ${pages}`);
      }
      const size = { rowCount: description.rowCount, bytes: fileBytesOf(description) };
      planned.push({ version: { ...version, id, ...size }, file: { strings, description } });
    }
    return planned;
  }

  #stringsOf(version: Version, pages: PageStrings): StringVersion | null {
    const { name } = this.table;
    const prefix = pagePrefix(name, version.id);
    const stringOf = (number: number): Uint8Array | null => {
      const bytes = pages(number);
      if (bytes !== null || this.acceptsGaps) return bytes;
      throw new TableError(`its page ${prefix}${number} is missing`);
    };
    try {
      const schema = this.#tables.copyOf(schemaKey(name, version.id), SCHEMA_BYTES_MAX);
      return new StringVersion(version, schema, stringOf);
    } catch (error) {
      if (!this.acceptsGaps) throw error;
      this.#warnings.push(TableError.from(error).message);
      return null;
    }
  }

  *#write({ version, file }: PlannedVersion): WaitingWork {
    const { folder } = this.host;
    const fileName = fileNameOf(this.table.name, version.id);
    for (const { offset, bytes } of file!.strings.chunksOf(file!.description)) {
      yield* resultOf(folder.write(fileName, offset, bytes));
    }
    yield* resultOf(finishCopy(this.life, fileName));
  }
}
