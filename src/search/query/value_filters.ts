// Filters on numbers, positions and vectors, which both the query language and command arguments
// can express.
import {
  fieldByAlias,
  type IndexDefinition,
  type IndexField,
  isSearchable,
  SearchError,
} from "../definition.ts";
import { positionOf } from "../documents/document_parser.ts";
import { numberOf } from "../text/tokenizer.ts";
import { decodeVector, vectorBytesOf } from "../vectors/vector_math.ts";
import type { Filter, VectorQuery } from "./query.ts";

/** The Earth's radius, as Redis defines it. */
const EARTH_METRES = 6_372_797.560856;
const UNIT_METRES: ReadonlyMap<string, number> = new Map([
  ["m", 1],
  ["km", 1000],
  ["mi", 1609.34],
  ["ft", 0.3048],
]);
const NEAREST_MAX = 1_000_000;
/** Matches nothing. Unlike NOTHING, it is not dropped when combined with other filters. */
export const NO_MATCH: Filter = { kind: "keys", keys: [] };

export interface Bound {
  readonly value: number;
  readonly isExclusive: boolean;
}

/** Returns the field's position. Throws unless the field exists and has this type. */
export function fieldNumber(
  definition: IndexDefinition,
  alias: string,
  type: IndexField["type"],
): number {
  const field = fieldByAlias(definition, alias);
  if (field === undefined) throw new SearchError(`Unknown field '${alias}'`);
  if (field.type !== type) {
    throw new SearchError(`Expected a ${type} field, but '${alias}' is ${field.type}`);
  }
  return definition.fields.indexOf(field);
}

export function numberFilter(
  definition: IndexDefinition,
  field: number,
  from: Bound,
  to: Bound,
): Filter {
  if (!isSearchable(definition.fields[field])) return NO_MATCH;
  const test = (value: number) =>
    (from.isExclusive ? value > from.value : value >= from.value) &&
    (to.isExclusive ? value < to.value : value <= to.value);
  return { kind: "number", field, test };
}

/** `words` are the longitude, the latitude, the radius and its unit. */
export function geoFilter(
  definition: IndexDefinition,
  field: number,
  words: readonly string[],
): Filter {
  const centre = positionOf(`${words[0]},${words[1]}`),
    unit = UNIT_METRES.get(words[3].toLowerCase());
  if (centre === null) throw new SearchError("Invalid GeoFilter lat/lon");
  if (unit === undefined) {
    throw new SearchError("Invalid GeoFilter unit: Unknown distance unit, not m, km, mi or ft");
  }
  const radius = numberOf(words[2]) * unit;
  if (!(radius >= 0)) throw new SearchError("Invalid GeoFilter radius");
  if (!isSearchable(definition.fields[field])) return NO_MATCH;
  return {
    kind: "geo",
    field,
    test: (x, y) => metresBetween(centre[0], centre[1], x, y) <= radius,
  };
}

/** The haversine formula, for longitudes `x` and latitudes `y` in degrees. */
export function metresBetween(x1: number, y1: number, x2: number, y2: number): number {
  const radians = Math.PI / 180;
  const u = Math.sin((y2 - y1) * radians / 2), v = Math.sin((x2 - x1) * radians / 2);
  const a = u * u + Math.cos(y1 * radians) * Math.cos(y2 * radians) * v * v;
  return 2 * EARTH_METRES * Math.asin(Math.sqrt(Math.min(1, a)));
}

/** Creates a query for the vector in `blob`. Its count and radius are set later. */
export function vectorQuery(
  definition: IndexDefinition,
  alias: string,
  blob: Uint8Array,
): VectorQuery {
  const number = fieldNumber(definition, alias, "VECTOR"), field = definition.fields[number];
  if (field.type !== "VECTOR") throw new TypeError(`field ${number} is ${field.type}`);
  if (blob.length !== vectorBytesOf(field)) {
    throw new SearchError(
      `Error parsing vector similarity query: query vector blob size (${blob.length}) does not ` +
        `match index's expected size (${vectorBytesOf(field)}).`,
    );
  }
  const values = new Float64Array(field.dimensions);
  if (!decodeVector(blob.byteOffset % 8 === 0 ? blob : blob.slice(), field, values)) {
    throw new SearchError("The query vector is not finite");
  }
  return {
    field,
    fieldNumber: number,
    values,
    count: Infinity,
    radius: Infinity,
    distanceName: null,
  };
}

/** Applies an attribute of a KNN or range clause. Returns false if the name is unknown. */
export function setVectorAttribute(query: VectorQuery, name: string, text: string): boolean {
  const value = numberOf(text), upper = name.toUpperCase();
  const check = (isValid: boolean, expected: string) => {
    if (!isValid) {
      throw new SearchError(`Invalid ${upper} value: expected ${expected}, got '${text}'`);
    }
    return value;
  };
  const positive = () => check(Number.isInteger(value) && value > 0, "a positive integer");
  switch (upper) {
    case "K":
      if (value > NEAREST_MAX) {
        throw new SearchError(`KNN K parameter is too large: at most ${NEAREST_MAX}`);
      }
      query.count = check(Number.isInteger(value) && value >= 0, "an integer that is not negative");
      return true;
    case "RADIUS":
      query.radius = check(value >= 0, "a number that is not negative");
      return true;
    case "AS":
    case "YIELD_DISTANCE_AS":
      query.distanceName = text;
      return true;
    case "EF_RUNTIME":
    case "SEARCH_WINDOW_SIZE":
      query.width = positive();
      return true;
    case "EPSILON":
      query.epsilon = check(value >= 0, "a number that is not negative");
      return true;
    case "HYBRID_POLICY":
    case "POLICY":
      check(/^(?:ADHOC(?:_BF)?|BATCHES)$/i.test(text), "ADHOC_BF or BATCHES");
      query.isExact = /^ADHOC/i.test(text);
      return true;
    // These tune buffers that do not exist here. Every shard group returns its K nearest.
    case "BATCH_SIZE":
    case "SEARCH_BUFFER_CAPACITY":
      return positive() > 0;
    case "SHARD_K_RATIO":
      return check(value > 0 && value <= 1, "a number above 0 and up to 1") > 0;
    case "USE_SEARCH_HISTORY":
      check(/^(?:ON|OFF|AUTO)$/i.test(text), "ON, OFF or AUTO");
      return true;
    default:
      return false;
  }
}
