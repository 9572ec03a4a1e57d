// Reads the rows of the version that an update changes, as runs of consecutive pages.
import type { WaitingWork } from "../../runtime/pacing.ts";
import { CHUNK_BYTES } from "../../table_format/file_builder.ts";
import { type Version, versionOf } from "../../table_format/manifest.ts";
import { sliceOf } from "../../table_format/page_directory.ts";
import { hashOf, seedOf } from "../../table_format/page_format.ts";
import type { RowLayout } from "../../table_format/row_layout.ts";
import { TableError } from "../../table_format/table_error.ts";
import { RowRun } from "./row_run.ts";
import { damagedVersion } from "./served_version.ts";
import { completed, type TableClient } from "./table_client.ts";
import { openVersionFile, type VersionFile } from "./version_file.ts";

/** A run of this size stays in the processor's cache. */
const RUN_WORDS = CHUNK_BYTES / 4;

export class ServedRows extends RowRun {
  #file: VersionFile | null = null;
  /** The page and the slice after the run. */
  #endPage: number = 0;
  #endSlice: number = 0;
  #sliceCount: number = 1;

  constructor(
    readonly client: TableClient,
    readonly name: string,
    readonly number: number,
    layout: RowLayout,
  ) {
    super(layout);
  }

  /** The share of all hashes that this run and the earlier ones cover. */
  get share(): number {
    return this.#endSlice / this.#sliceCount;
  }

  /** Returns whether a row with this hash belongs to this run or an earlier one. */
  covers(hash: number): boolean {
    return sliceOf(hash, this.#sliceCount) < this.#endSlice;
  }

  /** Reads the next run. A rewrite may replace the file meanwhile, whose copy has the same pages. */
  async readNext(): Promise<void> {
    while (true) {
      const version = await this.#version();
      try {
        this.#file ??= await openVersionFile(this.client, this.name, version, this.#endPage);
        return await completed(this.#readPages(this.#file));
      } catch (error) {
        TableError.from(error);
        this.#file = null;
        if ((await this.#version()).id === version.id) throw error;
      }
    }
  }

  async #version(): Promise<Version> {
    const { client, name, number } = this;
    return this.#file?.version ?? versionOf(await client.manifest(name), name, number);
  }

  *#readPages({ pages, scheme, directory }: VersionFile): WaitingWork {
    const seed = seedOf(pages.contents.seed);
    this.clear();
    while (this.end < RUN_WORDS && !pages.isDone) {
      const page = yield* pages.next();
      if (page === null || !this.#addRows(page.subarray(4 * scheme.headerWords), seed)) {
        throw damagedVersion(this.name, this.number, `its page ${pages.number - 1} is damaged`);
      }
    }
    this.#endPage = pages.number;
    this.#endSlice = directory.firstSlices[pages.number];
    this.#sliceCount = directory.sliceCount;
  }

  /** Returns false if a row is malformed. */
  #addRows(rows: Uint8Array, seed: number): boolean {
    let at = this.append(rows);
    const { layout, words, end } = this;
    const { rowWords, headWords, cellWords } = layout;
    while (at < end) {
      const next = at + (rowWords || words.i32[at]);
      const keyEnd = layout.firstCellOf(words, at);
      if (keyEnd <= at || keyEnd + cellWords > next || next > end) return false;
      this.push(at, hashOf(words.i32, at + headWords, keyEnd, seed));
      at = next;
    }
    return true;
  }
}
