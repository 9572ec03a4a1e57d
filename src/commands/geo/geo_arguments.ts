// Parsing and formatting of positions, distances and units.
import { INTEGER_BYTES_MAX, writeInteger } from "../../bytes/number_format.ts";
import { parseDouble } from "../../bytes/double_text.ts";
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import type { CommandContext } from "../context/context.ts";
import { BAD_UNIT, NOT_A_FLOAT } from "../../protocol/error_replies.ts";
import { LATITUDE_MAX, LONGITUDE_MAX, type Position } from "./geohash.ts";

const UNITS: readonly (readonly [name: string, metres: number])[] = [
  ["M", 1],
  ["KM", 1000],
  ["FT", 0.3048],
  ["MI", 1609.34],
];
const DISTANCE_DIGITS = 4;
const DISTANCE_SCALE = 10 ** DISTANCE_DIGITS;
/** Scaling a distance on Earth errs by less than 0.001, so up to here it rounds correctly. */
const ROUNDING_MAX = 0.499;
const POINT = 46;
const distanceText = new Uint8Array(INTEGER_BYTES_MAX);
/** From this magnitude on, `toFixed()` uses exponential notation. */
const FIXED_NOTATION_MAX = 1e21;

/** Parses argument `index` as a double. Returns NaN after replying with `error`. */
export function readNumber(c: CommandContext, index: number, error = NOT_A_FLOAT): number {
  const value = parseDouble(c.bytes, c.argStart(index), c.argEnd(index));
  if (value !== value) c.reply.error(error);
  return value;
}

/**
 * Parses argument `index` as a unit and returns its length in metres. Returns 0 after replying with
 * an error.
 */
export function readUnit(c: CommandContext, index: number): number {
  for (const [name, metres] of UNITS) if (c.argIs(index, name)) return metres;
  return c.fail(BAD_UNIT, 0);
}

/** Parses `longitude latitude` at argument `index`. Returns null after replying with an error. */
export function readPosition(c: CommandContext, index: number): Position | null {
  const longitude = readNumber(c, index);
  if (longitude !== longitude) return null;
  const latitude = readNumber(c, index + 1);
  if (latitude !== latitude) return null;
  if (Math.abs(longitude) <= LONGITUDE_MAX && Math.abs(latitude) <= LATITUDE_MAX) {
    return { longitude, latitude };
  }
  const shown = `${formatSixDecimals(longitude)},${formatSixDecimals(latitude)}`;
  return c.fail(`ERR invalid longitude,latitude pair ${shown}`, null);
}

function formatSixDecimals(value: number): string {
  if (!Number.isFinite(value)) return value > 0 ? "inf" : "-inf";
  if (Object.is(value, -0)) return "-0.000000";
  return Math.abs(value) < FIXED_NOTATION_MAX ? value.toFixed(6) : `${BigInt(value)}.000000`;
}

export function replyDistance(reply: ReplyWriter, distance: number): void {
  const scaled = distance * DISTANCE_SCALE, rounded = Math.round(scaled);
  if (!(Math.abs(scaled - rounded) < ROUNDING_MAX)) {
    return reply.bulkText(distance.toFixed(DISTANCE_DIGITS));
  }
  const whole = Math.floor(rounded / DISTANCE_SCALE), point = writeInteger(distanceText, 0, whole);
  // A leading 1 keeps the fraction's zeros. The point replaces it.
  const end = writeInteger(distanceText, point, rounded - (whole - 1) * DISTANCE_SCALE);
  distanceText[point] = POINT;
  reply.bulk(distanceText, 0, end);
}

export function replyPosition(reply: ReplyWriter, { longitude, latitude }: Position): void {
  reply.array(2);
  reply.double(longitude);
  reply.double(latitude);
}
