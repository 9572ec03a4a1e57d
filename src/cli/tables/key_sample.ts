// A random sample of a served version's keys, which estimates how many of them a new version has.
import { hashOf, type PageScheme, seedOf } from "../../table_format/page_format.ts";
import { RowLayout } from "../../table_format/row_layout.ts";
import type { SurvivingPages } from "../../table_format/surviving_pages.ts";
import { WordBuffer } from "../../table_format/word_buffer.ts";
import { partitionOf } from "./shuffle.ts";
import { completed } from "./table_client.ts";

/** The estimate of a share near a half then has a standard error of 0.8 points. */
const KEYS_WANTED = 4096;
/** With long rows, the sample ends after this many bytes, once it has an error of 3.5 points. */
const BYTES_WANTED = 32 * 2 ** 20;
const KEYS_MIN = 200;
/** A part of a key's text that begins with a date of ISO 8601. */
const TIME_PART = /(?:^|, )\d{4}-\d\d-\d\d(?:$|[ ,T])/;

export interface SampledKey {
  readonly words: Int32Array;
  /** Under the new version's seed. */
  readonly hash: number;
  /** Whether the new version has the key. */
  isFound: boolean;
}

export class KeySample {
  readonly #partitions: ReadonlyMap<number, readonly SampledKey[]>;

  private constructor(readonly keys: readonly SampledKey[], readonly layout: RowLayout) {
    this.#partitions = Map.groupBy(keys, ({ hash }) => partitionOf(hash));
  }

  /** Reads the first pages, whose keys are random, because a seeded hash has placed them. */
  static async read(pages: SurvivingPages, scheme: PageScheme, seed: string): Promise<KeySample> {
    const layout = new RowLayout(pages.contents.schema);
    const keys: SampledKey[] = [];
    let bytes = 0;
    while (!pages.isDone && keys.length < (bytes < BYTES_WANTED ? KEYS_WANTED : KEYS_MIN)) {
      const page = await completed(pages.next());
      if (page === null) continue;
      bytes += page.length;
      const memory = new WordBuffer(page);
      for (const start of keyStartsIn(memory, scheme, layout)) {
        const words = memory.i32.slice(start, start + layout.keyWordsAt(memory, start));
        keys.push({ words, hash: hashOf(words, 0, words.length, seedOf(seed)), isFound: false });
      }
    }
    return new KeySample(keys, layout);
  }

  keysIn(partition: number): readonly SampledKey[] {
    return this.#partitions.get(partition) ?? [];
  }

  /** The share of the keys that were not found, from 0 to 1. */
  get lostShare(): number {
    return this.keys.filter(({ isFound }) => !isFound).length / Math.max(1, this.keys.length);
  }

  /** Whether every key has a part that is a date or a time in text, as a partition's is. */
  get hasTimeAsText(): boolean {
    return this.keys.every((key) => TIME_PART.test(this.#textOf(key)));
  }

  /** Returns the first key that was not found, for a message. */
  lostKeyText(): string {
    return this.#textOf(this.keys.find(({ isFound }) => !isFound)!);
  }

  #textOf({ words }: SampledKey): string {
    return this.layout.keyText(WordBuffer.copyOf(new Uint8Array(words.buffer)), 0);
  }
}

/** Yields the word at which each row of an intact page has its key. */
export function* keyStartsIn(
  { i32 }: WordBuffer,
  { headerWords }: PageScheme,
  { rowWords, headWords }: RowLayout,
): Generator<number> {
  for (let at = headerWords; at < i32[headerWords - 1]; at += Math.max(1, rowWords || i32[at])) {
    yield at + headWords;
  }
}
