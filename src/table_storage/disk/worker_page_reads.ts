// One worker's reads of pages from the files of tables, within a bound on their memory.
import { BoundedMap } from "../../bytes/bounded_map.ts";
import { POOLED_BYTES_MAX, pooledBytes } from "../../bytes/pooled_arrays.ts";
import { recycle, reusedBytes } from "../../bytes/recycled_bytes.ts";
import type { TableFolder } from "../../commands/tables/table_folder.ts";
import type { PageRanges, PageReads } from "../../commands/tables/version_memory.ts";
import type { RangeBatch } from "../../runtime/io/cached_reads.ts";
import type { EventLoop } from "../../runtime/io/event_loop.ts";
import { CacheRecord, RangeReads } from "../../runtime/io/range_reads.ts";
import { resultOf, type WaitingWork } from "../../runtime/pacing.ts";
import type { WorkerMetrics } from "../../telemetry/metrics.ts";
import { parseFileName } from "../../table_format/file_format.ts";
import { SLACK_BYTES, WordBuffer, type WordViews } from "../../table_format/word_buffer.ts";

/** The pages that all calls together may be reading. A larger read runs alone. */
const READING_BYTES_MAX = 4 * 2 ** 20;
const RECORDS_MAX = 1024;
const NO_BYTES = new Uint8Array(0);

interface Turn {
  readonly bytes: number;
  start(): void;
}

interface KnownFile {
  readonly tableName: string;
  readonly record: CacheRecord;
}

export class WorkerPageReads implements PageReads {
  readonly #folder: TableFolder;
  readonly #metrics: WorkerMetrics;
  readonly #reads: RangeReads;
  readonly #files = new BoundedMap<string, KnownFile>(RECORDS_MAX);
  /** In order of arrival. */
  readonly #waiting = new Set<Turn>();
  #readingBytes: number = 0;

  constructor(folder: TableFolder, metrics: WorkerMetrics, loop: EventLoop | null) {
    this.#folder = folder;
    this.#metrics = metrics;
    this.#reads = new RangeReads(loop, allocate);
  }

  pagesMaxOf(fileName: string): number {
    return this.#files.getOrInsertComputed(fileName, unreadFile).record.rangesMax;
  }

  *read<Result>(
    fileName: string,
    { offsets, lengths }: PageRanges,
    mayWait: boolean,
    use: (memory: WordViews, starts: readonly number[]) => Result,
  ): WaitingWork<Result> {
    const bytes = lengths.reduce((sum, length) => sum + length, 0);
    if (mayWait && (this.#waiting.size > 0 || !this.#hasRoom(bytes))) yield* this.#awaitTurn(bytes);
    else this.#readingBytes += bytes;
    const batch: RangeBatch = { offsets, lengths, memory: NO_BYTES, starts: [] };
    const held = new DisposableStack();
    let reading: Promise<void> | null = null;
    held.defer(() => {
      if (batch.memory.length > POOLED_BYTES_MAX) recycle(batch.memory.buffer);
      this.#release(bytes);
    });
    try {
      const file = held.use(this.#folder.open(fileName));
      const { tableName, record } = this.#files.getOrInsertComputed(fileName, unreadFile);
      this.#metrics.labelled.tables.add(tableName, "diskReads", lengths.length);
      reading = this.#reads.read(file, record, batch, mayWait && !file.isInMemory);
      if (reading !== null) yield* resultOf(reading);
      reading = null;
      return use(new WordBuffer(batch.memory), batch.starts);
    } finally {
      // The kernel may still write to the memory of a call that was cancelled.
      if (reading === null) held.dispose();
      else void reading.catch(() => {}).then(() => held.dispose());
    }
  }

  #hasRoom(bytes: number): boolean {
    return this.#readingBytes === 0 || this.#readingBytes + bytes <= READING_BYTES_MAX;
  }

  *#awaitTurn(bytes: number): WaitingWork {
    const { promise, resolve } = Promise.withResolvers<void>();
    const turn: Turn = { bytes, start: resolve };
    let isCancelled = true;
    this.#waiting.add(turn);
    try {
      yield* resultOf(promise);
      isCancelled = false;
    } finally {
      if (isCancelled) this.#release(this.#waiting.delete(turn) ? 0 : bytes);
    }
  }

  #release(bytes: number): void {
    this.#readingBytes -= bytes;
    for (const turn of this.#waiting) {
      if (!this.#hasRoom(turn.bytes)) return;
      this.#waiting.delete(turn);
      this.#readingBytes += turn.bytes;
      turn.start();
    }
  }
}

function unreadFile(fileName: string): KnownFile {
  return { tableName: parseFileName(fileName)!.name, record: new CacheRecord() };
}

function allocate(bytes: number): Uint8Array<ArrayBuffer> {
  const length = bytes + SLACK_BYTES;
  return length > POOLED_BYTES_MAX ? reusedBytes(length) : pooledBytes(length);
}
