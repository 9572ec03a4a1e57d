// The commands that Redis and its modules log in a form that no client sends, and their
// equivalents. The server itself accepts the logged forms of XADD and XTRIM after CLIENT REPLAY.
import { textOf, type Words } from "./log_reader.ts";

/**
 * A command to send. `ignored` matches errors that the logged form of the command would not raise.
 */
export interface Replay {
  readonly words: Words;
  readonly ignored?: RegExp;
}

const NO_INDEX = /no such index/;
const drop = () => null;
const renamed = (name: string, ignored?: RegExp) => (words: Words): Replay => ({
  words: words.with(0, name),
  ...ignored === undefined ? {} : { ignored },
});
/** Drops an index without its documents, whose deletions are logged separately. */
const dropIndex = (words: Words): Replay => ({
  words: ["FT.DROPINDEX", words[1] ?? ""],
  ignored: NO_INDEX,
});

/** Sets the third word to FIELDS. Valkey accepts any word there, and logs it unchanged. */
function withFieldsKeyword(words: Words): Replay {
  return { words: words.length > 2 ? words.with(2, "FIELDS") : words };
}

/**
 * Makes a FUNCTION command idempotent. Every primary of a cluster logs the changes to libraries, so
 * they may arrive several times.
 */
function library(words: Words): Replay {
  const action = textOf(words[1]);
  if (action === "LOAD") return { words: ["FUNCTION", "LOAD", "REPLACE", words.at(-1)!] };
  if (action === "RESTORE" && textOf(words[3]) !== "FLUSH") {
    return { words: [...words.slice(0, 3), "REPLACE"] };
  }
  return { words, ignored: /Library not found/ };
}

const SEARCH_FORMS: Readonly<Record<string, (words: Words) => Replay>> = {
  "FT._CREATEIFNX": renamed("FT.CREATE", /Index already exists/),
  "FT._ALTERIFNX": renamed("FT.ALTER", /Duplicate field/),
  "FT._DROPIFX": dropIndex,
  "FT._DROPINDEXIFX": dropIndex,
  "FT._ALIASADDIFNX": renamed("FT.ALIASADD", /Alias already exists/),
  "FT._ALIASDELIFX": renamed("FT.ALIASDEL", /Alias does not exist/),
  "FT.ALIASUPDATE": renamed("FT.ALIASUPDATE"),
};

const FORMS = new Map<string, (words: Words) => Replay | null>([
  ["PING", drop],
  ["REPLCONF", drop],
  // PFDEBUG changes only how a HyperLogLog is encoded.
  ["PFDEBUG", drop],
  ["RESTORE-ASKING", renamed("RESTORE")],
  ["FUNCTION", library],
  ["HGETDEL", withFieldsKeyword],
  ["HPERSIST", withFieldsKeyword],
  // RediSearch prefixes the commands that it runs on a single shard.
  ...Object.entries(SEARCH_FORMS).flatMap(([name, form]) =>
    [[name, form], [`_${name}`, form]] as const
  ),
]);

/**
 * Returns what to send for a logged command, or null if it changes no data. `name` is its first
 * word, in upper case.
 */
export function replayOf(name: string, words: Words): Replay | null {
  const form = FORMS.get(name);
  return form === undefined ? { words } : form(words);
}
