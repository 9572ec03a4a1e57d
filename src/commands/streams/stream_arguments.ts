// Argument parsing shared by the stream commands: IDs, range bounds and trimming options.
import { pooledCopy } from "../../bytes/pooled_arrays.ts";
import { ANY_SEQ, readStreamId, StreamId, WITHOUT_SEQ } from "../../bytes/stream_id.ts";
import { SYNTAX } from "../../protocol/error_replies.ts";
import type { CommandContext } from "../context/context.ts";
import { argPosition } from "../strings/string_ranges.ts";
import * as errors from "./stream_errors.ts";
import type { KeySpec, NameLimit } from "../define_command.ts";
import { STREAM_NAME_BYTES_MAX } from "../../store/store.ts";

const MINUS = 45;
const PLUS = 43;
const OPEN_PARENTHESIS = 40;

/** Whether argument `index` is the single character `sign`. */
export function isCharacter(c: CommandContext, index: number, sign: string): boolean {
  return c.argEnd(index) - c.argStart(index) === 1 &&
    c.bytes[c.argStart(index)] === sign.charCodeAt(0);
}

/** Returns a short-lived copy of argument `index`. */
export function copyArgument(c: CommandContext, index: number): Uint8Array {
  return pooledCopy(c.bytes, c.argStart(index), c.argEnd(index));
}

/** Parses argument `index` as an ID. Returns false after replying with an error. */
export function readId(c: CommandContext, index: number, into: StreamId): boolean {
  const found = readStreamId(into, c.bytes, c.argStart(index), c.argEnd(index));
  if (found !== 0 && found !== ANY_SEQ) return true;
  return c.fail(errors.BAD_ID, false);
}

/** Parses the arguments `[from, end)` as IDs. Returns null after replying with an error. */
export function readIds(c: CommandContext, from: number, end = c.argCount): StreamId[] | null {
  const ids: StreamId[] = [];
  for (let i = from; i < end; i++) {
    const id = new StreamId();
    if (!readId(c, i, id)) return null;
    ids.push(id);
  }
  return ids;
}

/**
 * Parses a range bound: an ID, `-`, `+`, or an exclusive ID such as `(5-1`. Returns false after
 * replying with an error.
 */
export function readRangeBound(
  c: CommandContext,
  index: number,
  into: StreamId,
  isLast: boolean,
): boolean {
  const { bytes } = c, start = c.argStart(index), end = c.argEnd(index);
  if (end - start === 1 && (bytes[start] === MINUS || bytes[start] === PLUS)) {
    if (bytes[start] === MINUS) into.setMin();
    else into.setMax();
    return true;
  }
  const isOpen = end - start > 1 && bytes[start] === OPEN_PARENTHESIS;
  const found = readStreamId(into, bytes, isOpen ? start + 1 : start, end);
  if (found === 0 || found === ANY_SEQ) return c.fail(errors.BAD_ID, false);
  if (found === WITHOUT_SEQ && isLast) into.setLastOfMs();
  if (!isOpen || (isLast ? into.decrement() : into.increment())) return true;
  return c.fail(isLast ? errors.BAD_END : errors.BAD_START, false);
}

/** The trimming options of XADD and XTRIM. */
export interface TrimOptions {
  /** MAXLEN, or −1 to trim by `minId`. */
  readonly maxLength: number;
  /** MINID: entries with a smaller ID are removed. */
  readonly minId: StreamId;
  /**
   * Whether `~` was given. Entries are then removed only in whole radix tree nodes, as in Redis.
   */
  readonly isApproximate: boolean;
  /** The maximum number of entries to remove, or 0 for no limit. */
  readonly limit: number;
  readonly policy: ReferencePolicy;
}

/**
 * How a deletion treats consumer groups. KEEPREF leaves the entry pending, DELREF also removes it
 * from the pending lists, and ACKED deletes it only if every group has acknowledged it.
 */
export type ReferencePolicy = typeof REFERENCE_POLICIES[number];
const REFERENCE_POLICIES = ["KEEPREF", "DELREF", "ACKED"] as const;

export function referencePolicy(c: CommandContext, index: number): ReferencePolicy | null {
  return REFERENCE_POLICIES.find((policy) => c.argIs(index, policy)) ?? null;
}

/** The default LIMIT of approximate trimming. */
const LIMIT_DEFAULT = 10_000;

export interface AddArguments {
  /** The trimming options, or null if there are none. */
  readonly trimming: TrimOptions | null;
  readonly noMkStream: boolean;
  /** The argument index of the ID or `*`. For `*`, `id` is 0-0. */
  readonly idIndex: number;
  readonly id: StreamId;
  /** The result of `readStreamId()`, or 0 for `*`. */
  readonly idKind: number;
  /** The argument index of the producer ID that follows IDMP or IDMPAUTO, or 0. */
  readonly producerIndex: number;
}

/** The common case, `XADD key *`, shared to avoid allocation. */
const AUTO_ID: AddArguments = {
  trimming: null,
  noMkStream: false,
  idIndex: 2,
  id: new StreamId(),
  idKind: 0,
  producerIndex: 0,
};

/**
 * Parses the arguments of XADD up to its ID, or all arguments of XTRIM. Returns null after replying
 * with an error.
 */
export function readAddOrTrimArguments(c: CommandContext, isAdding: boolean): AddArguments | null {
  const { argCount } = c;
  if (isAdding && isCharacter(c, 2, "*")) return AUTO_ID;
  // Accept the commands in Redis's log during an import. Redis logs XADD with the generated ID and
  // with `=` instead of `~`, but keeps options that are then invalid.
  const isLogged = Boolean(c.session.replayAtMs);
  const id = new StreamId(), minId = new StreamId();
  let maxLength = -1, hasStrategy = false, isApproximate = false, limit = -1, noMkStream = false;
  let i = 2, idKind = 0, producerIndex = 0, policy: ReferencePolicy | null = null;
  for (; i < argCount; i++) {
    const more = argCount - 1 - i;
    if (isAdding && isCharacter(c, i, "*")) break;
    const isMaxLength = c.argIs(i, "MAXLEN");
    if ((isMaxLength || c.argIs(i, "MINID")) && more > 0) {
      if (hasStrategy) return c.fail(errors.TWO_STRATEGIES, null);
      hasStrategy = true;
      isApproximate = more >= 2 && isCharacter(c, i + 1, "~");
      if (isApproximate || more >= 2 && isCharacter(c, i + 1, "=")) i++;
      i++;
      if (!isMaxLength) {
        if (!readId(c, i, minId)) return null;
        continue;
      }
      maxLength = argPosition(c, i);
      if (maxLength !== maxLength) return c.failNotInteger(), null;
      if (maxLength < 0) return c.fail(errors.MAXLEN_NEGATIVE, null);
    } else if (c.argIs(i, "LIMIT") && more > 0) {
      limit = argPosition(c, ++i);
      if (limit !== limit) return c.failNotInteger(), null;
      if (limit < 0) return c.fail(errors.LIMIT_NEGATIVE, null);
    } else if (isAdding && c.argIs(i, "NOMKSTREAM")) noMkStream = true;
    else if (policy === null && referencePolicy(c, i) !== null) policy = referencePolicy(c, i);
    else if (isAdding && (c.argIs(i, "IDMPAUTO") && more >= 1 || c.argIs(i, "IDMP") && more >= 2)) {
      const hasMessage = c.argIs(i, "IDMP");
      if (producerIndex !== 0) return c.fail(errors.IDMP_TWICE, null);
      producerIndex = ++i;
      if (c.argLength(i) === 0) {
        return c.fail(errors.emptyName(hasMessage ? "IDMP" : "IDMPAUTO", "producer"), null);
      }
      if (hasMessage && c.argLength(++i) === 0) {
        return c.fail(errors.emptyName("IDMP", "idempotent"), null);
      }
    } else if (isAdding) {
      idKind = readStreamId(id, c.bytes, c.argStart(i), c.argEnd(i));
      if (idKind === 0) return c.fail(errors.BAD_ID, null);
      if (producerIndex !== 0 && !isLogged) return c.fail(errors.IDMP_WITH_ID, null);
      break;
    } else return c.fail(SYNTAX, null);
  }
  if (limit > 0 && !hasStrategy) return c.fail(errors.LIMIT_ALONE, null);
  if (!isAdding && !hasStrategy) return c.fail(errors.NO_STRATEGY, null);
  if (limit >= 0 && !isApproximate && !isLogged) return c.fail(errors.LIMIT_EXACT, null);
  const trimming = !hasStrategy ? null : {
    maxLength,
    minId,
    isApproximate,
    limit: isApproximate ? limit < 0 ? LIMIT_DEFAULT : limit : 0,
    policy: policy ?? "KEEPREF",
  };
  return { trimming, noMkStream, idIndex: i, id, idKind, producerIndex };
}

/** Returns the length limit of a group name, for `names` in a command definition. */
export function groupName(at: KeySpec): NameLimit {
  return { label: "group name", at, bytesMax: STREAM_NAME_BYTES_MAX };
}

export function consumerName(at: KeySpec): NameLimit {
  return { label: "consumer name", at, bytesMax: STREAM_NAME_BYTES_MAX };
}
