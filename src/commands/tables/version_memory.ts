// What the commands of one worker see of the versions in shared memory, and how they read other pages.
import type { WaitingWork } from "../../runtime/pacing.ts";
import type { FileIndex } from "../../table_format/file_format.ts";
import type { WordViews } from "../../table_format/word_buffer.ts";

/** A segment has the pages that start in this much of the file, so that offsets stay small integers. */
export const SEGMENT_BITS = 29;
/** Each worker has its own copy of a shorter index, which covers about 128 MiB. */
export const SHARED_INDEX_BYTES_MIN: number = 2 ** 18;

/** The pages of a version in memory. A damaged one is zeroed. */
export interface ResidentPages {
  readonly segments: readonly WordViews[];
  /** Any thread may free the pages, which then read as zeros. So check this after reading them too. */
  readonly isReadable: boolean;
}

export interface VersionMemory {
  pagesOf(fileName: string): ResidentPages | undefined;
  indexOf(fileName: string): FileIndex | undefined;
  /** Returns the number of damaged pages that have been found in a file. */
  badPagesOf(fileName: string): number;
  /** Calls `listener` whenever a file's shared index has come or gone. */
  onIndexChange(listener: (fileName: string) => void): void;
}

/** Ranges of a file. */
export interface PageRanges {
  readonly offsets: readonly number[];
  readonly lengths: readonly number[];
}

export interface PageReads {
  /** Returns how many pages the next call should read at most. */
  pagesMaxOf(fileName: string): number;
  /**
   * Reads the ranges in parallel, and passes them to `use`, for whose duration they are valid. Without
   * `mayWait`, it blocks. Throws a `TableError` if the file cannot be read.
   */
  read<Result>(
    fileName: string,
    ranges: PageRanges,
    mayWait: boolean,
    use: (memory: WordViews, starts: readonly number[]) => Result,
  ): WaitingWork<Result>;
}
