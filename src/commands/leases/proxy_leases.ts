// The lease operations of the model proxy, which `proxy/store/entry_store.ts` describes.
//
// They replace the handlers of GETLEASE and LEASE in the proxy's sessions, and so are admitted,
// locked and counted as those commands are.
import { PROXY_LEASE_MS, PROXY_PROGRESS_MS } from "../../limits.ts";
import { READ_ONLY_REPLICA, TOO_MANY_LEASES } from "../../protocol/error_replies.ts";
import type { ProxyVerb } from "../../session.ts";
import { type LeasedKey, TYPE_STRING } from "../../store/store.ts";
import type { CommandContext, Finish } from "../context/context.ts";

const encoder = new TextEncoder();

/** GETLEASE key. The reply for a new lease is its token, plus 2³² for each rival. */
export function claimOrWait(c: CommandContext, verb: ProxyVerb): void {
  c.needsLock = !c.isLocked;
  if (c.needsLock) return;
  if (c.runners.isReplica) return c.reply.error(READ_ONLY_REPLICA);
  const exists = c.peek(1) !== 0, { shard, store: { leases } } = c;
  if (exists && !c.requireString()) return;
  const key = keyOf(c), running = leases.findRunning(shard, key);
  if (verb === "wait") return running === 0 ? c.reply.status("ended") : wait(c, running);
  if (verb === "vacant" && exists) return c.reply.status("present");
  if (verb === "vacant" && running !== 0) return c.reply.status("busy");
  if (verb === "exclusive") leases.end(shard, key);
  const token = leases.takeToken(), count = leases.take(shard, key, token, PROXY_LEASE_MS);
  if (count === 0) return c.reply.error(TOO_MANY_LEASES);
  if (running !== 0 && c.store.waits.mayAwait(shard, key.hash)) {
    c.runners.waits.wake(key.bytes, key.database);
  }
  c.reply.integer(token + (count - 1) * 2 ** 32);
}

/** LEASE key token 0. Replies with the lease's new state. */
export function updateLease(c: CommandContext, verb: ProxyVerb): void {
  const { leases } = c.store, key = keyOf(c), shard = c.store.shardOf(key.hash);
  const running = leases.findRunning(shard, key);
  const runningToken = running === 0 ? 0 : leases.tokenOf(running) >>> 0;
  const token = verb === "interrupt" ? runningToken : c.argSafeInteger(2);
  if (token === 0 || !leases.isValid(shard, key, token)) return c.reply.status("lapsed");
  if (token === runningToken && (verb === "renew" || verb === "progress")) {
    leases.renew(shard, key, token, PROXY_LEASE_MS);
    if (verb === "progress") leases.mark(running, 2 * PROXY_PROGRESS_MS);
    return c.reply.status("running");
  }
  const isOvertaken = running !== 0 && token !== runningToken;
  if (!isOvertaken) {
    leases.suspend(shard, key);
    c.runners.waits.note(c, 1);
  }
  if (verb === "release") leases.giveUp(shard, key);
  c.reply.status(verb === "release" ? "lapsed" : isOvertaken ? "overtaken" : "suspended");
}

/** Whether this is `GETLEASE key AFTER token`, which the server runs for a session in `wait()`. */
export function isProxyWaiter(c: CommandContext): boolean {
  return c.argCount === 4 && c.argIs(2, "AFTER") && c.session.id === 0;
}

export function hasWaitEnded(c: CommandContext): boolean {
  const { leases } = c.store, key = keyOf(c);
  const running = leases.findRunning(c.store.shardOf(key.hash), key);
  return running === 0 || leases.tokenOf(running) !== c.argSafeInteger(3);
}

function wait(c: CommandContext, lease: number): void {
  const { leases } = c.store, key = c.argBytes(1).slice(), token = leases.tokenOf(lease);
  const finish: Finish = (reply) => {
    const state = leases.isMarked(lease) ? "progress" : "busy";
    reply.status(leases.isRunning(lease, token, leases.nowMs()) ? state : "ended");
  };
  const args = [key, encoder.encode("AFTER"), encoder.encode(`${token}`)];
  c.runners.waits.begin(c, {
    timeoutMs: PROXY_PROGRESS_MS,
    type: TYPE_STRING,
    command: "getlease",
    keys: [{ index: 1, args, keyArgument: 1 }],
    onTimeout: finish,
  });
  const { wait } = c;
  if (wait === null) return;
  c.leases.noteWaiters(key, 1);
  wait.onEnd(() => {
    c.leases.noteWaiters(key, -1);
    wait.finish = finish;
  });
}

function keyOf(c: CommandContext): LeasedKey {
  const { hash, database } = c.key(1);
  return { hash, database, bytes: c.argBytes(1) };
}
