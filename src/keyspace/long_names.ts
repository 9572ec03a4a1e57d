// Replies and WAL space for field names and members, which may be as long as values.
import {
  isBlockLength,
  isOutsideName,
  LONG_VALUE_BYTES_MAX,
  outsideName,
  pinAt,
  type ShardBank,
} from "../store/store.ts";
import type { KeyAccess } from "./key_access.ts";

/** The maximum WAL overhead of an argument, in addition to its length. */
const LOG_BYTES_PER_ARGUMENT = 32;
/** The WAL space per command for its effect headers, and for a value that the command computes. */
const LOG_BYTES_PER_COMMAND = 8192;

/** Replies with a stored name. A name in a block is sent without copying, which needs the lock. */
export function replyName(c: KeyAccess, bank: ShardBank, word: number, bytes: number): void {
  if (!isOutsideName(bytes)) c.reply.bulkWords(bank.i32, bank.u8, word * 4, bytes);
  else if (!isBlockLength(bytes)) {
    const name = outsideName(bank, word);
    c.reply.bulkPieces(name, 0, name.lengthBytes);
  } else if (c.isLocked) c.reply.bulkSource(pinAt(bank, word));
  else c.needsLock = true;
}

/**
 * Checks that there is WAL space for the names among the arguments. Call it before changing
 * anything.
 *
 * The engine reserves no space for an argument that is long enough for a block, because the WAL
 * stores such values by reference. Names, however, are copied. With `hasValues`, the last argument
 * and every second one before it are values.
 */
export function hasLogSpaceForNames(c: KeyAccess, hasValues = false): boolean {
  if (c.effects === null) return true;
  let bytes = 0, hasLongName = false;
  for (let i = c.argCount - 1; i > 1; i--) {
    const length = c.argLength(i);
    if (length > LONG_VALUE_BYTES_MAX) {
      if (hasValues && (c.argCount - i) % 2 === 1) continue;
      hasLongName = true;
    }
    bytes += length + LOG_BYTES_PER_ARGUMENT;
  }
  return !hasLongName || c.hasLogSpace(bytes + LOG_BYTES_PER_COMMAND);
}

/**
 * Checks that there is WAL space to log argument `index` twice. The engine has reserved space for
 * one copy at most.
 */
export function hasLogSpaceForMove(c: KeyAccess, index: number): boolean {
  return c.hasLogSpace(2 * (c.argLength(index) + LOG_BYTES_PER_ARGUMENT));
}
