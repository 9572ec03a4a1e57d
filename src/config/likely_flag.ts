// The flag that a wrong name likely means, on the command line, in a variable or in the config file.
import { distance } from "fastest-levenshtein";
import { FLAG_NAMES, type FlagName } from "./flags.ts";
import { REDIS_NAMES } from "./setting_names.ts";
import { spellingKey } from "./spelling_key.ts";

/** Common names that do not resemble their flag. */
const SYNONYMS: readonly (readonly [string, FlagName])[] = [
  ["password", "requirepass"],
  ["pass", "requirepass"],
  ["auth", "requirepass"],
  ["passwordfile", "requirepass-file"],
  ["proxypass", "proxy-password"],
  ["proxybypass", "proxy-bypass-path"],
  ["configfile", "config"],
  ["memory", "maxmemory"],
  ["threads", "workers"],
  ["upstream", "proxy"],
  ["proxyurl", "proxy"],
];
const EDITS_MAX = 3;
/** Far longer than any flag. It bounds the work for a file that is not a config file. */
const NAME_CHARACTERS_MAX = 64;

/** Returns null if no flag is similar. A value that follows the name is ignored. */
export function likelyFlag(typed: string): FlagName | null {
  const key = spellingKey(typed).split(/\W/, 1)[0].replace(/^mayfly/, "");
  if (key.length > NAME_CHARACTERS_MAX) return null;
  const flags = FLAG_NAMES.map((flag) => [spellingKey(flag), flag] as const);
  const names = [...flags, ...REDIS_NAMES, ...SYNONYMS];
  // A swap of two letters, as in `prot`, takes two edits.
  const editsMax = Math.min(EDITS_MAX, Math.max(key.length < 4 ? 0 : 2, key.length / 3));
  for (let edits = 0; edits <= editsMax; edits++) {
    const near = names.find(([name]) => distance(name, key) <= edits);
    if (near !== undefined) return near[1];
    // The first word may be missing, as in MAYFLY_MODEL_VERSION.
    const shortened = FLAG_NAMES.find((flag) =>
      distance(spellingKey(flag.replace(/^\w+-/, "")), key) <= Math.min(edits, key.length / 6)
    );
    if (shortened !== undefined) return shortened;
  }
  return null;
}
