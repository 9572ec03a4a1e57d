// Splits texts into words and tags, in the same way for documents and for queries.
import type { IndexDefinition, TagField } from "../definition.ts";

/** The default list of RediSearch. */
const STOPWORDS: ReadonlySet<string> = new Set(
  ("a is the an and are as at be but by for if in into it no not of on or such that their then " +
    "there these they this to was will with").split(" "),
);

/** Blanks and ASCII punctuation separate words, unless a backslash precedes them. */
const WORD_PART = /[^\s\0-/:-@[-^`{-\x7f]{1,65536}|\\[^]/g;
/** The most characters per call of the segmenter, which takes quadratic time on a long run. */
const SEGMENTED_LENGTH_MAX = 1024;
let segmenter: Intl.Segmenter | null = null;

export class Tokenizer {
  readonly #stopwords: ReadonlySet<string>;

  constructor(
    definition: IndexDefinition,
    readonly language = definition.language ?? "english",
    stopwords = definition.stopwords,
  ) {
    this.#stopwords = stopwords === null ? STOPWORDS : new Set(stopwords.map(foldCase));
  }

  /** The words in lower case, in order, without stop words. */
  words(text: string): string[] {
    const words = this.split(text);
    return (this.language === "chinese" ? words.flatMap(segment) : words)
      .filter((word) => !this.#stopwords.has(word));
  }

  /** Splits a text into lower-case words, including stop words. */
  split(text: string): string[] {
    const lower = foldCase(text), words: string[] = [];
    WORD_PART.lastIndex = 0;
    for (let end = -1, match; (match = WORD_PART.exec(lower)) !== null; end = WORD_PART.lastIndex) {
      const part = match[0][0] === "\\" ? match[0].slice(1) : match[0];
      if (match.index === end) words[words.length - 1] += part;
      else words.push(part);
    }
    return words;
  }
}

function segment(word: string): string[] {
  if (!/\p{Script=Han}/u.test(word)) return [word];
  segmenter ??= new Intl.Segmenter("zh", { granularity: "word" });
  const words: string[] = [];
  for (let at = 0; at < word.length; at += SEGMENTED_LENGTH_MAX) {
    for (const part of segmenter.segment(word.slice(at, at + SEGMENTED_LENGTH_MAX))) {
      if (part.isWordLike) words.push(part.segment);
    }
  }
  return words;
}

/**
 * Converts to lower case, with one form of sigma. Otherwise a prefix could end in a final sigma
 * where the whole word has an ordinary one.
 */
export function foldCase(text: string): string {
  return text.toLowerCase().replaceAll("ς", "σ");
}

export function tagsOf(text: string, field: TagField): string[] {
  const tags = (field.separator === "" ? [text] : text.split(field.separator))
    .map((tag) => normalTag(tag, field));
  return field.flags.includes("INDEXEMPTY") ? tags : tags.filter((tag) => tag !== "");
}

export function normalTag(tag: string, { isCaseSensitive, separator }: TagField): string {
  const trimmed = separator === "" ? tag : tag.trim();
  return isCaseSensitive ? trimmed : foldCase(trimmed);
}

/** Parses a number. Returns NaN if the text is not one. */
export function numberOf(text: string): number {
  const trimmed = text.trim();
  if (/^[+-]?inf(?:inity)?$/i.test(trimmed)) return trimmed[0] === "-" ? -Infinity : Infinity;
  return /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?$/i.test(trimmed) ? Number(trimmed) : NaN;
}
