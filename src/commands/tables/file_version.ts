// A version as one worker reads it: from shared memory while it is resident, and otherwise from its file.
import { BoundedMap } from "../../bytes/bounded_map.ts";
import { resultOf, type WaitingWork } from "../../runtime/pacing.ts";
import {
  type FileDescription,
  type FileIndex,
  fileNameOf,
  indexBytesOf,
  isSealed,
  parseFileName,
} from "../../table_format/file_format.ts";
import { readDescription, readIndex } from "../../table_format/file_reading.ts";
import type { Version } from "../../table_format/manifest.ts";
import { PageDirectory } from "../../table_format/page_directory.ts";
import { PageScheme, type RowShape, seedOf } from "../../table_format/page_format.ts";
import type { RowLayout } from "../../table_format/row_layout.ts";
import type { Schema } from "../../table_format/schema.ts";
import { DamagedPage, unreadableFile } from "../../table_format/table_error.ts";
import type { Services } from "../services.ts";
import type { CopyPlan } from "./copy_plan.ts";
import { reportDamage } from "./damage_reports.ts";
import { gatherFixed, MALFORMED_PAGE, pageOwners, pageStarts, pageWords } from "./fixed_pages.ts";
import type { GatheredRows } from "./gathered_rows.ts";
import type { KeyWords } from "./key_words.ts";
import { askManagerOnce } from "./manager_requests.ts";
import { isResident } from "./resident_versions.ts";
import { type ReadableVersion, type RowReading, rowReadingOf } from "./row_reading.ts";
import type { Selection } from "./selection.ts";
import { KNOWN_TABLES_MAX } from "./table_store.ts";
import { SEGMENT_BITS, SHARED_INDEX_BYTES_MIN } from "./version_memory.ts";

/** The result of `gatherResident()` if the rows must be read from the file. */
export const NOT_RESIDENT = -1;
/** A step reads no further page once it has this much. */
const READ_BYTES_MAX = 2 ** 20;

/** One worker's open versions by their IDs, whose hashes the manifest's strings have already. */
type OpenFiles = BoundedMap<string, FileVersion>;

const filesByWorker = new WeakMap<Services, OpenFiles>();

export class FileVersion implements ReadableVersion {
  readonly schema: Schema;
  readonly layout: RowLayout;
  readonly shape: RowShape;
  readonly selections: BoundedMap<string, Selection>;
  readonly seed: number;
  readonly directory: PageDirectory;
  readonly #services: Services;
  readonly #scheme: PageScheme;
  readonly #unitBits: number;
  readonly #starts: Uint32Array;

  constructor(
    services: Services,
    readonly name: string,
    readonly fileName: string,
    description: FileDescription,
    { firstSlices, starts }: FileIndex,
  ) {
    const { seed, pageCount, binBits, sliceCount } = description;
    const reading: RowReading = rowReadingOf(description.schema);
    this.schema = reading.schema;
    this.layout = reading.layout;
    this.shape = reading.shape;
    this.selections = reading.selections;
    this.seed = seedOf(seed);
    this.directory = new PageDirectory({ pageCount, binBits, sliceCount, firstSlices });
    this.#services = services;
    this.#scheme = new PageScheme(seed, pageCount, binBits);
    this.#unitBits = description.unitBits;
    this.#starts = starts;
  }

  get isResident(): boolean {
    return isResident(this.#services, this.fileName);
  }

  /** The most keys that one read of the file takes. */
  get fileKeysMax(): number {
    return this.#services.pageReads.pagesMaxOf(this.fileName);
  }

  /**
   * Begins `rows`, gathers those of the first keys, and returns their number. `keys` must stay valid
   * while it waits. Without `mayWait`, it blocks. Throws if a page that it needs cannot be read.
   */
  *gather(
    keys: KeyWords,
    plan: CopyPlan,
    rows: GatheredRows,
    mayWait: boolean,
  ): WaitingWork<number> {
    const count = this.gatherResident(keys, plan, rows);
    if (count !== NOT_RESIDENT) return count;
    try {
      return yield* this.#gatherFromFile(keys, plan, rows, mayWait);
    } catch (error) {
      if (error instanceof DamagedPage) yield* reportDamage(this.#services, error, mayWait);
      throw error;
    }
  }

  /** Like `gather()`, or returns NOT_RESIDENT. It leaves a damaged page to the file's reader. */
  gatherResident(keys: KeyWords, plan: CopyPlan, rows: GatheredRows): number {
    rows.begin(plan, this.shape, keys.count);
    if (keys.count === 0) return 0;
    const pages = this.#services.versionMemory.pagesOf(this.fileName);
    if (pages === undefined || !pages.isReadable) return NOT_RESIDENT;
    this.#locate(keys);
    const count = gatherFixed(pages.segments, this.#scheme, this.shape, keys, keys.count, rows);
    return count !== MALFORMED_PAGE && pages.isReadable ? count : NOT_RESIDENT;
  }

  #locate({ places, count }: KeyWords): void {
    const starts = this.#starts;
    const { binBits } = this.#scheme;
    const segmentShift = SEGMENT_BITS - this.#unitBits;
    const unitMask = (1 << segmentShift) - 1;
    const wordShift = this.#unitBits - 2;
    for (let row = 0; row < count; row++) {
      const page = places[row] >> binBits;
      const start = starts[page] | 0;
      pageOwners[row] = start >>> segmentShift;
      pageStarts[row] = (start & unitMask) << wordShift;
      pageWords[row] = (starts[page + 1] | 0) - start << wordShift;
    }
  }

  #gatherFromFile(
    keys: KeyWords,
    plan: CopyPlan,
    rows: GatheredRows,
    mayWait: boolean,
  ): WaitingWork<number> {
    const { fileName, shape } = this;
    const scheme = this.#scheme;
    const unit = 2 ** this.#unitBits;
    const countMax = Math.min(keys.count, this.fileKeysMax);
    const offsets: number[] = [];
    const lengths: number[] = [];
    for (let bytes = 0; offsets.length < countMax && bytes < READ_BYTES_MAX;) {
      const page = keys.places[offsets.length] >> scheme.binBits;
      const length = (this.#starts[page + 1] - this.#starts[page]) * unit;
      offsets.push(this.#starts[page] * unit);
      lengths.push(length);
      bytes += length;
    }
    const { pageReads } = this.#services;
    return pageReads.read(fileName, { offsets, lengths }, mayWait, (memory, starts) => {
      for (let row = 0; row < starts.length; row++) {
        const page = keys.places[row] >> scheme.binBits;
        if (!isSealed(memory, starts[row], lengths[row], scheme.markOf(page))) {
          throw new DamagedPage(fileName, page);
        }
        pageOwners[row] = 0;
        pageStarts[row] = starts[row] >> 2;
        pageWords[row] = lengths[row] >> 2;
      }
      rows.begin(plan, shape, starts.length);
      const count = gatherFixed([memory], scheme, shape, keys, starts.length, rows);
      if (count === MALFORMED_PAGE) throw unreadableFile(fileName, "a page is malformed");
      return count;
    });
  }
}

/** Returns a version that this worker has opened before. */
export function openedFileVersion(
  services: Services,
  name: string,
  { id }: Version,
): FileVersion | undefined {
  const open = filesOf(services).get(id);
  return open?.name === name ? open : undefined;
}

/** Without `mayWait`, it blocks. Throws if the file is missing, or its footer is damaged. */
export function* openFileVersion(
  services: Services,
  name: string,
  version: Version,
  mayWait: boolean,
): WaitingWork<FileVersion> {
  const opened = openedFileVersion(services, name, version);
  if (opened !== undefined) return opened;
  const { tableFolder, versionMemory } = services;
  const fileName = fileNameOf(name, version.id);
  using file = tableFolder.open(fileName, mayWait);
  const footer = yield* readDescription(file);
  const isShared = indexBytesOf(footer) >= SHARED_INDEX_BYTES_MIN;
  if (isShared && versionMemory.indexOf(fileName) === undefined) {
    // If the first worker cannot read the index, this one's own attempt finds the reason.
    const request = askManagerOnce(services, "shareIndex", fileName).catch(() => {});
    if (mayWait) yield* resultOf(request);
  }
  const index = versionMemory.indexOf(fileName) ?? (yield* readIndex(file, footer));
  const open = openedFileVersion(services, name, version) ??
    new FileVersion(services, name, fileName, footer, versionMemory.indexOf(fileName) ?? index);
  filesOf(services).set(version.id, open);
  return open;
}

function filesOf(services: Services): OpenFiles {
  return filesByWorker.get(services) ?? followFiles(services);
}

function followFiles(services: Services): OpenFiles {
  const files: OpenFiles = new BoundedMap(KNOWN_TABLES_MAX);
  const forget = (fileName: string): void => files.delete(parseFileName(fileName)!.id);
  services.tableFolder.onDeleted(forget);
  services.versionMemory.onIndexChange(forget);
  filesByWorker.set(services, files);
  return files;
}
