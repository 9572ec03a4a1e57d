// Argument parsing for GEOSEARCH, GEOSEARCHSTORE, GEORADIUS and GEORADIUSBYMEMBER.
import type { CommandContext } from "../context/context.ts";
import {
  ANY_WITHOUT_COUNT,
  BAD_HEIGHT,
  BAD_RADIUS,
  BAD_WIDTH,
  BOX_NEGATIVE,
  COUNT_NOT_POSITIVE,
  NO_POSITION,
  NOT_AN_INTEGER,
  RADIUS_NEGATIVE,
  SYNTAX,
} from "../../protocol/error_replies.ts";
import { argPosition } from "../strings/string_ranges.ts";
import { type Position, positionOf } from "./geohash.ts";
import { readNumber, readPosition, readUnit } from "./geo_arguments.ts";
import { polygonArea, SearchArea } from "./search_area.ts";

/** The differences in syntax between the search commands. */
export interface SearchForm {
  /** The argument index of the key to search. */
  readonly source: number;
  /** How the centre is given: as a position or a member at argument 2, or by an option. */
  readonly center: "position" | "member" | "options";
  /** Whether `STORE key` and `STOREDIST key` are accepted. */
  readonly mayStore: boolean;
}

export interface SearchRequest {
  /** The area to search, or null if the key does not exist. */
  readonly area: SearchArea | null;
  readonly hasDistance: boolean;
  readonly hasHash: boolean;
  readonly hasPosition: boolean;
  readonly order: "asc" | "desc" | "none";
  /** The value of COUNT, or 0 for no limit. */
  readonly count: number;
  /** ANY: stop at the first `count` matches instead of finding the nearest. */
  readonly isAny: boolean;
  /** The argument index of the destination key, or 0 to reply with the results. */
  readonly storeIndex: number;
  readonly storesDistance: boolean;
}

interface Shape {
  readonly isCircle: boolean;
  readonly width: number;
  readonly height: number;
  readonly unit: number;
}

/**
 * Parses the request. The key must already have been looked up, because a wrong type is reported
 * first. Returns null after replying with an error.
 */
export function readSearch(c: CommandContext, form: SearchForm): SearchRequest | null {
  const { center, source, mayStore } = form, exists = c.sortedSet.exists;
  const isStore = source === 2;
  let from: Position | null = null, shape: Shape | null = null, hasMember = false;
  let hasDistance = false, hasHash = false, hasPosition = false, isAny = false;
  let order: SearchRequest["order"] = "none", count = 0, storeIndex = isStore ? 1 : 0;
  let storesDistance = false, i = source + 1;
  const fail = (error: string) => c.fail(error, null);
  if (center === "position") {
    from = readPosition(c, 2);
    shape = from === null ? null : readCircle(c, 4);
    if (shape === null) return null;
    i = 6;
  } else if (center === "member") {
    i = 5;
    if (exists) {
      from = positionOfMember(c, 2);
      shape = from === null ? null : readCircle(c, 3);
      if (shape === null) return null;
    }
  }
  const isByOptions = center === "options";
  let polygon: Position[] | null = null;
  for (; i < c.argCount; i++) {
    const left = c.argCount - i - 1;
    if (c.argIs(i, "WITHDIST")) hasDistance = true;
    else if (c.argIs(i, "WITHHASH")) hasHash = true;
    else if (c.argIs(i, "WITHCOORD")) hasPosition = true;
    else if (c.argIs(i, "ANY")) isAny = true;
    else if (c.argIs(i, "ASC")) order = "asc";
    else if (c.argIs(i, "DESC")) order = "desc";
    else if (c.argIs(i, "COUNT") && left >= 1) {
      count = argPosition(c, ++i);
      if (count !== count) return fail(NOT_AN_INTEGER);
      if (count <= 0) return fail(COUNT_NOT_POSITIVE);
    } else if (mayStore && left >= 1 && (c.argIs(i, "STORE") || c.argIs(i, "STOREDIST"))) {
      storesDistance = c.argIs(i, "STOREDIST");
      storeIndex = ++i;
    } else if (isStore && c.argIs(i, "STOREDIST")) storesDistance = true;
    else if (isByOptions && c.argIs(i, "FROMMEMBER") && left >= 1 && (from === null || hasMember)) {
      hasMember = true;
      i++;
      if (!exists) continue;
      from = positionOfMember(c, i);
      if (from === null) return null;
    } else if (isByOptions && c.argIs(i, "FROMLONLAT") && left >= 2 && !hasMember) {
      from = readPosition(c, i + 1);
      if (from === null) return null;
      i += 2;
    } else if (isByOptions && c.argIs(i, "BYRADIUS") && left >= 2 && shape?.isCircle !== false) {
      shape = readCircle(c, i + 1);
      if (shape === null) return null;
      i += 2;
    } else if (isByOptions && c.argIs(i, "BYBOX") && left >= 3 && shape?.isCircle !== true) {
      shape = readBox(c, i + 1);
      if (shape === null) return null;
      i += 3;
    } else if (isByOptions && c.argIs(i, "BYPOLYGON") && left >= 2) {
      polygon = readPolygon(c, i + 1);
      if (polygon === null) return null;
      i += 1 + polygon.length * 2;
    } else return fail(SYNTAX);
  }
  if (polygon !== null && (shape !== null || from !== null || hasMember)) return fail(SYNTAX);
  if (storeIndex > 0 && (hasDistance || hasHash || hasPosition)) {
    const what = isStore ? "GEOSEARCHSTORE" : "STORE option in GEORADIUS";
    return fail(`ERR ${what} is not compatible with WITHDIST, WITHHASH and WITHCOORD options`);
  }
  if (isByOptions && polygon === null && from === null && !hasMember) {
    return fail(`ERR exactly one of FROMMEMBER or FROMLONLAT can be specified for ${c.argText(0)}`);
  }
  if (isByOptions && polygon === null && shape === null) {
    return fail(`ERR exactly one of BYRADIUS and BYBOX can be specified for ${c.argText(0)}`);
  }
  if (isAny && count === 0) return fail(ANY_WITHOUT_COUNT);
  const area = polygon !== null && exists
    ? polygonArea(polygon)
    : from === null || shape === null || !exists
    ? null
    : new SearchArea(from, shape.isCircle, shape.width, shape.height, shape.unit);
  // COUNT without an order returns the nearest members.
  if (count > 0 && order === "none" && !isAny) order = "asc";
  return {
    area,
    hasDistance,
    hasHash,
    hasPosition,
    order,
    count,
    isAny,
    storeIndex,
    storesDistance,
  };
}

function positionOfMember(c: CommandContext, index: number): Position | null {
  if (c.sortedSet.findMember(index)) return positionOf(c.sortedSet.set.score);
  return c.fail(NO_POSITION, null);
}

/** Reads `count longitude latitude ...`. Returns null after an error reply. */
function readPolygon(c: CommandContext, index: number): Position[] | null {
  const count = c.argInteger(index), vertices: Position[] = [];
  if (count !== count) return c.reply.error("ERR invalid number of vertices"), null;
  if (count < 3 || index + count * 2 >= c.argCount) {
    return c.reply.error("ERR GEOSEARCH BYPOLYGON must have at least 3 vertices"), null;
  }
  for (let i = 0; i < count; i++) {
    const vertex = readPosition(c, index + 1 + i * 2);
    if (vertex === null) return null;
    vertices.push(vertex);
  }
  return vertices;
}

/** Parses `radius unit`. Returns null after replying with an error. */
function readCircle(c: CommandContext, index: number): Shape | null {
  const radius = readNumber(c, index, BAD_RADIUS);
  if (radius !== radius) return null;
  if (radius < 0) return c.fail(RADIUS_NEGATIVE, null);
  const unit = readUnit(c, index + 1);
  return unit === 0 ? null : { isCircle: true, width: radius, height: 0, unit };
}

/** Parses `width height unit`. Returns null after replying with an error. */
function readBox(c: CommandContext, index: number): Shape | null {
  const width = readNumber(c, index, BAD_WIDTH);
  if (width !== width) return null;
  const height = readNumber(c, index + 1, BAD_HEIGHT);
  if (height !== height) return null;
  if (height < 0 || width < 0) return c.fail(BOX_NEGATIVE, null);
  const unit = readUnit(c, index + 2);
  return unit === 0 ? null : { isCircle: false, width, height, unit };
}
