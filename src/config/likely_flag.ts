// The flag that a wrong name likely means, on the command line, in a variable or in the config file.
import { isNear } from "./edit_distance.ts";
import { spellingKey } from "./flag_spelling.ts";
import { FLAG_NAMES, type FlagName } from "./flags.ts";
import { REDIS_NAMES } from "./setting_names.ts";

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
  for (let edits = 0; edits <= Math.min(EDITS_MAX, key.length / 3); edits++) {
    const near = names.find(([name]) => isMisspelling(name, key, edits));
    if (near !== undefined) return near[1];
    // The first word may be missing, as in MAYFLY_MODEL_VERSION.
    const shortened = FLAG_NAMES.find((flag) =>
      isMisspelling(spellingKey(flag.replace(/^\w+-/, "")), key, Math.min(edits, 1))
    );
    if (shortened !== undefined) return shortened;
  }
  return null;
}

/** Like `isNear()`, but one swap of two adjacent letters counts as a single edit. */
function isMisspelling(name: string, key: string, edits: number): boolean {
  if (isNear(name, key, edits)) return true;
  for (let i = 1; i < key.length && edits > 0; i++) {
    const swapped = key.slice(0, i - 1) + key[i] + key[i - 1] + key.slice(i + 1);
    if (isNear(name, swapped, edits - 1)) return true;
  }
  return false;
}
