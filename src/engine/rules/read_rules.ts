// Applies cache rules to plain reads: `coalesce` and `soft-ttl`.
//
// The first reader of a missing or stale key gets a miss and an implicit lease. Later readers wait for the missing key,
// or get the stale value. The worst outcome for any client is a delayed miss.
import type { Command } from "../../commands/command.ts";
import type { CommandContext } from "../../commands/context/context.ts";
import { COMMANDS } from "../../commands/table.ts";
import { affectsReads, type CacheRule, CacheRules } from "../../config/cache_rules.ts";
import { READ_MAY_WAIT, READ_NO_WAIT, READ_PLAIN, type Session } from "../../session.ts";
import {
  entries,
  type KeyRange,
  type LeasedKey,
  record,
  TYPE_HASH,
  TYPE_JSON,
  TYPE_STRING,
} from "../../store/store.ts";
import type { WorkerNamespaceMetrics } from "../../telemetry/namespace_metrics.ts";
import type { Rights } from "../../users/rights.ts";
import type { EffectLog } from "../../wal/effects.ts";
import { LeaseWaits, type ReadWait } from "./lease_waits.ts";

/** How long one client may take to refresh a stale value, if the rule has no `coalesce` time. */
const REFRESH_MS = 10_000;
/** A bit of the key's hash that does not select its shard. */
const HIDING_BIT = 1 << 30;

/** A command that the rules apply to: the type that it reads, and the commands that would store a new value. */
interface PlainRead {
  readonly type: number;
  readonly writers: readonly string[];
}

/** The implicit leases that a connection has taken. Those that have ended are dropped at the length `pruneAt`. */
interface HeldLeases {
  leases: { readonly lease: number; readonly token: number }[];
  pruneAt: number;
}

const HELD_PRUNED_MIN = 16;
const STRING_READ = { type: TYPE_STRING, writers: ["set", "setex", "psetex"] };
const PLAIN_READS: ReadonlyMap<string, PlainRead> = new Map([
  ["get", STRING_READ],
  ["getex", STRING_READ],
  ["hgetall", { type: TYPE_HASH, writers: ["hset", "hmset", "hsetex"] }],
  ["json.get", { type: TYPE_JSON, writers: ["json.set"] }],
]);
const TABLE = COMMANDS.all, READ_OF = TABLE.map(({ name }) => PLAIN_READS.get(name) ?? null);

/** One per worker. */
export class ReadRules {
  /** Whether the running batch must call `check()`. */
  isActive = false;

  readonly #context: CommandContext;
  readonly #effects: EffectLog | null;
  /** The number of each command of the batch. */
  readonly #numbers: Int16Array;
  readonly #metrics: WorkerNamespaceMetrics;
  readonly #waits: LeaseWaits;
  readonly #held = new WeakMap<Session, HeldLeases>();
  #rules: CacheRules = CacheRules.NONE;
  /** The index of the next read with a rule, as far as it is known. */
  #nextRuled = 0;

  constructor(
    context: CommandContext,
    effects: EffectLog | null,
    numbers: Int16Array,
    metrics: WorkerNamespaceMetrics,
  ) {
    const { leases } = context.store;
    this.#context = context;
    this.#effects = effects;
    this.#numbers = numbers;
    this.#metrics = metrics;
    this.#waits = new LeaseWaits(leases);
    leases.onWritten = (key, token, implicitMs) => {
      if (implicitMs >= 0) metrics.noteComputed(key, 0, key.length, implicitMs);
      // A shard is locked now.
      queueMicrotask(() => this.#waits.wake(token));
    };
  }

  /** A batch starts. */
  begin(rules: CacheRules): void {
    this.#rules = rules;
    this.#nextRuled = 0;
    this.isActive = rules.affectsReads;
  }

  /** The index of the first command from `index` on that needs `check()`. A group of commands must end before it. */
  groupEnd(index: number): number {
    const count = this.#context.batch.commandCount;
    let next = Math.max(index, this.#nextRuled);
    while (next < count && this.#ruleOf(next) === null) next++;
    return this.#nextRuled = next;
  }

  /**
   * Prepares the admitted command number `index` of the batch. Returns null if it runs now; it may then miss a stale key.
   * Otherwise it is admitted again after the wait.
   */
  check(command: Command, index: number): ReadWait | null {
    const c = this.#context, { store, session } = c, rule = this.#ruleOf(index);
    if (rule === null || session.readWait === READ_PLAIN || session.transaction !== null) {
      return null;
    }
    const read = READ_OF[command.number]!, shard = store.shardOf(c.batch.argHash[c.first + 1]);
    const begun = store.beginRead(shard);
    if ((begun & 1) === 0 && !this.#needsLease(rule, read) && store.confirmRead(shard, begun)) {
      return null;
    }
    // On a replica, or while the WAL is failing, nobody could store the value.
    if (this.#effects?.refusal() != null) return null;
    store.lockReading(shard);
    const wait = this.#needsLease(rule, read) ? this.#useLease(rule, read, index) : null;
    store.unlockReading(shard);
    return wait;
  }

  #ruleOf(index: number): CacheRule | null {
    const number = this.#numbers[index];
    if (number < 0 || READ_OF[number] === null) return null;
    const { bytes, argStart, argEnd, commandArg } = this.#context.batch, at = commandArg[index] + 1;
    if (at === commandArg[index + 1]) return null;
    const rule = this.#rules.find(bytes, argStart[at], argEnd[at]);
    return rule !== null && affectsReads(rule) ? rule : null;
  }

  /** Looks the key up. Returns whether it is missing or stale, and the rule covers that case. */
  #needsLease(rule: CacheRule, read: PlainRead): boolean {
    const c = this.#context;
    if (c.peek(1) === 0) return rule.coalesceMs > 0;
    if (rule.softTtlMs === 0 || c.type !== read.type) return false;
    const softEndsAtMs = record.softEndsAtMsOf(c.shard, c.ref);
    return softEndsAtMs !== 0 && softEndsAtMs <= c.nowMs;
  }

  #useLease(rule: CacheRule, read: PlainRead, index: number): ReadWait | null {
    const c = this.#context, { leases } = c.store, { shard, session } = c, isStale = c.ref !== 0;
    const { hash, database } = c.key(1), key: LeasedKey = { hash, database, bytes: c.argBytes(1) };
    const running = leases.findRunning(shard, key);
    if (running !== 0 && !isStale) return this.#wait(rule, running, index);
    // A client-side cache would keep the miss, although the key exists.
    const mayTake = running === 0 && this.#mayStore(read) &&
      !(isStale && session.tracking !== null);
    const lease = mayTake ? leases.takeImplicit(shard, key, rule.coalesceMs || REFRESH_MS) : 0;
    if (lease !== 0) this.#noteHeld(lease);
    if (!isStale) return null;
    // The handler still checks its arguments, and replies and counts as it does for any miss.
    if (lease !== 0) c.batch.argHash[c.first + 1] ^= HIDING_BIT;
    else this.#metrics.noteStaleHit(key.bytes);
    return null;
  }

  #mayStore({ writers }: PlainRead): boolean {
    const { session, batch, first } = this.#context, rights = session.rights as Rights | null;
    return rights === null || writers.some((name) => rights.mayChange(name, batch, first + 1));
  }

  #wait(rule: CacheRule, lease: number, index: number): ReadWait | null {
    const c = this.#context, { session } = c, nowMs = c.store.leases.nowMs();
    if (session.readWait === READ_NO_WAIT) return null;
    // The first wait sets the deadline for the whole pipeline.
    if (session.readWait === READ_MAY_WAIT) session.readWait = nowMs + rule.coalesceMs;
    if (session.readWait <= nowMs || !rule.isPooled && this.#holdsLease(nowMs)) return null;
    if (this.#hasWriteAfter(index)) return null;
    // Padded, because the store reads whole words.
    const end = c.argLength(1), name = new Uint8Array(end + 4).subarray(0, end);
    const key = { ...c.key(1), view: new DataView(name.buffer), start: 0, end, slotHint: 0 };
    name.set(c.argBytes(1));
    this.#metrics.noteWaiters(name, 1);
    return this.#waits.add(lease, session.readWait, (hasLeaseEnded) => {
      this.#metrics.noteWaiters(name, -1);
      if (hasLeaseEnded && this.#exists(key)) this.#metrics.noteCoalesced(name);
    });
  }

  #exists(key: KeyRange): boolean {
    const { store } = this.#context, shard = store.shardOf(key.hash);
    store.lockReading(shard);
    const ref = entries.findKey(shard, key);
    store.unlockReading(shard);
    return ref !== 0;
  }

  /** The write may be the one that would end the wait. */
  #hasWriteAfter(index: number): boolean {
    for (let i = index + 1; i < this.#context.batch.commandCount; i++) {
      const number = this.#numbers[i];
      if (number >= 0 && TABLE[number].mayWrite && READ_OF[number] === null) return true;
    }
    return false;
  }

  #noteHeld(lease: number): void {
    const { session, store: { leases } } = this.#context;
    // The requests of HTTP clients share their session.
    if (session.speaksJson) return;
    const held = this.#held.get(session) ?? { leases: [], pruneAt: HELD_PRUNED_MIN };
    if (held.leases.length >= held.pruneAt) {
      const nowMs = leases.nowMs();
      held.leases = held.leases.filter(({ lease, token }) => leases.isRunning(lease, token, nowMs));
      held.pruneAt = held.leases.length * 2 + HELD_PRUNED_MIN;
    }
    held.leases.push({ lease, token: leases.tokenOf(lease) });
    this.#held.set(session, held);
  }

  /** Two holders that waited for each other would both be delayed, and so would a holder that reads its key twice. */
  #holdsLease(nowMs: number): boolean {
    const { session, store: { leases } } = this.#context,
      held = this.#held.get(session)?.leases ?? [];
    for (; held.length > 0; held.pop()) {
      const { lease, token } = held.at(-1)!;
      if (leases.isRunning(lease, token, nowMs)) return true;
    }
    return false;
  }
}
