// GET of one key without a batch or a reply writer, for HTTP's hottest routes.
//
// It passes admission, and handles the common cases: a string that is stored in its record, or a
// miss. Everything else is left to the engine, whose work for a batch takes twice as long as this
// lookup.
import { clockKindOf } from "../config/eviction_policies.ts";
import { COUNTER, type WorkerMetrics } from "../telemetry/metrics.ts";
import { isPlain, lastSpecialBits, specialBits } from "../bytes/json_words.ts";
import { RequestBatch } from "../protocol/request_batch.ts";
import type { Session } from "../session.ts";
import {
  accessStamp,
  INLINE_VALUE_BYTES_MAX,
  record,
  type Store,
  TYPE_STRING,
} from "../store/store.ts";
import type { Admission } from "./admission.ts";
import type { BatchAccounts } from "./batch_accounts.ts";
import { COMMANDS } from "../commands/table.ts";
import { CommandContext, type Runners } from "../commands/context/context.ts";
import type { Services } from "../commands/services.ts";
import { affectsReads } from "../config/cache_rules.ts";

/** The outcomes of a lookup. After UNSURE, the GET must be run as a command. */
export const FOUND = 1;
export const MISSING = 0;
export const UNSURE = -1;
export const REJECTED = -2;

/**
 * The key's offset in `SingleReader.bytes`. The caller may write the start of its reply before it.
 */
export const SINGLE_KEY_AT = 32;
/** The free bytes between the key and the value, for the caller's text. */
const SINGLE_VALUE_GAP = 11;
/** The longest key that the fast path handles. Longer keys are rare. */
const KEY_BYTES_MAX = 256;
/** Space for the text after the value, and padding for word loads and stores. */
const TRAILER_BYTES = 16;
const GET = COMMANDS.get("get");
/** Characters that are special in URLs or need escaping in JSON. */
const IS_SPECIAL = new Uint8Array(128).fill(1, 0, 32);
for (const special of '"%&+?\\\x7f') IS_SPECIAL[special.charCodeAt(0)] = 1;

export class SingleReader {
  /**
   * The buffer for the key, which starts at SINGLE_KEY_AT, and for the value. After FOUND, the
   * value is `bytes[start..end)`.
   */
  readonly bytes = new Uint8Array(
    SINGLE_KEY_AT + KEY_BYTES_MAX + SINGLE_VALUE_GAP + INLINE_VALUE_BYTES_MAX + TRAILER_BYTES,
  );
  start = 0;
  end = 0;
  /** Whether the value is ASCII that needs no escapes in JSON. */
  isPlain = false;
  /** The key's expiry time, or 0 for none. */
  expiresAtMs = 0;
  /** The time of the lookup. */
  nowMs = 0;
  /** The error reply, after REJECTED. */
  error = "";

  readonly #view = new DataView(this.bytes.buffer);
  readonly #batch = new RequestBatch();
  readonly #context: CommandContext;
  readonly #keyBytesMax: number;

  constructor(
    readonly store: Store,
    readonly services: Services,
    readonly runners: Runners,
    readonly metrics: WorkerMetrics,
    readonly accounts: BatchAccounts,
    readonly admission: Admission,
  ) {
    this.#context = new CommandContext(store, services, null, runners);
    this.#keyBytesMax = Math.min(KEY_BYTES_MAX, services.config.keyBytesMax);
    this.#batch.reset(this.bytes, this.#view);
    this.#batch.argStart[1] = SINGLE_KEY_AT;
    this.#batch.commandArg.set([0, 2]);
    this.#batch.commandCount = 1;
    this.#batch.argCount = 2;
    this.#context.batch = this.#batch;
  }

  /**
   * Looks up the key `url.slice(from)` in the session's database. Returns UNSURE, counting nothing,
   * if the key needs decoding or escaping.
   */
  look(session: Session, url: string, from: number): number {
    const length = url.length - from, { settings } = this.services, batch = this.#batch;
    if (length > this.#keyBytesMax || length <= 0) return UNSURE;
    const { bytes } = this;
    for (let i = 0; i < length; i++) {
      const code = url.charCodeAt(from + i);
      if (code > 127 || IS_SPECIAL[code] !== 0) return UNSURE;
      bytes[SINGLE_KEY_AT + i] = code;
    }
    const nowMs = this.runners.clock.nowMs();
    const store = this.store, keyEnd = SINGLE_KEY_AT + length, { accounts } = this;
    const rule = settings.cacheRules.find(bytes, SINGLE_KEY_AT, keyEnd);
    if (rule !== null && affectsReads(rule)) return UNSURE;
    const hash = store.hash(this.#view, SINGLE_KEY_AT, keyEnd, session.database);
    batch.argEnd[1] = keyEnd;
    batch.argHash[1] = hash;
    const decision = this.admission.admitSingleRead(GET, session, batch, nowMs);
    if (typeof decision === "string") return this.#reject(decision);
    if (!decision) return UNSURE;
    const { version } = store.placements;
    const shard = store.shardOf(hash), begun = store.beginRead(shard);
    if ((begun & 1) !== 0) return UNSURE;
    if (settings.databaseAt(session.databaseNumber) !== session.database) return UNSURE;
    accounts.begin(nowMs);
    const c = this.#context;
    c.session = session;
    c.nowMs = nowMs;
    const { evictionPolicy, isAdmitting } = settings;
    const kind = clockKindOf(evictionPolicy, isAdmitting);
    c.readClock = accessStamp(kind, store.accessClock.at(nowMs), isAdmitting);
    const ref = c.find(1);
    const isInline = ref === 0 ||
      record.typeOf(shard, ref) === TYPE_STRING && !record.isIndirect(shard, ref);
    if (ref !== 0 && isInline) this.#copyValue(c, keyEnd + SINGLE_VALUE_GAP);
    if (
      !isInline || accounts.isEach || accounts.logsAll ||
      !store.validateKeyRead(shard, begun, version)
    ) {
      accounts.cancel();
      return UNSURE;
    }
    this.nowMs = nowMs;
    const { counters } = this.metrics;
    counters[COUNTER.batches]++;
    counters[COUNTER.commands]++;
    counters[COUNTER.batchedCommands]++;
    counters[ref === 0 ? COUNTER.misses : COUNTER.hits]++;
    accounts.endSingle(GET.number, batch, ref !== 0);
    return ref === 0 ? MISSING : FOUND;
  }

  #reject(error: string): number {
    const { commands, counters } = this.metrics;
    counters[COUNTER.commands]++;
    commands.count(GET.number, 1);
    commands.reject(GET.number);
    this.metrics.countErrors([this.error = error]);
    return REJECTED;
  }

  /** Copies the value. It may be torn, so its length is clamped to the view. */
  #copyValue(c: CommandContext, to: number): void {
    const words = c.shard.i32, view = this.#view, start = record.valueStartOf(c.shard, c.ref);
    const availableBytes = Math.max(0, words.length * 4 - start);
    const length = Math.min(c.valueBytes, INLINE_VALUE_BYTES_MAX, availableBytes);
    let from = start >> 2, special = 0, at = 0;
    for (; at + 4 <= length; at += 4) {
      const word = words[from++];
      view.setInt32(to + at, word, true);
      special |= specialBits(word);
    }
    if (at < length) {
      const word = words[from];
      view.setInt32(to + at, word, true);
      special |= lastSpecialBits(word, length - at);
    }
    this.start = to;
    this.end = to + length;
    this.isPlain = isPlain(special);
    this.expiresAtMs = c.expiresAtMs;
  }
}
