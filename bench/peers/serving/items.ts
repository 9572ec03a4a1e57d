// The data of an inference service, and the requests that write and read it.
import { Buffer } from "node:buffer";
import { crc32 } from "node:zlib";
import { seededRandom } from "../../../tests/support/data/synthetic_vectors.ts";
import type { NumberedKey, Request } from "./request_cycle.ts";

export const DIMENSIONS = 768;
export const ROW_WIDTHS: readonly number[] = [10, 50, 200];
export const TTL_SECONDS = "86400";
/** A streaming job refreshes this many of a row's features, which have a TTL of their own. */
const STREAMED_FEATURES = 10;
const FIELD_TTL_SECONDS = "3600";
const VECTORS_PER_BATCH = 32;
const PIPELINE = 16;
/** The number of different values. It is prime, so that a key does not keep getting the same one. */
const VARIANTS = 61;

/** A measured kind of request. */
export interface Operation {
  readonly name: string;
  readonly requests: readonly Request[];
  readonly pipeline: number;
  /** The number of strings in each reply. */
  readonly valuesPerReply: number;
}

export interface ItemKind {
  readonly name: string;
  /** Each element has the requests that create one item. They all name one key. */
  readonly creations: readonly (readonly Request[])[];
  readonly operations: readonly Operation[];
}

type Random = () => number;

export function variants<T>(create: (index: number) => T): T[] {
  return Array.from({ length: VARIANTS }, (_, index) => create(index));
}

function randomBytes(random: Random, length: number): Uint8Array {
  return Uint8Array.from({ length }, () => random() * 256);
}

function operation(name: string, requests: readonly Request[], valuesPerReply = 0): Operation {
  return { name, requests, pipeline: PIPELINE, valuesPerReply };
}

/** Returns a key that is as long as `name` followed by a hexadecimal SHA-256. */
export function digestKey(name: string): { prefix: string } {
  return { prefix: name + "f".repeat(52) };
}

/** Returns predictions of 64 bytes, under keys of 72 bytes. */
export function predictions(): ItemKind {
  const random = seededRandom(1);
  const key = digestKey("pred:v3:");
  const sets = variants(() => ["SET", key, randomBytes(random, 64), "EX", TTL_SECONDS]);
  return {
    name: "64 bytes",
    creations: sets.map((set) => [set]),
    operations: [operation("set", sets), operation("get", [["GET", key]], 1)],
  };
}

/** Returns float32 vectors, which are written by a pipeline of SETs and read by one MGET. */
export function embeddings(): ItemKind {
  const random = seededRandom(2);
  const key = digestKey("emb:");
  const sets = variants(() => {
    const vector = Float32Array.from({ length: DIMENSIONS }, () => (random() - random()) / 10);
    return ["SET", key, new Uint8Array(vector.buffer), "EX", TTL_SECONDS];
  });
  const mget = ["MGET", ...Array(VECTORS_PER_BATCH).fill(key)];
  return {
    name: "float32",
    creations: sets.map((set) => [set]),
    operations: [
      { ...operation("set", sets), pipeline: VECTORS_PER_BATCH },
      { ...operation("mget", [mget], VECTORS_PER_BATCH), pipeline: 1 },
    ],
  };
}

/**
 * Returns a value as long as Feast's encoding of a feature. Of ten features, five are floats, one
 * is a double, three are counts, and one is a category. The last two kinds vary in length.
 */
function featureValue(random: Random, index: number): Uint8Array {
  const [lengthMin, lengthMax] = [[5, 5], [9, 9], [2, 3], [4, 12]][
    [0, 0, 0, 0, 0, 1, 2, 2, 2, 3][index % 10]
  ];
  return randomBytes(random, lengthMin + Math.floor(random() * (lengthMax - lengthMin + 1)));
}

function rowKey(width: number): NumberedKey {
  return { prefix: `driver_id:${width}`.padEnd(32, "_") };
}

function featureNames(width: number): Uint8Array[] {
  return Array.from({ length: width }, (_, index) => {
    return Buffer.from(Uint32Array.of(crc32(`feature_${index}`)).buffer);
  });
}

/** Returns rows as Feast writes them: a hash with a timestamp, and names of four bytes. */
export function featureRows(width: number): ItemKind {
  const random = seededRandom(width);
  const key = rowKey(width);
  const names = featureNames(width);
  const hsets = variants(() => {
    const features = names.flatMap((name, index) => [name, featureValue(random, index)]);
    return ["HSET", key, "_ts:driver_stats", randomBytes(random, 6), ...features];
  });
  const updates = variants(() => {
    const first = Math.floor(random() * width / 5) * 5;
    const features = names.slice(first, first + 5)
      .flatMap((name, index) => [name, featureValue(random, first + index)]);
    return ["HSET", key, ...features];
  });
  // A model asks for features in its own order, not in the order in which they were written.
  const hmgets = variants(() => {
    const ranked = names.map((name) => ({ name, rank: random() }));
    return ["HMGET", key, ...ranked.sort((a, b) => a.rank - b.rank).map(({ name }) => name)];
  });
  return {
    name: `${width}`,
    creations: hsets.map((hset) => [hset, ["EXPIRE", key, TTL_SECONDS]]),
    operations: [
      operation(`hset ${width}`, hsets),
      operation(`hset five of ${width}`, updates),
      operation(`hmget ${width}`, hmgets, width),
      operation(`hmget five of ${width}`, hmgets.map((words) => words.slice(0, 7)), 5),
    ],
  };
}

/** Returns such rows, in which the streamed features have TTLs. A refresh renews those. */
export function rowsWithFieldTtls(width: number): ItemKind {
  const { creations, operations } = featureRows(width);
  const random = seededRandom(3);
  const key = rowKey(width);
  const streamed = featureNames(STREAMED_FEATURES);
  const fields = ["FIELDS", `${STREAMED_FEATURES}`];
  const hexpire = ["HEXPIRE", key, FIELD_TTL_SECONDS, ...fields, ...streamed];
  const refreshes = variants(() => {
    const features = streamed.flatMap((name, index) => [name, featureValue(random, index)]);
    return ["HSETEX", key, "EX", FIELD_TTL_SECONDS, ...fields, ...features];
  });
  return {
    name: `${width}`,
    creations: creations.map((requests) => [...requests, hexpire]),
    operations: [
      operation(`hsetex ten of ${width}`, refreshes),
      operations.find(({ name }) => name === `hmget ${width}`)!,
    ],
  };
}
