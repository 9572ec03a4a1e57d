// Selecting, flushing and swapping databases.
//
// Flushing and swapping lock all shards themselves, so only commands without keys may call them.
import { DATABASE_OUT_OF_RANGE, NOT_AN_INTEGER } from "../protocol/error_replies.ts";
import { parseBigInteger } from "../bytes/number_format.ts";
import type { Session } from "../session.ts";
import type { Settings } from "../config/settings.ts";
import { DATABASE_COUNT } from "../limits.ts";
import type { CommandContext } from "./context/context.ts";

const INT32_MAX = 2 ** 31 - 1;
const INT32_MIN = -(2 ** 31);
const OUT_OF_INT32 = `ERR value is out of range, value must between ${INT32_MIN} and ${INT32_MAX}`;

/**
 * Parses a 32-bit integer argument, as database numbers are. If it is invalid, replies with an
 * error (`errorText`, if given) and returns NaN.
 */
export function readInt32(
  c: CommandContext,
  index: number,
  errorText: string | null = null,
): number {
  const number = c.argInteger(index);
  if (number >= INT32_MIN && number <= INT32_MAX) return number;
  const isNumber = parseBigInteger(c.bytes, c.argStart(index), c.argEnd(index)) !== null;
  return c.fail(errorText ?? (isNumber ? OUT_OF_INT32 : NOT_AN_INTEGER), NaN);
}

/** Parses a database number. If it is invalid, replies with an error and returns −1. */
export function readDatabase(c: CommandContext, index: number): number {
  const number = readInt32(c, index);
  return number === number && isDatabase(c, number) ? number : -1;
}

/** Returns whether the database exists, and replies with an error if it does not. */
export function isDatabase(c: CommandContext, number: number): boolean {
  if (number >= 0 && number < DATABASE_COUNT) return true;
  return c.fail(DATABASE_OUT_OF_RANGE, false);
}

/** Selects a database by its client-visible number, which stays selected across SWAPDB. */
export function selectDatabase(session: Session, settings: Settings, number: number): void {
  session.databaseVersion = settings.databaseVersion;
  session.databaseNumber = number;
  session.database = settings.databaseAt(number);
}

/** Looks up the session's database again if databases have been swapped since the last time. */
export function followSwaps(session: Session, settings: Settings): void {
  if (session.databaseVersion === settings.databaseVersion) return;
  selectDatabase(session, settings, session.databaseNumber);
}

/**
 * Deletes all keys of a database, or of all databases for −1. With `isLazy` their memory may be
 * freed later.
 */
export function flushDatabase(c: CommandContext, database: number, isLazy: boolean): void {
  const whileLocked = (): void => {
    // As in Redis, flushing a database also drops its search indexes.
    c.store.searches.removeAll(database);
    logChange(c, () => c.effects?.flush(database));
  };
  if (isLazy) c.store.flushLazily(database, whileLocked);
  else c.store.flush(database, whileLocked);
}

export function swapDatabases(c: CommandContext, first: number, second: number): void {
  const { settings } = c.services;
  c.store.withAllLocked(() => {
    settings.swapDatabases(first, second);
    c.store.listeners.replaced(settings.databaseAt(first));
    c.store.listeners.replaced(settings.databaseAt(second));
    logChange(c, () => c.effects?.databases(settings.databaseTable()));
  });
}

/** Logs the change as its own WAL record, or as part of the current transaction's record. */
function logChange({ isInTransaction, effects }: CommandContext, log: () => void): void {
  if (isInTransaction) return log();
  log();
  effects?.publish();
}
