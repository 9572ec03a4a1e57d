// Applies cache rules to writes: `persist`, `max-age`, `soft-ttl` and `field-ttl`.
//
// It wraps the handler under the same locks, so handlers know nothing of rules. The outcome is
// stored in each record and logged in the command's own WAL record. Recovery and replicas therefore
// never consult the rules.
import type { Command } from "../../commands/command.ts";
import type { CommandContext, KeyRules, RuledCommand } from "../../commands/context/context.ts";
import { kindOf } from "../../commands/value_kinds.ts";
import { affectsWrites, type CacheRule, CacheRules } from "../../config/cache_rules.ts";
import { latin1 } from "../../bytes/latin1.ts";
import {
  type ChangeEvent,
  type Deadlines,
  record,
  type RuleState,
  setDeadlines,
  setTransient,
} from "../../store/store.ts";
import type { EffectKey, EffectSink } from "../../wal/effects.ts";
import { keysOf } from "../command_keys.ts";
import type { MemoryReservation } from "../memory_reservation.ts";
import { filterEffects } from "./effect_filter.ts";
import { HiddenKey, isMissingForClient } from "./stale_keys.ts";
import * as change from "./key_deadlines.ts";

/** The WAL size of one removal and two sets of deadlines, without their keys. */
const EFFECTS_BYTES = 160;
const CHANGE_OF_EVENT: Partial<Record<ChangeEvent, number>> = {
  set: change.REPLACED,
  del: change.REPLACED,
  restore: change.REPLACED,
  expire: change.TTL_CHANGED,
  persist: change.TTL_CHANGED,
  hexpire: change.TTL_CHANGED,
  hexpired: change.TTL_CHANGED,
  hpersist: change.TTL_CHANGED,
  rename_to: change.TRANSFERRED,
  move_to: change.TRANSFERRED,
  copy_to: change.TRANSFERRED,
};

const JSON_SET_EVENTS: readonly string[] = ["json.set", "json.mset"];

/** A key of the running command. */
interface WrittenKey {
  readonly index: number;
  readonly rule: CacheRule | null;
  /** Whether the key has a cache rule, or state left by an earlier rule. */
  readonly isRuled: boolean;
  readonly isTransient: boolean;
  /** Whether the key is stale and this client got a miss for it, so that its write refreshes it. */
  readonly isRefreshed: boolean;
  /** Whether the command's key specification says that it deletes data. */
  readonly deletes: boolean;
  before: Deadlines;
  change: number;
}

/** Runs write handlers under the cache rules of their keys. One per worker. */
export class WriteRules implements KeyRules {
  /** The current rules. Set by the engine before each batch. */
  rules: CacheRules = CacheRules.NONE;

  readonly #context: CommandContext;
  readonly #effects: EffectSink | null;
  readonly #reservation: MemoryReservation;
  readonly #state: RuleState;
  /** The keys of the running command, in ascending order of their argument index. */
  #keys: WrittenKey[] = [];
  /** The WAL space of the running write's own effects. */
  #logBytes = 0;
  /** The keys under `soft-ttl` that the running transaction or script has read or watched. */
  readonly #seen = new Set<string>();

  constructor(context: CommandContext, effects: EffectSink | null, reservation: MemoryReservation) {
    this.#context = context;
    this.#effects = effects;
    this.#reservation = reservation;
    this.#state = context.store.ruleState;
  }

  /** Whether writes must go through `run()`. */
  get isActive(): boolean {
    return this.rules.affectsWrites || this.#state.hasMarkedKeys;
  }

  /**
   * Records that the running transaction or script has read or watched the key. If the key is
   * stale, later writes of that transaction or script must still see its value.
   */
  noteSeen(key: EffectKey): void {
    const bytes = bytesOf(key), rule = this.rules.find(bytes, 0, bytes.length);
    if (rule !== null && rule.softTtlMs > 0) this.#seen.add(nameOf(key));
  }

  /** Call when the transaction or script has ended. */
  forgetSeen(): void {
    if (this.#seen.size > 0) this.#seen.clear();
  }

  /**
   * Runs the handler of a write whose shards are locked. Like a handler, it may request a retry.
   */
  run(command: Command): void {
    const c = this.#context;
    const keys = this.#inspect(command);
    if (!keys.some((key) => key.isRuled)) return command.run(c);
    this.#runRuled(keys, this.#reservation.logBytes, () => command.run(c));
  }

  /** `write` checks its own WAL space. */
  runForKey(command: RuledCommand, index: number, write: () => boolean): boolean {
    const key = this.#inspectKey(command, index, "RW update");
    if (!key.isRuled) return write();
    let isWritten = false;
    this.#runRuled([key], 0, () => {
      isWritten = write();
    });
    return isWritten;
  }

  /** `logBytes` is the WAL space that `write` takes for granted. */
  #runRuled(keys: WrittenKey[], logBytes: number, write: () => void): void {
    const c = this.#context;
    this.#keys = keys;
    this.#logBytes = logBytes;
    const fieldTtlMs = c.session.replayAtMs ? 0 : keys[0].rule?.fieldTtlMs ?? 0;
    try {
      if (this.#effects !== null && !this.#prepareLog(this.#effects, keys)) return;
      if (fieldTtlMs > 0) c.fieldExpiresAtMs = c.jitteredExpiry(c.nowMs + fieldTtlMs);
      c.onChange = this.#noteChange;
      if (keys.some((key) => key.isRefreshed)) this.#runRefresh(keys, write);
      else write();
    } finally {
      c.effects = this.#effects;
      c.onChange = null;
      c.fieldExpiresAtMs = c.extraLogBytes = 0;
    }
    c.store.beginUnloggedChange();
    // Finish the keys even if the handler requested a retry, because it may have made part of its
    // changes.
    for (const key of this.#withoutUnchangedDuplicates(keys)) this.#finish(key, keys[0]);
    c.store.endUnloggedChange();
  }

  /** Runs the handler as if the stale keys that its client refreshes were absent. */
  #runRefresh(keys: readonly WrittenKey[], write: () => void): void {
    const c = this.#context, { errors } = c.reply.out, errorsBefore = errors.length;
    const hidden = new Map<string, HiddenKey>();
    for (const { index, isRefreshed, deletes } of keys) {
      const name = isRefreshed ? nameOf(c.key(index)) : null;
      if (name !== null && !hidden.has(name)) hidden.set(name, new HiddenKey(c, index, deletes));
    }
    let hasSucceeded = false;
    try {
      write();
      hasSucceeded = errors.length === errorsBefore && !c.retry.isRequested;
    } finally {
      for (const [name, key] of hidden) if (key.settle(c, hasSucceeded)) hidden.delete(name);
    }
    for (const key of keys) {
      if (hidden.has(nameOf(c.key(key.index)))) key.before = change.NO_DEADLINES;
    }
  }

  #inspect(command: Command): WrittenKey[] {
    const c = this.#context,
      { count, positions, specs } = keysOf(c, command),
      keys: WrittenKey[] = [];
    for (let i = 0; i < count; i++) {
      // Skip COPY's destination here. It is inspected below, in the target database.
      if (c.targetIndex !== 0 && i > 0) continue;
      keys.push(this.#inspectKey(command, positions[i], command.keys[specs[i]].flags));
    }
    if (c.targetIndex !== 0) keys.push(this.#inspectKey(command, c.targetIndex, "OW"));
    return keys.length > 1 ? keys.sort((a, b) => a.index - b.index) : keys;
  }

  #inspectKey(command: RuledCommand, index: number, access: string): WrittenKey {
    const c = this.#context, { start, end } = c.key(index), { isMigrating } = this.#state;
    const rule = this.rules.find(c.batch.bytes, start, end), ref = c.peek(index);
    const isRuled = (rule !== null && affectsWrites(rule)) ||
      (ref !== 0 && record.hasCacheRuleState(c.shard, ref));
    const isRefreshed = ref !== 0 && rule !== null && !access.startsWith("RO") &&
      isMissingForClient(c, index, rule) && !this.#seen.has(nameOf(c.key(index))) &&
      command.definition.comparesValue?.(c) !== true;
    return {
      index,
      rule,
      isRefreshed,
      deletes: isRefreshed && access.includes("delete"),
      isRuled,
      // A key that is written during resharding is persistent until its next write.
      isTransient: this.#effects !== null && rule !== null && !rule.persists && !isMigrating,
      before: ref === 0 ? change.NO_DEADLINES : record.deadlinesOf(c.shard, ref),
      change: change.UNTOUCHED,
    };
  }

  /**
   * Prepares the WAL for the write: reserves space, applies each key's `persist` rule, and filters
   * out the effects on transient keys. Returns false if the command must be retried.
   */
  #prepareLog(effects: EffectSink, keys: readonly WrittenKey[]): boolean {
    const c = this.#context;
    let transient = 0;
    for (const { index, isTransient } of keys) {
      const { start, end } = c.key(index);
      c.extraLogBytes += EFFECTS_BYTES + 3 * (end - start);
      if (isTransient) transient++;
    }
    for (const key of keys) if (key.isRuled && !this.#applyPersistence(effects, key)) return false;
    if (!this.#hasLogSpace(0)) return false;
    if (transient === keys.length) c.effects = null;
    else if (transient > 0) {
      const names = new Set(
        keys.filter((key) => key.isTransient).map((key) => nameOf(c.key(key.index))),
      );
      c.effects = filterEffects(effects, (key) => names.has(nameOf(key)));
    }
    return true;
  }

  /** Returns whether the WAL has space for `bytes` in addition to the command's own effects. */
  #hasLogSpace(bytes: number): boolean {
    return this.#context.hasLogSpace(bytes + this.#logBytes);
  }

  /**
   * Makes the key transient or persistent, as its rule now requires. A key that becomes transient
   * is logged as deleted, and a key that becomes persistent is logged in full. Returns false if a
   * retry is needed.
   */
  #applyPersistence(effects: EffectSink, { index, isTransient, before }: WrittenKey): boolean {
    const c = this.#context, ref = c.peek(index);
    if (ref === 0 || record.isTransient(c.shard, ref) === isTransient) return true;
    if (!isTransient && !c.string.isPlain(index)) return false;
    if (!this.#hasLogSpace(isTransient ? 0 : kindOf(c).logBytes(c))) return false;
    const { shard } = c;
    c.store.beginUnloggedChange();
    if (isTransient) this.#state.hasTransientKeys = true;
    setTransient(shard, ref, isTransient);
    if (isTransient) effects.remove(shard.number, c.key(index));
    else {
      effects.put(shard.number, c.key(index));
      if (record.needsDeadlines(shard, ref)) effects.deadlines(shard.number, c.key(index), before);
    }
    c.store.endUnloggedChange();
    return true;
  }

  readonly #noteChange = (event: ChangeEvent, index: number): void => {
    const keys = this.#keys;
    let low = 0, high = keys.length - 1;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (keys[middle].index < index) low = middle + 1;
      else high = middle;
    }
    const key = keys[low];
    if (key.index === index) key.change = Math.max(key.change, this.#changeOf(event, index));
  };

  #changeOf(event: ChangeEvent, index: number): number {
    if (event.endsWith("store")) return change.REPLACED;
    if (!JSON_SET_EVENTS.includes(event)) {
      return CHANGE_OF_EVENT[event] ?? change.MODIFIED;
    }
    const c = this.#context, path = c.argLength(index + 1) === 1 ? c.argText(index + 1) : "";
    return path === "$" || path === "." ? change.REPLACED : change.MODIFIED;
  }

  /**
   * Returns the keys without the unchanged duplicates of changed keys. If a key is both source and
   * destination, only its role as destination counts.
   */
  #withoutUnchangedDuplicates(keys: readonly WrittenKey[]): readonly WrittenKey[] {
    if (keys.length === 1) return keys;
    const c = this.#context, isChanged = (key: WrittenKey) => key.change !== change.UNTOUCHED;
    const changed = new Set(keys.filter(isChanged).map(({ index }) => nameOf(c.key(index))));
    return keys.filter((key) => isChanged(key) || !changed.has(nameOf(c.key(key.index))));
  }

  /**
   * After the handler: stores the key's deadlines and transient flag in its record, and logs them.
   */
  #finish(key: WrittenKey, source: WrittenKey): void {
    const c = this.#context, effects = this.#effects, isMoved = key.change === change.TRANSFERRED;
    if (!key.isRuled && !(isMoved && source.isRuled)) return;
    const ref = c.peek(key.index), { shard } = c;
    if (ref === 0) return;
    if (key.isTransient) {
      this.#state.hasTransientKeys = true;
      setTransient(shard, ref, true);
    }
    const current = record.deadlinesOf(shard, ref), before = isMoved ? source.before : key.before;
    // Compare the deadlines too, because a handler may replace a record without raising an event.
    if (key.change === change.UNTOUCHED && current.ageEndsAtMs === before.ageEndsAtMs) return;
    const next = change.deadlinesAfter(key.change, key.rule, before, current, c.nowMs);
    const hasDeadlines = next.ageEndsAtMs !== 0 || next.softEndsAtMs !== 0;
    if (!hasDeadlines && next.expiresAtMs === current.expiresAtMs) return;
    if (next.ageEndsAtMs !== 0) this.#state.noteMarkedKey();
    if (setDeadlines(shard, ref, next) === 0) {
      c.services.log("error", "cannot apply a cache rule to a key: out of address space");
    } else if (!key.isTransient) effects?.deadlines(shard.number, c.key(key.index), next);
  }
}

function bytesOf({ view, start, end }: EffectKey): Uint8Array {
  return new Uint8Array(view.buffer, view.byteOffset + start, end - start);
}

function nameOf(key: EffectKey): string {
  return `${key.database} ${latin1(bytesOf(key))}`;
}
