// SINTER, SUNION, SDIFF, their STORE variants, and SINTERCARD.
//
// All sets are read atomically. An intersection scans the smallest set and looks up each member in
// the others.
import {
  LIMIT_NEGATIVE,
  NUMKEYS_NOT_POSITIVE,
  NUMKEYS_TOO_LARGE,
  SYNTAX,
} from "../../protocol/error_replies.ts";
import type { ChangeEvent, MemberSet } from "../../store/store.ts";
import {
  CHANGE_ALL,
  countedKeys,
  defineCommands,
  keyAt,
  keyRange,
  READ_ALL,
} from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import { MemberRefs } from "../../keyspace/member_refs.ts";
import { sortShort } from "../../keyspace/short_sort.ts";
import { argPosition } from "../strings/string_ranges.ts";

type Sources = readonly (MemberSet | null)[];
/** Computes a set operation. Returns null if the read must be retried under the lock. */
type Operation = (c: CommandContext, sources: Sources) => MemberRefs | null;

/**
 * Calls `use` for each member that is in all sources, until it returns false. `use` receives the
 * smallest set, positioned at the member. Returns false if the read must be retried under the lock.
 */
function forEachCommonMember(
  c: CommandContext,
  sources: Sources,
  use: (set: MemberSet) => boolean,
): boolean {
  if (sources.includes(null)) return true;
  const sets = sortShort(sources.slice() as MemberSet[], (a, b) => a.count - b.count);
  const smallest = sets[0];
  if (!c.members.mayIterate(smallest)) return false;
  for (smallest.rewind(); smallest.next();) {
    if (isInAll(sets) && !use(smallest)) break;
  }
  return true;
}

/** Whether the current member of the first set is in all others. */
function isInAll(sets: readonly MemberSet[]): boolean {
  for (let i = 1; i < sets.length; i++) if (!sets[i].hasMemberOf(sets[0])) return false;
  return true;
}

/** Whether the current member of the first set is in any other. */
function isInAny(sets: Sources): boolean {
  for (let i = 1; i < sets.length; i++) if (sets[i]?.hasMemberOf(sets[0]!)) return true;
  return false;
}

function intersection(c: CommandContext, sources: Sources): MemberRefs | null {
  const found = new MemberRefs(c.store, 0);
  const isDone = forEachCommonMember(c, sources, (set) => {
    found.addMember(set);
    return true;
  });
  return isDone ? found : null;
}

function union(c: CommandContext, sources: Sources): MemberRefs | null {
  const sets = sources.filter((set) => set !== null);
  if (!sets.every((set) => c.members.mayIterate(set))) return null;
  // A lock-free read may see a torn count. It reads only small sets, whose count is still bounded.
  const found = new MemberRefs(c.store, sets.reduce((most, set) => Math.max(most, set.count), 0));
  for (const set of sets) {
    for (set.rewind(); set.next();) {
      found.addMember(set);
      found.dropDuplicate();
    }
  }
  return found;
}

function difference(c: CommandContext, sources: Sources): MemberRefs | null {
  const first = sources[0];
  const isEmpty = first === null ||
    sources.some((set, i) => i > 0 && set?.ref === first.ref && set.shard === first.shard);
  if (isEmpty) return new MemberRefs(c.store, 0);
  if (!c.members.mayIterate(first)) return null;
  const found = new MemberRefs(c.store, first.count);
  for (first.rewind(); first.next();) if (!isInAny(sources)) found.addMember(first);
  return found;
}

/** SINTER key [key ...], SUNION key [key ...], SDIFF key [key ...] */
function replyResult(operation: Operation): (c: CommandContext) => void {
  return (c) => {
    const sources = c.members.sources(1, c.argCount - 1);
    const found = sources === null ? null : operation(c, sources);
    if (found === null) return;
    c.reply.set(found.count);
    for (let i = 0; i < found.count; i++) found.reply(c, i);
  };
}

/**
 * Fast path for a union whose largest source is a large set without member TTLs. Returns false,
 * having done nothing, if it does not apply. It never applies in a transaction, where no more WAL
 * space can be reserved.
 */
function storeLargeUnion(c: CommandContext, sources: Sources, event: ChangeEvent): boolean {
  if (c.isInTransaction || !sources.some((set) => set?.isLarge)) return false;
  const sets = sources.filter((set) => set !== null).sort((a, b) => b.count - a.count);
  if (!sets[0].isLarge || sets[0].hasExpiring) return false;
  c.findForWrite(1);
  if (c.members.putUnion(1, sets)) {
    c.notify(event, 1);
    c.reply.integer(c.members.set.count);
  }
  return true;
}

/** SINTERSTORE destination key [key ...], SUNIONSTORE and SDIFFSTORE likewise */
function storeResult(operation: Operation, event: ChangeEvent): (c: CommandContext) => void {
  return (c) => {
    const sources = c.members.sources(2, c.argCount - 1);
    if (sources === null) return;
    if (operation === union && storeLargeUnion(c, sources, event)) return;
    const found = operation(c, sources);
    if (found === null) return;
    const exists = c.findForWrite(1) !== 0;
    if (found.count > 0) {
      if (!c.members.putAll(1, found, c.defaultExpiry(1))) return;
      c.notify(event, 1);
    } else if (exists) c.remove(1);
    c.reply.integer(found.count);
  };
}

/** SINTERCARD numkeys key [key ...] [LIMIT limit] */
function sintercard(c: CommandContext): void {
  const keys = argPosition(c, 1);
  if (!(keys > 0)) return c.reply.error(NUMKEYS_NOT_POSITIVE);
  if (keys > c.argCount - 2) return c.reply.error(NUMKEYS_TOO_LARGE);
  let limit = 0;
  for (let i = 2 + keys; i < c.argCount; i++) {
    if (!c.argIs(i, "LIMIT") || i + 1 === c.argCount) return c.reply.error(SYNTAX);
    limit = argPosition(c, ++i);
    if (!(limit >= 0)) return c.reply.error(LIMIT_NEGATIVE);
  }
  const sources = c.members.sources(2, 1 + keys);
  if (sources === null) return;
  let count = 0;
  if (forEachCommonMember(c, sources, () => ++count !== limit)) c.reply.integer(count);
}

const COMBINES_SETS = {
  syntax: "key...",
  keys: [keyRange(1, -1, "RO access")],
  kind: READ_ALL,
  flags: ["slow"],
  tips: "nondeterministic_output_order",
} as const;

const STORES_COMBINATION = {
  syntax: "destination:key key#1...",
  keys: [keyAt(1, "OW update"), keyRange(2, -1, "RO access")],
  kind: CHANGE_ALL,
  flags: ["denyoom", "slow"],
} as const;

export const SET_ALGEBRA_COMMANDS = defineCommands("set", [
  {
    ...COMBINES_SETS,
    name: "sinter",
    complexity: "O(N*M)",
    summary: "Return the intersection of sets",
    run: replyResult(intersection),
  },
  {
    name: "sintercard",
    syntax: "numkeys:integer key... [LIMIT=limit:integer]",
    keys: [countedKeys(1, "RO access")],
    kind: READ_ALL,
    flags: ["slow"],
    since: "7.0.0",
    complexity: "O(N*M)",
    summary: "Return the size of the intersection of sets",
    run: sintercard,
  },
  {
    ...STORES_COMBINATION,
    name: "sinterstore",
    complexity: "O(N*M)",
    summary: "Store the intersection of sets",
    run: storeResult(intersection, "sinterstore"),
  },
  {
    ...COMBINES_SETS,
    name: "sunion",
    complexity: "O(N)",
    summary: "Return the union of sets",
    run: replyResult(union),
  },
  {
    ...STORES_COMBINATION,
    name: "sunionstore",
    complexity: "O(N)",
    summary: "Store the union of sets",
    run: storeResult(union, "sunionstore"),
  },
  {
    ...COMBINES_SETS,
    name: "sdiff",
    complexity: "O(N)",
    summary: "Return the difference of sets",
    run: replyResult(difference),
  },
  {
    ...STORES_COMBINATION,
    name: "sdiffstore",
    complexity: "O(N)",
    summary: "Store the difference of sets",
    run: storeResult(difference, "sdiffstore"),
  },
]);
