// The area of a geo search (circle, box or polygon): containment tests and covering cells.
//
// The cells and their order match Redis's, because results without ASC or DESC come in cell order.
import { boundsOf, type Cell, cellAt, type Position, STEPS_MAX } from "./geohash.ts";

const EARTH_RADIUS = 6372797.560856;
const DEGREE = Math.PI / 180;
/** Half the length of the equator in the Mercator projection, in metres. */
const MERCATOR_MAX = 20037726.37;
/** Cells narrow toward the poles, so beyond each of these latitudes Redis doubles their size. */
const NARROW_FROM = 66, NARROWER_FROM = 80;

/** The centre cell and its neighbours, as offsets to the east and north. */
const NEIGHBOURS = [[0, 0], [0, 1], [0, -1], [1, 0], [-1, 0], [1, 1], [-1, 1], [1, -1], [-1, -1]]
  .map(([east, north]) => ({ east, north }));
/** The factor by which an estimate must clear a limit, which far exceeds any rounding error. */
const MARGIN = 1 + 1e-9;
/** Up to this distance in metres, the estimates are accurate to a few percent. */
const ESTIMATED_RADIUS_MAX = 1_000_000;

/** Returns the great-circle distance in metres, by the haversine formula. */
export function distanceBetween(
  a: Position,
  b: Position,
  cosineA: number = Math.cos(a.latitude * DEGREE),
): number {
  const latitudeA = a.latitude * DEGREE, latitudeB = b.latitude * DEGREE;
  const u = Math.sin((latitudeB - latitudeA) / 2);
  const v = Math.sin((b.longitude * DEGREE - a.longitude * DEGREE) / 2);
  const chord = Math.sqrt(u * u + cosineA * Math.cos(latitudeB) * v * v);
  return 2 * EARTH_RADIUS * Math.asin(chord);
}

/**
 * Returns the haversine of a distance in metres. Returns NaN, which fails every comparison, towards
 * the antipode, where the haversine stops growing.
 */
function haversineOf(distance: number): number {
  const sine = Math.sin(distance / EARTH_RADIUS / 2);
  return distance < 2 * EARTH_RADIUS ? sine * sine : NaN;
}

/**
 * Creates a polygon area. As in Valkey, edges are straight in longitude and latitude, and distances
 * are measured from the centroid.
 */
export function polygonArea(vertices: readonly Position[]): SearchArea {
  let x = 0, y = 0, z = 0;
  for (const { longitude, latitude } of vertices) {
    x += Math.cos(latitude * DEGREE) * Math.cos(longitude * DEGREE);
    y += Math.cos(latitude * DEGREE) * Math.sin(longitude * DEGREE);
    z += Math.sin(latitude * DEGREE);
  }
  const center = {
    longitude: Math.atan2(y, x) / DEGREE,
    latitude: Math.atan2(z, Math.hypot(x, y)) / DEGREE,
  };
  return new SearchArea(center, false, 0, 0, 1, vertices);
}

/** Point-in-polygon test by ray casting. */
function isInside({ longitude, latitude }: Position, vertices: readonly Position[]): boolean {
  let crossings = 0;
  for (let i = 0, before = vertices.at(-1)!; i < vertices.length; before = vertices[i++]) {
    const vertex = vertices[i];
    if (vertex.latitude > latitude === before.latitude > latitude) continue;
    const part = (latitude - vertex.latitude) / (before.latitude - vertex.latitude);
    if (longitude < vertex.longitude + part * (before.longitude - vertex.longitude)) crossings++;
  }
  return crossings % 2 === 1;
}

/** Returns up to four cells, as small as possible, that cover the polygon's bounding box. */
function cellsAround(vertices: readonly Position[]): Cell[] {
  const corner = (pick: (a: number, b: number) => number) =>
    vertices.reduce((a, b) => ({
      longitude: pick(a.longitude, b.longitude),
      latitude: pick(a.latitude, b.latitude),
    }));
  const southWest = corner(Math.min), northEast = corner(Math.max);
  for (let steps = STEPS_MAX;; steps--) {
    const first = cellAt(southWest, steps), last = cellAt(northEast, steps);
    if (steps > 1 && (last.x - first.x > 1 || last.y - first.y > 1)) continue;
    const both = (from: number, to: number) => [...new Set([from, Math.min(to, 2 ** steps - 1)])];
    return both(first.x, last.x).flatMap((x) =>
      both(first.y, last.y).map((y) => ({ x, y, steps }))
    );
  }
}

export class SearchArea {
  /** In metres. For a circle, `width` is the radius. */
  readonly width: number;
  readonly height: number;
  /** The distance from the centre to the farthest point of the area, in metres. */
  readonly #radius: number;
  /** The sine and cosine of the centre's latitude. */
  readonly #sine: number;
  readonly #cosine: number;
  /** The haversines of the distances from the centre to the edges. */
  readonly #eastLimit: number;
  readonly #northLimit: number;

  /**
   * Bounds on the haversine of the distance from the centre to the position that `contains()` has
   * last accepted. They are not set for a polygon.
   */
  haversineMin = NaN;
  haversineMax = NaN;

  /** `width` and `height` are given in units of `unit` metres. */
  constructor(
    readonly center: Position,
    readonly isCircle: boolean,
    width: number,
    height: number,
    readonly unit: number,
    readonly vertices: readonly Position[] | null = null,
  ) {
    this.width = width * unit;
    this.height = height * unit;
    const halfWidth = width / 2, halfHeight = height / 2;
    this.#radius = (isCircle ? width : Math.sqrt(halfWidth * halfWidth + halfHeight * halfHeight)) *
      unit;
    this.#sine = Math.sin(center.latitude * DEGREE);
    this.#cosine = Math.cos(center.latitude * DEGREE);
    this.#eastLimit = haversineOf(isCircle ? this.width : this.width / 2);
    this.#northLimit = isCircle ? this.#eastLimit : haversineOf(this.height / 2);
  }

  /** Whether `contains()` takes constant time, and rarely needs trigonometry. */
  get isQuickToTest(): boolean {
    return this.vertices === null && this.#radius <= ESTIMATED_RADIUS_MAX;
  }

  /** Returns a position's distance from the centre in metres. */
  distanceFromCenter(position: Position): number {
    return distanceBetween(this.center, position, this.#cosine);
  }

  /** Like `distanceTo(position) >= 0`, but faster. */
  contains(position: Position): boolean {
    if (this.vertices !== null) return isInside(position, this.vertices);
    const { center } = this, { longitude, latitude } = position;
    // Taylor bounds on the terms of the haversine formula decide without trigonometry, except for
    // positions close to the edge.
    const north = latitude * DEGREE - center.latitude * DEGREE;
    const east = longitude * DEGREE - center.longitude * DEGREE;
    const northMax = north * north / 4, northMin = northMax * (1 - northMax / 3);
    const eastMax = east * east / 4, eastMin = Math.max(0, eastMax * (1 - eastMax / 3));
    const cosine = this.#cosine - this.#sine * north;
    const cosineMax = cosine + 2 * northMax, cosineMin = Math.max(0, cosine - 2 * northMax);
    const eastLimit = this.#eastLimit, northLimit = this.#northLimit;
    if (northMin > northLimit * MARGIN) return false;
    this.haversineMin = northMin + this.#cosine * cosineMin * eastMin;
    this.haversineMax = (northMax + this.#cosine * cosineMax * eastMax) * MARGIN;
    if (this.isCircle) {
      if (this.haversineMin > eastLimit * MARGIN) return false;
      if (this.haversineMax < eastLimit) return true;
    } else {
      if (cosineMin * cosineMin * eastMin > eastLimit * MARGIN) return false;
      const isWithinWidth = cosineMax * cosineMax * eastMax * MARGIN < eastLimit;
      if (isWithinWidth && northMax * MARGIN < northLimit) return true;
    }
    return this.distanceTo({ longitude, latitude }) !== -1;
  }

  /** Returns a position's distance from the centre in metres, or −1 if it is outside the area. */
  distanceTo(position: Position): number {
    const { center, width, height } = this;
    if (this.vertices !== null) {
      if (!isInside(position, this.vertices)) return -1;
    } else if (!this.isCircle) {
      const { longitude, latitude } = position;
      const upwards = distanceBetween(position, { longitude, latitude: center.latitude });
      if (upwards > height / 2) return -1;
      if (distanceBetween(position, { longitude: center.longitude, latitude }) > width / 2) {
        return -1;
      }
    }
    const distance = this.distanceFromCenter(position);
    return this.isCircle && distance > width ? -1 : distance;
  }

  /** Returns the cells that cover the area. Very large cells may appear more than once. */
  cells(): Cell[] {
    if (this.vertices !== null) return cellsAround(this.vertices);
    const { center } = this, bounds = this.#bounds();
    let steps = stepsFor(this.#radius, center.latitude), middle = cellAt(center, steps);
    if (steps > 1 && !this.#isCovered(middle, bounds)) middle = cellAt(center, --steps);
    const middleBounds = boundsOf(middle);
    const found: Cell[] = [];
    for (const { east, north } of NEIGHBOURS) {
      const isOutside = steps >= 2 && (
        north < 0 && middleBounds.south < bounds.south ||
        north > 0 && middleBounds.north > bounds.north ||
        east < 0 && middleBounds.west < bounds.west || east > 0 && middleBounds.east > bounds.east
      );
      if (!isOutside) found.push(neighbour(middle, east, north));
    }
    return found;
  }

  /** Whether `middle` and its neighbours cover the bounding box. */
  #isCovered(middle: Cell, bounds: Bounds): boolean {
    return !(
      boundsOf(neighbour(middle, 0, 1)).north < bounds.north ||
      boundsOf(neighbour(middle, 0, -1)).south > bounds.south ||
      boundsOf(neighbour(middle, 1, 0)).east < bounds.east ||
      boundsOf(neighbour(middle, -1, 0)).west > bounds.west
    );
  }

  /** Returns the bounding box in degrees. It may extend past the edges of the map. */
  #bounds(): Bounds {
    const { center: { longitude, latitude }, isCircle } = this;
    const height = isCircle ? this.width : this.height / 2;
    const width = isCircle ? this.width : this.width / 2;
    const halfHeight = height / EARTH_RADIUS / DEGREE;
    // The edge that is nearer to a pole spans more degrees.
    const edge = latitude < 0 ? latitude - halfHeight : latitude + halfHeight;
    const halfWidth = width / EARTH_RADIUS / Math.cos(edge * DEGREE) / DEGREE;
    return {
      west: longitude - halfWidth,
      east: longitude + halfWidth,
      south: latitude - halfHeight,
      north: latitude + halfHeight,
    };
  }
}

type Bounds = ReturnType<typeof boundsOf>;

/** Estimates the precision at which a cell and its neighbours cover a radius of `radius` metres. */
function stepsFor(radius: number, latitude: number): number {
  if (radius === 0) return STEPS_MAX;
  let steps = -1;
  for (let meters = radius; meters < MERCATOR_MAX; meters *= 2) steps++;
  if (Math.abs(latitude) > NARROW_FROM) steps--;
  if (Math.abs(latitude) > NARROWER_FROM) steps--;
  return Math.max(1, Math.min(STEPS_MAX, steps));
}

/** Returns a neighbouring cell, wrapping around at the edges of the map. */
function neighbour({ x, y, steps }: Cell, east: number, north: number): Cell {
  const mask = (1 << steps) - 1;
  return {
    x: east === 0 ? x : (x + east) & mask,
    y: north === 0 ? y : (y + north) & mask,
    steps,
  };
}
