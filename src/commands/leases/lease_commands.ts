// GETLEASE and LEASE, which prevent cache stampedes. When several clients miss a key, one of them
// gets a lease to compute the value. The others wait for the value, or get the stale one.
import {
  LEASE_TIME,
  NOT_AN_INTEGER,
  READ_ONLY_REPLICA,
  SYNTAX,
  TOO_MANY_LEASES,
} from "../../protocol/error_replies.ts";
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import { type LeasedKey, record, TYPE_STRING } from "../../store/store.ts";
import { CHANGE, defineCommands, keyAt, OWN_SINCE, READ } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import { replyTtl } from "../keys/time_to_live.ts";
import { claimOrWait, hasWaitEnded, isProxyWaiter, updateLease } from "./proxy_leases.ts";

const LEASE_MS = 10_000;
const encoder = new TextEncoder();
const HIT = encoder.encode("hit"), STALE = encoder.encode("stale");
const LEASE = encoder.encode("lease"), BUSY = encoder.encode("busy");
/** PTTL's reply for a missing key. */
const NO_KEY_TTL = -2;

/** The options of the running GETLEASE, reused to avoid allocation. */
const options = { leaseMs: LEASE_MS, waitMs: 0, isTied: false, token: 0 };

/** GETLEASE key [LEASE ms] [WAIT ms] [TIED]. Replies with state, value, token and TTL in ms. */
function getlease(c: CommandContext): void {
  if (c.session.proxyVerb !== undefined) return claimOrWait(c, c.session.proxyVerb);
  if (isProxyWaiter(c)) return c.reply.nil();
  if (!readOptions(c)) return;
  if (options.token === 0) return replyValueOrLease(c);
  // This call runs on behalf of a blocked client. Report its lookup explicitly, because the
  // namespace metrics would otherwise not count it.
  const { hits, misses } = c;
  replyValueOrLease(c);
  c.leases.noteAnswer(c.argBytes(1), c.hits - hits, c.misses - misses);
}

function replyValueOrLease(c: CommandContext): void {
  if (c.findHintedString(1)) return replyFresh(c);
  const exists = c.find(1) !== 0;
  if (exists) {
    if (!c.requireString()) return;
    const softEndsAtMs = record.softEndsAtMsOf(c.shard, c.ref);
    if (softEndsAtMs === 0 || softEndsAtMs > c.nowMs) return replyFound(c, HIT, 0);
  }
  // Leases can only be read or taken under the shard's lock.
  if (!c.isLocked) {
    c.needsLock = true;
    return;
  }
  const { leases } = c.store, key = leasedKey(c), endsAtMs = leases.endsAtMs(c.shard, key);
  if (endsAtMs === 0) return takeLease(c, key, exists);
  if (exists) {
    replyFound(c, STALE, 0);
    if (!c.retry.isRequested) c.leases.noteStaleHit(key.bytes);
    return;
  }
  if (options.waitMs === 0 || c.isInTransaction) replyBusy(c.reply);
  else wait(c, key, endsAtMs);
}

/** Parses the options into `options`. Returns false after replying with an error. */
function readOptions(c: CommandContext): boolean {
  options.leaseMs = LEASE_MS;
  options.waitMs = options.token = 0;
  options.isTied = false;
  for (let i = 2; i < c.argCount; i++) {
    if (c.argIs(i, "TIED")) {
      options.isTied = true;
      continue;
    }
    const isLease = c.argIs(i, "LEASE"), isWait = c.argIs(i, "WAIT");
    // TOKEN is internal. It passes the token that a blocked client was assigned when it blocked.
    const isToken = c.session.id === 0 && c.argIs(i, "TOKEN");
    if (!(isLease || isWait || isToken) || i + 1 === c.argCount) return c.fail(SYNTAX, false);
    const number = c.argSafeInteger(++i);
    if (number !== number) return c.fail(NOT_AN_INTEGER, false);
    if (number < (isWait ? 0 : 1)) return c.fail(LEASE_TIME, false);
    if (isLease) options.leaseMs = number;
    else if (isWait) options.waitMs = number;
    else options.token = number;
  }
  return true;
}

/** Returns a copy of the key, which may outlive the command. */
function leasedKey(c: CommandContext): LeasedKey {
  const { hash, database } = c.key(1);
  return { hash, database, bytes: c.argBytes(1).slice() };
}

function takeLease(c: CommandContext, key: LeasedKey, exists: boolean): void {
  // A replica grants no lease, because the client could not store the value there.
  if (c.runners.isReplica) return c.reply.error(READ_ONLY_REPLICA);
  // A compressed value must be decompressed first, and the command then runs again.
  if (exists && c.openRead() < 0) return;
  const { leases } = c.store, token = options.token || leases.takeToken(), { leaseMs } = options;
  if (leases.take(c.shard, key, token, leaseMs) === 0) return c.reply.error(TOO_MANY_LEASES);
  if (exists) replyFound(c, LEASE, token);
  else replyState(c.reply, LEASE, token);
  const endsAtMs = leases.nowMs() + leaseMs;
  if (options.token === 0 && options.isTied) c.leases.tie(c.session, key, token, endsAtMs);
  // The lease went to a blocked client. Watch for its expiry, because other clients may still be
  // blocked on the key.
  if (options.token !== 0) c.leases.watch(key, endsAtMs, 0);
}

/** Replies with a hit on the fast path, for a short value without a soft TTL. */
function replyFresh(c: CommandContext): void {
  const { reply, expiresAtMs } = c;
  reply.array(4);
  reply.bulk(HIT, 0, HIT.length);
  c.replyHintedString();
  reply.integer(0);
  if (expiresAtMs === 0) reply.integer(-1);
  else replyTtl(c, 1);
}

function replyFound(c: CommandContext, state: Uint8Array, token: number): void {
  // An error must replace the whole reply, not only its value.
  if (c.isOnDisk && c.diskCopy() === null) return;
  const { reply } = c;
  reply.array(4);
  reply.bulk(state, 0, state.length);
  c.replyValue();
  if (c.needsLock) return;
  reply.integer(token);
  replyTtl(c, 1);
}

/** Writes a reply that has no value. */
function replyState(reply: ReplyWriter, state: Uint8Array, token: number): void {
  reply.array(4);
  reply.bulk(state, 0, state.length);
  reply.nil();
  reply.integer(token);
  reply.integer(NO_KEY_TTL);
}

function replyBusy(reply: ReplyWriter): void {
  replyState(reply, BUSY, 0);
}

/** Blocks the client until the value is stored, the lease ends, or WAIT times out. */
function wait(c: CommandContext, key: LeasedKey, endsAtMs: number): void {
  const { session, leases } = c, { leaseMs, waitMs, isTied } = options;
  const token = c.store.leases.takeToken();
  const args = ["LEASE", `${leaseMs}`, "TOKEN", `${token}`].map((word) => encoder.encode(word));
  c.runners.waits.begin(c, {
    timeoutMs: waitMs,
    type: TYPE_STRING,
    command: "getlease",
    keys: [{ index: 1, args: [key.bytes, ...args], keyArgument: 1 }],
    onTimeout: replyBusy,
  });
  const { wait } = c;
  if (wait === null) return;
  // Undo the miss, because the lookup is counted again when the client is unblocked.
  c.misses--;
  leases.watch(key, endsAtMs, 1);
  leases.noteWaiters(key.bytes, 1);
  if (isTied) leases.tie(session, key, token, Infinity);
  const { tracking } = c.services.messages, isTracking = session.tracking?.notesReads === true;
  wait.onEnd(() => {
    leases.unwatch(key);
    leases.noteWaiters(key.bytes, -1);
    if (isTied) leases.settle(session, key, token);
    const { finish } = wait;
    if (!isTracking || finish === null) return;
    wait.finish = (reply) => {
      finish(reply);
      // Invalidate the client's cached copy, because the write that stored the value has ended the
      // tracking of this key.
      tracking.dropRead(session, key.bytes);
    };
  });
}

/** Returns whether a blocked client can be served, with either the value or the lease. */
function hasReply(c: CommandContext): boolean {
  if (isProxyWaiter(c)) return hasWaitEnded(c);
  if (c.peek(1) !== 0) return c.type === TYPE_STRING;
  return c.store.leases.endsAtMs(c.shard, leasedKey(c)) === 0;
}

/** LEASE key token ms. Replies 1, or 0 if the token is no longer valid. */
function lease(c: CommandContext): void {
  if (c.session.proxyVerb !== undefined) return updateLease(c, c.session.proxyVerb);
  const token = c.argSafeInteger(2), durationMs = c.argSafeInteger(3);
  if (token !== token || durationMs !== durationMs) return c.failNotInteger();
  if (durationMs < 0) return c.reply.error(LEASE_TIME);
  const { leases } = c.store, key = leasedKey(c), shard = c.store.shardOf(key.hash);
  if (!leases.renew(shard, key, token, durationMs)) return c.reply.integer(0);
  const endsAtMs = durationMs === 0 ? 0 : leases.nowMs() + durationMs;
  c.leases.retie(c.session, token, endsAtMs);
  if (durationMs === 0) c.runners.waits.note(c, 1);
  else if (c.store.waits.isAwaited(shard, { ...key, type: 0 })) c.leases.watch(key, endsAtMs, 0);
  c.reply.integer(1);
}

export const LEASE_COMMANDS = defineCommands("string", [
  {
    name: "getlease",
    syntax: "key [LEASE=lease:integer] [WAIT=wait:integer] [TIED]",
    keys: [keyAt(1, "RW access update")],
    kind: READ,
    flags: ["fast", "no_forward", "acts_as_write"],
    since: OWN_SINCE,
    complexity: "O(1)",
    summary: "Return the value of a key, or a lease to compute it, optionally blocking",
    run: getlease,
    hasReply,
  },
  {
    name: "lease",
    syntax: "key token:integer milliseconds:integer",
    keys: [keyAt(1, "RW update")],
    kind: CHANGE,
    flags: ["fast"],
    since: OWN_SINCE,
    complexity: "O(1)",
    summary: "Renew or release a lease from GETLEASE",
    run: lease,
  },
]);
