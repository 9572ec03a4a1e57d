// Turns the words and tags of a query into filters: it splits, stems and expands them.
import {
  hasOption,
  type IndexDefinition,
  isSearchable,
  isStemmed,
  SearchError,
  type TagField,
} from "../definition.ts";
import { foldCase, normalTag, Tokenizer } from "../text/tokenizer.ts";
import { soundOf, stemOf } from "../text/word_forms.ts";
import { isNear, wildcardOf } from "../text/word_patterns.ts";
import { anyOf, type Filter, NOTHING, type QueryOptions } from "./query.ts";
import { unescaped } from "./syntax_cursor.ts";
import { NO_MATCH } from "./value_filters.ts";

export class TermFilters {
  readonly #tokenizer: Tokenizer;
  readonly #language: string | undefined;

  constructor(readonly definition: IndexDefinition, readonly options: QueryOptions) {
    this.#language = options.language ?? definition.language;
    const stopwords = options.keepsStopwords ? [] : definition.stopwords;
    this.#tokenizer = new Tokenizer(definition, this.#language, stopwords);
  }

  /**
   * Returns the filter for a word, which may contain escapes. If punctuation splits the word, its
   * parts must be adjacent.
   */
  word(fields: readonly number[], source: string, isPhonetic?: boolean): Filter {
    const parts = this.#tokenizer.words(source).map((word) =>
      this.#expandedFilter(fields, word, isPhonetic)
    );
    return this.#adjacencyFilter(parts, false);
  }

  /** A parameter's value matches as one term, or as the words that it splits into. */
  parameter(fields: readonly number[], text: string, isPhonetic?: boolean): Filter {
    if (text === "") return this.phrase(fields, text);
    const whole = foldCase(text), split = this.word(fields, text, isPhonetic);
    if (this.#tokenizer.split(text)[0] === whole) return split;
    return anyOf([{ kind: "term", fields, text: whole }, split]);
  }

  phrase(fields: readonly number[], source: string): Filter {
    if (source === "") return this.#emptyValueFilter(fields);
    return this.#adjacencyFilter(
      this.#tokenizer.words(source).map((text) => ({ kind: "term", fields, text })),
      true,
    );
  }

  /** Returns the filter for `word*`, `*word` or `*word*`. */
  affix(
    fields: readonly number[],
    source: string,
    hasLeadingStar: boolean,
    hasTrailingStar: boolean,
  ): Filter {
    const words = this.#tokenizer.split(source), last = words.length - 1;
    return this.#adjacencyFilter(
      words.map((word, i) => {
        const before = hasLeadingStar && i === 0, after = hasTrailingStar && i === last;
        return before || after
          ? affixFilter(fields, word, before, after)
          : this.word(fields, escaped(word));
      }).filter((each) => each !== NOTHING),
      false,
    );
  }

  fuzzy(fields: readonly number[], source: string, distance: number): Filter {
    const word = foldCase(unescaped(source));
    return { kind: "pattern", fields, text: "", test: (term) => isNear(term, word, distance) };
  }

  wildcard(fields: readonly number[], pattern: string): Filter {
    const { prefix, test } = wildcardOf(pattern);
    return { kind: "pattern", fields, text: prefix, test };
  }

  /** Returns the filter for a tag with escapes. An unescaped `*` at either end matches any text. */
  tag(number: number, field: TagField, source: string): Filter {
    const hasLeadingStar = source.length > 1 && source[0] === "*";
    const hasTrailingStar = source.length > 1 && source.replace(/\\[^]/g, "_").endsWith("*");
    const inner = source.slice(hasLeadingStar ? 1 : 0, hasTrailingStar ? -1 : undefined);
    const fields = [number], plain = tagText(inner);
    if (hasLeadingStar || hasTrailingStar) {
      // Blanks next to a star are inside the tag, so they are not trimmed.
      const part = field.isCaseSensitive ? plain : foldCase(plain);
      return affixFilter(fields, part, hasLeadingStar, hasTrailingStar);
    }
    const text = normalTag(plain, field);
    return text === "" ? this.#emptyValueFilter(fields) : { kind: "term", fields, text };
  }

  hasEmpty(fields: readonly number[]): boolean {
    return fields.some((field) => this.definition.fields[field].flags.includes("INDEXEMPTY"));
  }

  requirePositions(): void {
    if (!hasOption(this.definition, "NOOFFSETS")) return;
    throw new SearchError("Phrases, SLOP and INORDER need an index without NOOFFSETS");
  }

  #adjacencyFilter(of: Filter[], isRequired: boolean): Filter {
    if (of.length < 2) return of[0] ?? NOTHING;
    if (isRequired) this.requirePositions();
    if (hasOption(this.definition, "NOOFFSETS")) return { kind: "and", of };
    return { kind: "and", of, slop: 0, isInOrder: true };
  }

  #emptyValueFilter(fields: readonly number[]): Filter {
    const { definition } = this;
    if (this.hasEmpty(fields)) return { kind: "term", fields, text: "" };
    if (
      !fields.some((field) => isSearchable(definition.fields[field]))
    ) {
      return NO_MATCH;
    }
    throw new SearchError(
      "Use `INDEXEMPTY` in field creation in order to index and query for empty strings",
    );
  }

  /**
   * Returns a filter for the word, its stem and its phonetic code. The exact word also matches the
   * stem, so it scores higher.
   */
  #expandedFilter(fields: readonly number[], text: string, isPhonetic?: boolean): Filter {
    const { definition, options: { isVerbatim, expander } } = this;
    const of: Filter[] = [{ kind: "term", fields, text }];
    const stemmed = fields.filter((field) => isStemmed(definition.fields[field]));
    const phonetic = fields.filter((field) => "phonetic" in definition.fields[field]);
    if (isPhonetic === true && phonetic.length === 0) {
      throw new SearchError("The field does not support phonetics");
    }
    const expands = (name: string) => !isVerbatim && (expander === "default" || expander === name);
    if (stemmed.length > 0 && expands("sbstem")) {
      const stem = stemOf(text, this.#language);
      of.push({ kind: "stem", fields: stemmed, text: stem });
      if (stem !== text) of.push({ kind: "term", fields: stemmed, text: stem });
    }
    if (phonetic.length > 0 && (isPhonetic ?? expands("phonetic"))) {
      of.push({ kind: "sound", fields: phonetic, text: soundOf(text) });
    }
    return anyOf(of);
  }
}

/** Removes a tag's escapes. A backslash before a letter or digit is part of the tag. */
export function tagText(source: string): string {
  return source.replace(/\\([^a-z0-9])/gi, "$1");
}

/** Makes all punctuation literal. */
export function escaped(text: string): string {
  return text.replace(/[^\p{L}\p{N}]/gu, "\\$&");
}

function affixFilter(
  fields: readonly number[],
  text: string,
  hasLeadingStar: boolean,
  hasTrailingStar: boolean,
): Filter {
  if (!hasLeadingStar) return { kind: "pattern", fields, text, test: () => true };
  const test = (term: string) => hasTrailingStar ? term.includes(text) : term.endsWith(text);
  return { kind: "pattern", fields, text: "", test };
}
