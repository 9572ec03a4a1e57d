// Resolves alternative spellings and Redis's names of settings to flags.

import { FLAG_NAMES, type FlagName } from "./flags.ts";
import { spellingKey } from "./spelling_key.ts";

const FLAG_BY_SPELLING_KEY: ReadonlyMap<string, FlagName> = new Map(
  FLAG_NAMES.map((name) => [spellingKey(name), name]),
);

/** Redis's names for flags that are named differently here. Their values may differ too. */
export const REDIS_NAMES: ReadonlyMap<string, FlagName> = new Map([
  ["appendfsync", "fsync"],
  ["appendonly", "persistence"],
  ["bind", "host"],
  ["dir", "data-dir"],
  ["iothreads", "workers"],
  ["protomaxbulklen", "max-value-bytes"],
  ["timeout", "idle-timeout"],
]);

/** Returns the flag for any spelling, such as `maxclients` or `MAYFLY_MAX_CLIENTS`, or null. */
export function flagNamed(text: string): FlagName | null {
  const key = spellingKey(text);
  return FLAG_BY_SPELLING_KEY.get(key) ?? FLAG_BY_SPELLING_KEY.get(key.replace(/^mayfly/, "")) ??
    null;
}

/** Returns the flag for a Redis setting that has another name here, or null. */
export function flagOfRedisName(text: string): FlagName | null {
  return REDIS_NAMES.get(spellingKey(text)) ?? null;
}
