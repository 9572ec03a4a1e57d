// A circle, a box or a polygon on the globe: what is in it, and the cells that cover it.
//
// Cells and their order are Redis's, because what is found without ASC or DESC is replied in the order of the cells.
import { boundsOf, type Cell, cellAt, type Position, STEPS_MAX } from "./cells.ts";

const EARTH_RADIUS = 6372797.560856;
const DEGREE = Math.PI / 180;
/** Half of the equator's length on the map. */
const MAP_HALF = 20037726.37;
/** Beyond these, circles of latitude are half as long and a quarter as long as the equator, about. */
const NARROW_FROM = 66, NARROWER_FROM = 80;

/** Each neighbour of the middle cell, by columns to the east and rows to the north. */
const AROUND = [[0, 0], [0, 1], [0, -1], [1, 0], [-1, 0], [1, 1], [-1, 1], [1, -1], [-1, -1]];

/** Along the surface. */
export function distanceBetween(a: Position, b: Position): number {
  const latitudeA = a.latitude * DEGREE, latitudeB = b.latitude * DEGREE;
  const u = Math.sin((latitudeB - latitudeA) / 2);
  const v = Math.sin((b.longitude * DEGREE - a.longitude * DEGREE) / 2);
  const chord = Math.sqrt(u * u + Math.cos(latitudeA) * Math.cos(latitudeB) * v * v);
  return 2 * EARTH_RADIUS * Math.asin(chord);
}

/** A polygon, with edges that are straight in longitude and latitude, as in Valkey. Distances are from its centroid. */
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

/** Ray casting. */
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

/** The smallest cells of which four cover the polygon's bounding box. */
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
  /** In metres; of a circle `width` is the radius. */
  readonly width: number;
  readonly height: number;
  /** From the middle to the end that is farthest from it. */
  readonly #reach: number;

  /** `unit`: the metres that width and height are counted in. */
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
    const aside = width / 2, up = height / 2;
    this.#reach = (isCircle ? width : Math.sqrt(aside * aside + up * up)) * unit;
  }

  /** How many metres a position is from the middle; −1: it is not in the area. */
  distanceTo(position: Position): number {
    const { center, width, height } = this;
    if (this.vertices !== null) {
      if (!isInside(position, this.vertices)) return -1;
    } else if (!this.isCircle) {
      const { longitude } = position;
      const sideways = distanceBetween(position, { ...position, longitude: center.longitude });
      const upwards = distanceBetween(position, { longitude, latitude: center.latitude });
      if (sideways > width / 2 || upwards > height / 2) return -1;
    }
    const distance = distanceBetween(center, position);
    return this.isCircle && distance > width ? -1 : distance;
  }

  /** The cells that cover the area; two neighbours may be the same one where they are large. */
  cells(): Cell[] {
    if (this.vertices !== null) return cellsAround(this.vertices);
    const { center } = this, bounds = this.#bounds();
    let steps = stepsFor(this.#reach, center.latitude), middle = cellAt(center, steps);
    if (steps > 1 && !this.#isCovered(middle, bounds)) middle = cellAt(center, --steps);
    const own = boundsOf(middle);
    const found: Cell[] = [];
    for (const [east, north] of AROUND) {
      const isNeedless = steps >= 2 && (
        north < 0 && own.south < bounds.south || north > 0 && own.north > bounds.north ||
        east < 0 && own.west < bounds.west || east > 0 && own.east > bounds.east
      );
      if (!isNeedless) found.push(beside(middle, east, north));
    }
    return found;
  }

  /** Whether the cells around this one reach to all ends of the area. */
  #isCovered(middle: Cell, bounds: Bounds): boolean {
    return !(
      boundsOf(beside(middle, 0, 1)).north < bounds.north ||
      boundsOf(beside(middle, 0, -1)).south > bounds.south ||
      boundsOf(beside(middle, 1, 0)).east < bounds.east ||
      boundsOf(beside(middle, -1, 0)).west > bounds.west
    );
  }

  /** In degrees; they may be past the ends of the map. */
  #bounds(): Bounds {
    const { center: { longitude, latitude }, isCircle } = this;
    const height = isCircle ? this.width : this.height / 2;
    const width = isCircle ? this.width : this.width / 2;
    const up = height / EARTH_RADIUS / DEGREE;
    // The edge that is nearer to a pole spans more degrees.
    const edge = latitude < 0 ? latitude - up : latitude + up;
    const aside = width / EARTH_RADIUS / Math.cos(edge * DEGREE) / DEGREE;
    return {
      west: longitude - aside,
      east: longitude + aside,
      south: latitude - up,
      north: latitude + up,
    };
  }
}

type Bounds = ReturnType<typeof boundsOf>;

/** How often the world is halved so that the cells around a position reach so far. */
function stepsFor(reach: number, latitude: number): number {
  if (reach === 0) return STEPS_MAX;
  let steps = -1;
  for (let meters = reach; meters < MAP_HALF; meters *= 2) steps++;
  if (Math.abs(latitude) > NARROW_FROM) steps--;
  if (Math.abs(latitude) > NARROWER_FROM) steps--;
  return Math.max(1, Math.min(STEPS_MAX, steps));
}

/** The map goes on at its other end. */
function beside({ x, y, steps }: Cell, east: number, north: number): Cell {
  const mask = 2 ** steps - 1;
  return {
    x: east === 0 ? x : (x + east) & mask,
    y: north === 0 ? y : (y + north) & mask,
    steps,
  };
}
