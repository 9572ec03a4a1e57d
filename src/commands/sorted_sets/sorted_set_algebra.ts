// ZUNION, ZINTER, ZDIFF, their STORE variants, and ZINTERCARD.
//
// All keys are read under their locks, because a set must not change while it is scanned. An
// intersection scans the smallest set and looks up each member in the others.
import { parseDouble } from "../../bytes/double_text.ts";
import { CHANGE_ALL, countedKeys, defineCommands, keyAt, READ_ALL } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import type { Store } from "../../store/store.ts";
import {
  BAD_WEIGHT,
  LIMIT_NEGATIVE,
  NOT_AN_INTEGER,
  SYNTAX,
} from "../../protocol/error_replies.ts";
import { argPosition } from "../strings/string_ranges.ts";
import { MemberRefs } from "../../keyspace/member_refs.ts";
import { sortShort } from "../../keyspace/short_sort.ts";
import { openSources, type ScoreSource } from "./score_source.ts";

type Operation = "union" | "inter" | "diff" | "card";
type Aggregate = (a: number, b: number) => number;

const AGGREGATES: Readonly<Record<string, Aggregate>> = {
  // inf + -inf is 0 here, not NaN.
  SUM: (a, b) => nanToZero(a + b),
  MIN: (a, b) => Math.min(a, b),
  MAX: (a, b) => Math.max(a, b),
  // COUNT adds up the weights, because each score counts as 1.
  COUNT: (a, b) => nanToZero(a + b),
};

function nanToZero(score: number): number {
  return score === score ? score : 0;
}

/** The opened sources and parsed options of a command. */
interface Request {
  readonly sources: readonly (ScoreSource | null)[];
  readonly weights: readonly number[] | null;
  readonly aggregate: Aggregate;
  readonly hasScores: boolean;
  /** The LIMIT of ZINTERCARD, or 0 for no limit. */
  readonly limit: number;
}

/** Parses `numkeys` at argument `at`. Returns NaN after replying with an error. */
function readKeyCount(c: CommandContext, at: number): number {
  const keys = argPosition(c, at);
  let error = "";
  if (keys !== keys) error = NOT_AN_INTEGER;
  else if (keys < 1) {
    error = `ERR at least 1 input key is needed for '${c.argExcerpt(0).toLowerCase()}' command`;
  } else if (keys > c.argCount - at - 1) error = SYNTAX;
  else return keys;
  return c.fail(error, NaN);
}

/**
 * Opens the keys and parses the options of:
 * numkeys key [key ...] [WEIGHTS weight ...] [AGGREGATE SUM | MIN | MAX | COUNT] [WITHSCORES]
 * [LIMIT limit]
 *
 * A wrong type is reported before a wrong option. Returns null after replying with an error, or if
 * the handler will be retried.
 */
function readRequest(c: CommandContext, at: number, operation: Operation): Request | null {
  const keys = readKeyCount(c, at), from = at + 1;
  const sources = keys === keys ? openSources(c, from, at + keys) : null;
  if (sources === null) return null;
  const isCombined = operation === "union" || operation === "inter";
  let weights: number[] | null = null, aggregate = AGGREGATES.SUM, hasScores = false, limit = 0;
  for (let i = from + keys; i < c.argCount; i++) {
    const left = c.argCount - i - 1;
    if (isCombined && c.argIs(i, "WEIGHTS") && left >= keys) {
      weights = [];
      for (let key = 0; key < keys; key++) {
        const weight = parseDouble(c.bytes, c.argStart(++i), c.argEnd(i));
        if (weight !== weight) return c.fail(BAD_WEIGHT, null);
        weights.push(weight);
      }
    } else if (isCombined && c.argIs(i, "AGGREGATE") && left >= 1) {
      const named = AGGREGATES[c.argText(++i).toUpperCase()];
      if (named === undefined) return c.fail(SYNTAX, null);
      aggregate = named;
    } else if (operation === "card" && c.argIs(i, "LIMIT") && left >= 1) {
      limit = argPosition(c, ++i);
      if (!(limit >= 0)) return c.fail(LIMIT_NEGATIVE, null);
    } else if (operation !== "card" && at === 1 && c.argIs(i, "WITHSCORES")) hasScores = true;
    else return c.fail(SYNTAX, null);
  }
  return { sources, weights, aggregate, hasScores, limit };
}

/** Returns the members of the result with their scores, sorted. */
function compute(store: Store, operation: Operation, request: Request): MemberRefs {
  if (operation === "diff") return difference(store, request.sources).sort();
  return (operation === "union" ? union : intersection)(store, request).sort();
}

/** Orders the sources smallest first, as Redis does, so that sums of scores round the same way. */
function sourcesBySize(
  { sources, weights }: Request,
): { source: ScoreSource | null; weight: number }[] {
  const weighted = sources.map((source, i) => ({ source, weight: weights?.[i] ?? 1 }));
  return sortShort(weighted, (a, b) => (a.source?.count ?? 0) - (b.source?.count ?? 0));
}

function weightedScore({ aggregate }: Request, weight: number, score: number): number {
  return aggregate === AGGREGATES.COUNT ? weight : nanToZero(weight * score);
}

function union(store: Store, request: Request): MemberRefs {
  const weighted = sourcesBySize(request), { aggregate } = request;
  const members = new MemberRefs(store, weighted.at(-1)!.source?.count ?? 0);
  for (const { source, weight } of weighted) {
    source?.forEach((score) => {
      const value = weightedScore(request, weight, score);
      source.addTo(members, value);
      const earlier = members.dropDuplicate();
      if (earlier >= 0) members.setScore(earlier, aggregate(members.scoreOf(earlier), value));
      return true;
    });
  }
  return members;
}

/**
 * Calls `use` for each member that is in all sources, until it returns false. `use` receives the
 * smallest source, positioned at the member, and the aggregated score.
 */
function forEachCommonMember(
  request: Request,
  use: (source: ScoreSource, score: number) => boolean,
): void {
  const weighted = sourcesBySize(request),
    { source: smallest, weight: smallestWeight } = weighted[0];
  // Filtering reads the whole of the next source, which does not pay if LIMIT ends the scan early.
  const required = request.limit === 0 ? weighted.at(1)?.source : null;
  smallest?.forEach((score) => {
    let sum = weightedScore(request, smallestWeight, score);
    for (let i = 1; i < weighted.length; i++) {
      const { source, weight } = weighted[i], other = smallest.scoreIn(source!);
      if (other !== other) return true;
      sum = request.aggregate(sum, weightedScore(request, weight, other));
    }
    return use(smallest, sum);
  }, required);
}

function intersection(store: Store, request: Request): MemberRefs {
  const members = new MemberRefs(store, sourcesBySize(request)[0].source?.count ?? 0);
  forEachCommonMember(request, (source, score) => {
    source.addTo(members, score);
    return true;
  });
  return members;
}

function difference(store: Store, sources: Request["sources"]): MemberRefs {
  const first = sources[0], members = new MemberRefs(store, first?.count ?? 0);
  first?.forEach((score) => {
    for (let i = 1; i < sources.length; i++) {
      const other = sources[i];
      if (other !== null && !Number.isNaN(first.scoreIn(other))) return true;
    }
    first.addTo(members, score);
    return true;
  });
  return members;
}

/** ZUNION numkeys key [key ...] ..., ZINTER and ZDIFF likewise */
function replyCommand(operation: Operation) {
  return (c: CommandContext): void => {
    const request = readRequest(c, 1, operation), { reply } = c;
    if (request === null) return;
    const members = compute(c.store, operation, request), { hasScores } = request;
    if (hasScores) reply.pairs(members.count);
    else reply.array(members.count);
    for (let i = 0; i < members.count; i++) {
      if (hasScores) reply.pair();
      members.reply(c, i);
      if (hasScores) reply.double(members.scoreOf(i));
    }
  };
}

/** ZUNIONSTORE destination numkeys key [key ...] ..., ZINTERSTORE and ZDIFFSTORE likewise */
function storeCommand(
  operation: Operation,
  event: "zunionstore" | "zinterstore" | "zdiffstore",
) {
  return (c: CommandContext): void => {
    const request = readRequest(c, 2, operation);
    if (request === null) return;
    if (operation === "union" && !c.isInTransaction) {
      // Reserve WAL space for the largest source up front, so that a retry does not repeat the
      // union.
      const logBytes = request.sources.reduce(
        (most, each) => Math.max(most, each?.logBytes ?? 0),
        0,
      );
      if (!c.hasLogSpace(logBytes)) return;
    }
    const members = compute(c.store, operation, request);
    if (c.sortedSet.storeResult(1, members, event)) c.reply.integer(members.count);
  };
}

/** ZINTERCARD numkeys key [key ...] [LIMIT limit] */
function zintercard(c: CommandContext): void {
  const request = readRequest(c, 1, "card");
  if (request === null) return;
  let count = 0;
  forEachCommonMember(request, () => ++count !== request.limit);
  c.reply.integer(count);
}

const COMBINES_SETS = {
  keys: [countedKeys(1, "RO access")],
  kind: READ_ALL,
  flags: ["slow"],
} as const;

const STORES_COMBINATION = {
  keys: [keyAt(1, "OW update"), countedKeys(2, "RO access")],
  kind: CHANGE_ALL,
  flags: ["denyoom", "slow"],
} as const;

export const SORTED_SET_ALGEBRA_COMMANDS = defineCommands("sorted-set", [
  {
    ...COMBINES_SETS,
    name: "zunion",
    syntax: "numkeys:integer key... [WEIGHTS=weight:integer...] [AGGREGATE=aggregate(SUM | " +
      "MIN | MAX | COUNT@8.8.0)] [WITHSCORES]",
    since: "6.2.0",
    complexity: "O(N+M*log(M))",
    summary: "Return the union of sorted sets",
    run: replyCommand("union"),
  },
  {
    ...COMBINES_SETS,
    name: "zinter",
    syntax: "numkeys:integer key... [WEIGHTS=weight:integer...] [AGGREGATE=aggregate(SUM | " +
      "MIN | MAX | COUNT@8.8.0)] [WITHSCORES]",
    since: "6.2.0",
    complexity: "O(N*K+M*log(M))",
    summary: "Return the intersection of sorted sets",
    run: replyCommand("inter"),
  },
  {
    ...COMBINES_SETS,
    name: "zdiff",
    syntax: "numkeys:integer key... [WITHSCORES]",
    since: "6.2.0",
    complexity: "O(L + (N-K)log(N))",
    summary: "Return the difference of sorted sets",
    run: replyCommand("diff"),
  },
  {
    ...COMBINES_SETS,
    name: "zintercard",
    syntax: "numkeys:integer key... [LIMIT=limit:integer]",
    since: "7.0.0",
    complexity: "O(N*K)",
    summary: "Return the size of the intersection of sorted sets",
    run: zintercard,
  },
  {
    ...STORES_COMBINATION,
    name: "zunionstore",
    syntax: "destination:key numkeys:integer key#1... [WEIGHTS=weight:integer...] " +
      "[AGGREGATE=aggregate(SUM | MIN | MAX | COUNT@8.8.0)]",
    since: "2.0.0",
    complexity: "O(N+M*log(M))",
    summary: "Store the union of sorted sets",
    run: storeCommand("union", "zunionstore"),
  },
  {
    ...STORES_COMBINATION,
    name: "zinterstore",
    syntax: "destination:key numkeys:integer key#1... [WEIGHTS=weight:integer...] " +
      "[AGGREGATE=aggregate(SUM | MIN | MAX | COUNT@8.8.0)]",
    since: "2.0.0",
    complexity: "O(N*K+M*log(M))",
    summary: "Store the intersection of sorted sets",
    run: storeCommand("inter", "zinterstore"),
  },
  {
    ...STORES_COMBINATION,
    name: "zdiffstore",
    syntax: "destination:key numkeys:integer key#1...",
    since: "6.2.0",
    complexity: "O(L + (N-K)log(N))",
    summary: "Store the difference of sorted sets",
    run: storeCommand("diff", "zdiffstore"),
  },
]);
