// Moves a key's value for RENAME, RENAMENX and MOVE.
//
// Two choices are independent. In memory, a large value is transferred and a small one copied. The
// WAL gets a rename effect, or the whole value if replay could not rely on the source.
import {
  RENAME_EFFECT_BYTES_MIN,
  RENAME_LOGGED_BYTES_MAX,
  RENAME_WAIT_BYTES_MIN,
  RENAME_WAIT_MS_PER_MIB,
} from "../../limits.ts";
import { type ChangeEvent, entries, record, transferValue } from "../../store/store.ts";
import type { CommandContext } from "../context/context.ts";
import { RESOURCE, Wait } from "../context/wait.ts";
import { kindOf } from "../value_kinds.ts";

const POLL_MS = 5;

/**
 * Moves the key at argument 1, which must be the one found last, to the key at `toIndex`. Returns
 * false if the command has failed or will run again, and the caller must then not reply.
 */
export function moveValue(
  c: CommandContext,
  toIndex: number,
  fromEvent: ChangeEvent,
  toEvent: ChangeEvent,
): boolean {
  const bytes = c.store.bytesOf(c.shard, c.ref);
  if (bytes >= RENAME_EFFECT_BYTES_MIN) {
    if (!moveLarge(c, toIndex, bytes)) return false;
    c.notify(fromEvent, 1);
  } else {
    if (!kindOf(c).copy(c, 1, toIndex, c.expiresAtMs)) return false;
    c.findForWrite(1);
    c.remove(1, fromEvent);
  }
  c.notify(toEvent, toIndex);
  return true;
}

function moveLarge(c: CommandContext, toIndex: number, bytes: number): boolean {
  const { store, effects } = c;
  const { renameGate } = store;
  let logsRename = false;
  if (effects !== null && canReplayRename(c)) {
    // If the record lacks memory, restarting the snapshot is better than evicting or failing.
    const mayWait = bytes >= RENAME_WAIT_BYTES_MIN &&
      !(isCheaperThanRestart(c, bytes) && c.fitsLog(kindOf(c).logBytes(c)));
    logsRename = mayWait ? renameGate.forceOpen() : renameGate.isOpen;
    if (!logsRename && mayWait && !c.isInTransaction && !hasTimedOut(c)) {
      c.wait = waitForScan(c, bytes);
      return false;
    }
  }
  if (effects !== null && !c.hasLogSpace(logsRename ? c.argLength(1) : kindOf(c).logBytes(c))) {
    return false;
  }
  const from = { ...c.key(1) };
  const to = { ...c.key(toIndex) };
  store.beginUnloggedChange();
  if (transferValue(c.shard, from, store.shardOf(to.hash), to, c.accessClock)) {
    // There is no second copy, so the replaced value can be freed lazily.
    store.account.endLoan();
  } else if (!copyUnlogged(c, toIndex)) return false;
  const { number } = store.shardOf(to.hash);
  if (logsRename) effects!.rename(number, to, from);
  else {
    effects?.put(number, to);
    effects?.remove(store.shardOf(from.hash).number, from);
  }
  store.endUnloggedChange();
  return true;
}

/** Copies the value and deletes its source, and leaves the logging to the caller. */
function copyUnlogged(c: CommandContext, toIndex: number): boolean {
  const { effects } = c;
  c.effects = null;
  try {
    c.findForWrite(1);
    if (!kindOf(c).copy(c, 1, toIndex, c.expiresAtMs)) return false;
  } finally {
    c.effects = effects;
  }
  c.store.beginUnloggedChange();
  c.findForWrite(1);
  entries.removeFound(c.shard, c.ref);
  return true;
}

/** Returns whether every reader of the log has the value found last. */
function canReplayRename({ shard, ref }: CommandContext): boolean {
  return !record.isTransient(shard, ref) && !record.hasDiskReference(shard, ref);
}

/** Returns whether logging the value costs less than restarting the snapshot, and stalls nobody. */
function isCheaperThanRestart({ store }: CommandContext, bytes: number): boolean {
  return bytes <= RENAME_LOGGED_BYTES_MAX && bytes < store.renameGate.bytesAtStake;
}

function hasTimedOut({ session }: CommandContext): boolean {
  return session.pastWaits?.hasScanTimedOut === true;
}

function waitForScan({ store, session }: CommandContext, bytes: number): Wait {
  const wait = Wait.toRetry(RESOURCE);
  const endsAtMs = performance.now() + bytes / 2 ** 20 * RENAME_WAIT_MS_PER_MIB;
  const timer = setInterval(() => {
    const isLate = performance.now() >= endsAtMs;
    if (isLate) session.pastWaits = { ...session.pastWaits, hasScanTimedOut: true };
    if (isLate || store.renameGate.canOpen) wait.end();
  }, POLL_MS);
  wait.onEnd(() => clearInterval(timer));
  return wait;
}

/**
 * Returns the WAL space for copying or moving the key at argument 1, beyond the reservation that
 * every command has. Briefly takes the shard's lock.
 */
export function copiedBytes(c: CommandContext, isMove: boolean): number {
  const shard = c.lockRead(1);
  let bytes = c.ref === 0 ? 0 : kindOf(c).logBytes(c);
  if (bytes > 0 && isMove && expectsRenameEffect(c)) bytes = 0;
  c.unlockRead(shard);
  return bytes;
}

function expectsRenameEffect(c: CommandContext): boolean {
  const bytes = c.store.bytesOf(c.shard, c.ref);
  return bytes >= RENAME_EFFECT_BYTES_MIN && canReplayRename(c) &&
    !isCheaperThanRestart(c, bytes) &&
    (c.store.renameGate.isOpen || bytes >= RENAME_WAIT_BYTES_MIN && !hasTimedOut(c));
}
