// GEOADD, GEOPOS, GEOHASH and GEODIST. A position is the score of a sorted set member.
import { CHANGE, defineCommands, keyAt, READ } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import { SYNTAX } from "../../protocol/error_replies.ts";
import { CHANGED, changeScores, NX, XX } from "../sorted_sets/sorted_sets.ts";
import { cellAt, geohashOf, positionOf, scoreOf, STEPS_MAX } from "./geohash.ts";
import { readPosition, readUnit, replyDistance, replyPosition } from "./geo_arguments.ts";
import { distanceBetween } from "./search_area.ts";

/** GEOADD key [NX | XX] [CH] longitude latitude member [longitude latitude member ...] */
function geoadd(c: CommandContext): void {
  let options = 0, from = 2;
  for (; from < c.argCount; from++) {
    if (c.argIs(from, "NX")) options |= NX;
    else if (c.argIs(from, "XX")) options |= XX;
    else if (c.argIs(from, "CH")) options |= CHANGED;
    else break;
  }
  const rest = c.argCount - from, both = NX | XX;
  if (rest === 0 || rest % 3 !== 0 || (options & both) === both) return c.reply.error(SYNTAX);
  const scores: number[] = [];
  for (let i = from; i < c.argCount; i += 3) {
    const position = readPosition(c, i);
    if (position === null) return;
    scores.push(scoreOf(cellAt(position, STEPS_MAX)));
  }
  changeScores(c, options, scores, from + 2, 3);
}

/** Replies with an array that has one element for each member named from argument 2 on. */
function replyEach(
  c: CommandContext,
  replyOne: (score: number) => void,
  replyAbsent: () => void,
): void {
  const { sortedSet } = c;
  if (sortedSet.find(1) < 0) return;
  c.reply.array(c.argCount - 2);
  for (let i = 2; i < c.argCount; i++) {
    if (sortedSet.findMember(i)) replyOne(sortedSet.set.score);
    else replyAbsent();
  }
}

/** GEOPOS key [member [member ...]] */
function geopos(c: CommandContext): void {
  replyEach(c, (score) => replyPosition(c.reply, positionOf(score)), () => c.reply.nilArray());
}

/** GEOHASH key [member [member ...]] */
function geohash(c: CommandContext): void {
  replyEach(c, (score) => {
    const text = geohashOf(score);
    c.reply.bulk(text, 0, text.length);
  }, () => c.reply.nil());
}

/** GEODIST key member1 member2 [M | KM | FT | MI] */
function geodist(c: CommandContext): void {
  const { sortedSet, reply, argCount } = c;
  if (argCount > 5) return reply.error(SYNTAX);
  const unit = argCount === 5 ? readUnit(c, 4) : 1;
  if (unit === 0) return;
  if (sortedSet.find(1) < 0) return;
  if (!sortedSet.findMember(2)) return reply.nil();
  const first = positionOf(sortedSet.set.score);
  if (!sortedSet.findMember(3)) return reply.nil();
  replyDistance(reply, distanceBetween(first, positionOf(sortedSet.set.score)) / unit);
}

const READS_POSITIONS = { keys: [keyAt(1, "RO access")], kind: READ } as const;

export const GEO_COMMANDS = defineCommands("geo", [
  {
    name: "geoadd",
    syntax: "key [condition(NX | XX)]@6.2.0 [CH/change]@6.2.0 " +
      "longitude_latitude_member(longitude:double latitude:double member)...",
    keys: [keyAt(1, "RW update")],
    kind: CHANGE,
    flags: ["denyoom"],
    complexity: "O(log(N))",
    summary: "Add or update members of a geospatial index",
    run: geoadd,
  },
  {
    ...READS_POSITIONS,
    name: "geopos",
    syntax: "key member...",
    arity: -2,
    complexity: "O(N)",
    summary: "Return the coordinates of members",
    run: geopos,
  },
  {
    ...READS_POSITIONS,
    name: "geohash",
    syntax: "key member...",
    arity: -2,
    complexity: "O(log(N))",
    summary: "Return the geohashes of members",
    run: geohash,
  },
  {
    ...READS_POSITIONS,
    name: "geodist",
    syntax: "key member1 member2 [unit(M | KM | FT | MI)]",
    complexity: "O(log(N))",
    summary: "Return the distance between two members",
    run: geodist,
  },
]);
