// Reads all files of tables slowly and again and again, to find damage before a read or a rollback does.
import { SLICE_MS } from "../../commands/context/turns.ts";
import { tableLogLine } from "../../commands/tables/table_log.ts";
import { counted } from "../../config/counted.ts";
import { resultOf, runPaced, type WaitingWork } from "../../runtime/pacing.ts";
import { sleep } from "../../runtime/sleep.ts";
import { fileNameOf } from "../../tables/file_format.ts";
import {
  type ByteSource,
  PageScan,
  readDescription,
  readIndex,
} from "../../tables/file_reading.ts";
import { hasFiles, type Version } from "../../tables/manifest.ts";
import { TableError } from "../../tables/table_error.ts";
import type { WatchedTable } from "./manifest_scan.ts";
import type { TableHost } from "./table_host.ts";
import { UncachedFile } from "./uncached_file.ts";

/** A file of 20 GB takes 80 minutes. */
const BYTES_PER_MS = 4 * 2 ** 20 / 1000;
/** A shorter read counts as this long, which bounds the reads of small files to 128 a second. */
const READ_BYTES_MIN = 2 ** 15;
/** A file rests this many times as long as its scrub takes, within these bounds. */
const REST_FACTOR = 100;
const REST_MS_MIN = 60_000;
const REST_MS_MAX = 86_400_000;

interface ScrubbedFile {
  readonly table: WatchedTable;
  readonly version: Version;
  dueAtMs: number;
}

export class Scrub {
  readonly #host: TableHost;
  /** By their names. */
  readonly #files = new Map<string, ScrubbedFile>();
  #isRunning: boolean = false;

  constructor(host: TableHost) {
    this.#host = host;
  }

  /** Takes all tables, every second and after each change. */
  follow(tables: readonly WatchedTable[]): void {
    const { clock, services: { metrics } } = this.#host.engine;
    // The first scrub leaves the disk to a load's or a restart's first reads.
    const dueAtMs = clock.nowMs() + REST_MS_MIN;
    const gone = new Set(this.#files.keys());
    for (const table of tables.filter(({ manifest }) => hasFiles(manifest))) {
      for (const version of table.manifest.versions) {
        const fileName = fileNameOf(table.name, version.id);
        if (this.#host.awaits(fileName)) continue;
        if (!gone.delete(fileName)) this.#files.set(fileName, { table, version, dueAtMs });
      }
    }
    for (const fileName of gone) this.#files.delete(fileName);
    for (const fileName of metrics.badPages.read().keys()) {
      if (!this.#files.has(fileName)) metrics.badPages.set(fileName, 0);
    }
    if (!this.#isRunning) this.#scrubDueFiles().catch((error) => this.#host.fail(error));
  }

  async #scrubDueFiles(): Promise<void> {
    const { clock, services } = this.#host.engine;
    this.#isRunning = true;
    for (const [fileName, file] of this.#files) {
      if (clock.nowMs() < file.dueAtMs) continue;
      await runPaced(this.#scrub(fileName, file), {
        sliceMs: SLICE_MS,
        pause: () => services.yieldToClients(),
        isCancelled: () => !this.#files.has(fileName),
      });
      const restMs = REST_FACTOR * file.version.bytes / BYTES_PER_MS;
      file.dueAtMs = clock.nowMs() + Math.min(REST_MS_MAX, Math.max(REST_MS_MIN, restMs));
    }
    this.#isRunning = false;
  }

  *#scrub(fileName: string, { table: { name, database }, version }: ScrubbedFile): WaitingWork {
    const { engine: { services }, folder } = this.#host;
    const { badPages } = services.metrics;
    const knownCount = badPages.read().get(fileName) ?? 0;
    let scan: PageScan | null = null;
    let badCount = 0;
    let cause = "";
    try {
      const file = folder.open(fileName);
      using _file = file;
      const uncached = new UncachedFile(file);
      using _uncached = uncached;
      const source = paced(uncached, () => {
        if (badCount > knownCount) badPages.set(fileName, badCount);
      });
      const description = yield* readDescription(source);
      scan = new PageScan(source, description, yield* readIndex(source, description));
      while (!scan.isDone) if ((yield* scan.next()) === null) badCount++;
    } catch (error) {
      cause = `: ${TableError.from(error).message}`;
      badCount += version.pageCount - (scan?.number ?? 0);
    }
    badPages.set(fileName, badCount);
    if (badCount <= knownCount) return;
    const text = `version ${version.number} has ${counted(badCount, "bad page")}${cause}`;
    services.log("warning", tableLogLine(name, database, text));
  }
}

/** Returns a source that calls `beforeRead`, and waits until the rate allows each read. */
function paced(source: ByteSource, beforeRead: () => void): ByteSource {
  const { fileName, bytes } = source;
  function* read(into: Uint8Array, offset: number): WaitingWork {
    beforeRead();
    yield* resultOf(sleep(Math.max(READ_BYTES_MIN, into.length) / BYTES_PER_MS));
    yield* source.read(into, offset);
  }
  return { fileName, bytes, read };
}
