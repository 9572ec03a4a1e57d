// Stems and phonetic codes. The stemmers for languages other than English are loaded on first use.
import { doubleMetaphone } from "double-metaphone";
import { stem as stemEnglish } from "porter2";
import { isStemmed } from "../definition.ts";
import { isStepOver, type Work } from "../../runtime/pacing.ts";
import type { IndexHost, SearchIndex } from "../search_index.ts";
import { SOUND, STEM } from "./term_dictionary.ts";
import { lateImport } from "../../runtime/late_import.ts";

export const LANGUAGES: ReadonlySet<string> = new Set(
  ("arabic armenian chinese danish dutch english finnish french german greek hindi hungarian " +
    "indonesian irish italian lithuanian nepali norwegian portuguese romanian russian serbian " +
    "spanish swedish tamil turkish").split(" "),
);
/** The shortest word that is stemmed, as in RediSearch. */
const STEMMED_LENGTH_MIN = 4;
/** The longest word that gets a stem or a phonetic code. */
const WORD_LENGTH_MAX = 100;

const stemmers = new Map<string, (word: string) => string>([
  ["english", stemEnglish],
  ["chinese", stemEnglish],
]);
const loadStemmers = lateImport("the stemmers", async () => {
  const { STEMMERS } = await import("./snowball_stemmers.ts");
  for (const name in STEMMERS) stemmers.set(name, STEMMERS[name]);
});

/** Loads the language's stemmer. Returns null if it is already loaded, or unknown. */
export function loadLanguage(language = "english"): Promise<void> | null {
  return stemmers.has(language) || !LANGUAGES.has(language) ? null : loadStemmers();
}

export function stemOf(word: string, language = "english"): string {
  if (word.length < STEMMED_LENGTH_MIN || word.length > WORD_LENGTH_MAX) return word;
  return stemmers.get(language)!(word) || word;
}

/** Returns a word's phonetic code, or "" if it has none. */
export function soundOf(word: string): string {
  return word.length > WORD_LENGTH_MAX ? "" : doubleMetaphone(word)[0];
}

/**
 * Adds the word forms of the terms that writers have created. A word that is its own stem needs no
 * entry.
 */
export function* completeTerms(host: IndexHost, index: SearchIndex): Work {
  const { dictionary } = index;
  while (index.read(() => dictionary.newTerm) !== 0) {
    const { definition } = host.current(index);
    index.write(() => {
      for (let term, count = 1; (term = dictionary.newTerm) !== 0; count++) {
        const field = definition.fields[dictionary.fieldOf(term)], word = dictionary.textOf(term);
        // FT.ALTER has just added the field. The outer loop retries with the new definition.
        if (field === undefined) return;
        const stem = isStemmed(field) ? stemOf(word, definition.language) : word;
        const sound = "phonetic" in field ? soundOf(word) : "";
        if (stem !== word) dictionary.addForm(term, STEM, stem);
        if (sound !== "") dictionary.addForm(term, SOUND, sound);
        dictionary.markComplete(term);
        if (count % 8 === 0 && isStepOver()) return;
      }
    });
    if (isStepOver()) yield null;
  }
}
