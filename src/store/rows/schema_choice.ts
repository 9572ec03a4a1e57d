// Chooses the schema for a row that is being written, and creates one when it pays.
//
// A schema that starts with the row's names costs the row nothing. Where trailers are allowed, a row
// can also use a *host*: any schema that has its names. It then spends bytes on absent names and on
// its order, so a list gets its own schema once its rows have spent as much as that takes.
//
// Rows in random order, or with optional fields, rarely repeat a list. For them, a schema is created
// from one of several similar lists, and replaced by a union whenever several rows miss the same
// names. Each of its names must have been seen in several keys, so names that are data get none.
import type { Shard } from "../shard.ts";
import { NameList } from "./name_list.ts";
import { Placement } from "./placement.ts";
import { isWorthOwnSchema, isWorthSharing, noteUnpacked, savingOf } from "./row_policy.ts";
import { countSighting, forgetSighting, SIGHTINGS_MAX } from "./sightings.ts";

/** Lists that are only similar must have been seen this many times as often as equal ones. */
const SIMILAR_FACTOR = 4;
/** The keys that must have had each name of such a list. Two can be a collision of tags. */
const NAME_SIGHTINGS_MIN = 3;
/** If a frequent kind of list keeps having unique names, only one row in this many checks them. */
const ROWS_PER_NAME_CHECK = 16;
/** The share of its names' memory that a row may spend on a host, and on a new union's other names. */
const HOST_WASTE_MAX = 1 / 2;
const UNION_WASTE_MAX = 1 / 4;
/** These keep apart what one table of sightings counts. */
const SKETCH_SALT = 0x2545f491;
const NAME_SALT = 0x5851f42d;

const union = new NameList();

export class SchemaChoice {
  /** Where the names are in the schema that `acquire()` has returned. */
  readonly placement: Placement = new Placement();
  #shard!: Shard;
  #names!: NameList;
  #keyHash = 0;
  #sightings!: Int32Array;

  /** `ownSightings` replaces the store's table, for a pass that counts all rows again. */
  constructor(readonly ownSightings: Int32Array | null = null) {}

  /**
   * Returns the schema for a row with these names and `valueBytes` of values, or 0 if the row must
   * keep its names. `current` is the schema that the row has, or 0.
   */
  acquire(
    shard: Shard,
    names: NameList,
    keyHash: number,
    valueBytes: number,
    current: number,
  ): number {
    const { schemas, number } = shard;
    this.placement.isPrefix = true;
    const known = schemas.acquire(number, names, false);
    if (known !== 0) return known;
    this.#shard = shard;
    this.#names = names;
    this.#keyHash = keyHash;
    this.#sightings = this.ownSightings ?? schemas.sightings;
    const rowCount = this.#count(names.hash);
    const isDue = isWorthSharing(rowCount, savingOf(names), schemas.bytesFor(names));
    // A job queue may free and create its schemas all the time, so it must not search first.
    const frequent = rowCount === SIGHTINGS_MAX ? this.#acquireOwn() : 0;
    if (frequent !== 0) return frequent;
    const nearest = this.placement.acquireNearest(shard, names, current);
    const isHost = nearest !== 0 && this.#isHost;
    let schema: number;
    if (isHost) schema = this.#acquireCheaper(rowCount);
    else if (isDue) schema = this.#acquireOwn();
    else schema = this.#acquireUnion(nearest) || this.#acquireSimilar();
    if (isHost && schema === 0) {
      if (!this.placement.isPrefix) noteUnpacked(shard, names.count + valueBytes);
      return nearest;
    }
    if (nearest !== 0) schemas.release(number, nearest);
    return schema;
  }

  get #isHost(): boolean {
    const { missingCount, wastedBytes } = this.placement;
    return missingCount === 0 && wastedBytes <= savingOf(this.#names) * HOST_WASTE_MAX;
  }

  /** Returns a new schema if rows with this list, or with this set, have wasted enough on a host. */
  #acquireCheaper(rowCount: number): number {
    const { wastedBytes, width } = this.placement;
    const names = this.#names;
    const schemaBytes = this.#shard.schemas.bytesFor(names);
    if (isWorthOwnSchema(rowCount, wastedBytes, schemaBytes)) return this.#acquireOwn();
    const absentCount = width - names.count;
    if (absentCount * SIGHTINGS_MAX < schemaBytes) return 0;
    const { setHash } = names;
    return this.#count(setHash) * absentCount >= schemaBytes ? this.#acquireLeading(setHash) : 0;
  }

  /** Returns a schema with the names of `nearest` and the row's others, if other rows missed them too. */
  #acquireUnion(nearest: number): number {
    const { schemas, number } = this.#shard;
    const { placement } = this;
    const names = this.#names;
    if (nearest === 0 || placement.missingCount === 0) return 0;
    let rowCount = SIGHTINGS_MAX;
    for (let i = 0; i < names.count; i++) {
      if (placement.positions[i] >= 0) continue;
      rowCount = Math.min(rowCount, this.#count(names.nameHashes[i] ^ nearest));
    }
    const saving = savingOf(names);
    const isDue = isWorthSharing(rowCount, saving, schemas.bytesOf(nearest)) &&
      placement.unionCount(schemas, nearest) - names.count <= saving * UNION_WASTE_MAX &&
      placement.listUnion(schemas, nearest, names, union);
    const schema = isDue ? schemas.acquire(number, union, true) : 0;
    if (schema === 0) return 0;
    schemas.lead(schema, union);
    placement.place(schemas.i32, schema, names);
    return schema;
  }

  #acquireSimilar(): number {
    const names = this.#names;
    const sketch = names.sketch ^ SKETCH_SALT;
    const rowCount = this.#count(sketch);
    const isSkipped = rowCount === SIGHTINGS_MAX &&
      (this.#keyHash >>> 4) % ROWS_PER_NAME_CHECK !== 0;
    if (rowCount < NAME_SIGHTINGS_MIN || isSkipped) return 0;
    let leastCount = SIGHTINGS_MAX;
    for (let i = 0; i < names.count; i++) {
      leastCount = Math.min(leastCount, this.#count(names.nameHashes[i] ^ NAME_SALT));
    }
    const schemaBytes = this.#shard.schemas.bytesFor(names);
    const isDue = leastCount >= NAME_SIGHTINGS_MIN &&
      isWorthSharing(rowCount / SIMILAR_FACTOR, savingOf(names), schemaBytes);
    return isDue ? this.#acquireLeading(sketch) : 0;
  }

  /** Creates a host from the row's list. The count starts again, in case later rows do not find it. */
  #acquireLeading(countedHash: number): number {
    forgetSighting(this.#sightings, countedHash);
    const schema = this.#acquireOwn();
    if (schema !== 0) this.#shard.schemas.lead(schema, this.#names);
    return schema;
  }

  #acquireOwn(): number {
    const schema = this.#shard.schemas.acquire(this.#shard.number, this.#names, true);
    if (schema !== 0) this.placement.isPrefix = true;
    return schema;
  }

  #count(hash: number): number {
    return countSighting(this.#sightings, hash, this.#keyHash);
  }
}
