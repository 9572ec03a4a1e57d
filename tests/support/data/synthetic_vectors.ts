// Reproducible vectors that resemble embeddings, for tests and benchmarks of vector search.

/**
 * `clustered`: 1,000 topics, each with its own cloud of vectors. `diffuse`: one cloud whose
 * variance falls off by a power law, so that no neighbour stands out.
 */
export type VectorShape = "clustered" | "diffuse";

const TOPICS = 1000;
/** The exponents of the power laws. */
const DIFFUSE_DECAY = 0.45, CLUSTER_DECAY = 0.5;
const CLUSTER_SPREAD = 0.8;

/** From 0 to 1 (Mulberry32). */
export function seededRandom(seed: number): () => number {
  let state = Math.imul(seed, 0x9e3779b1) ^ seed >>> 15;
  return () => {
    let bits = state = state + 0x6d2b79f5 | 0;
    bits = Math.imul(bits ^ bits >>> 15, bits | 1);
    bits ^= bits + Math.imul(bits ^ bits >>> 7, bits | 61);
    return ((bits ^ bits >>> 14) >>> 0) / 2 ** 32;
  };
}

/** Returns a function from a number to its vector. Negative numbers are free for queries. */
export function syntheticVectors(
  shape: VectorShape,
  dimensions: number,
  topicCount = TOPICS,
): (number: number) => Float32Array {
  const decay = shape === "diffuse" ? DIFFUSE_DECAY : CLUSTER_DECAY;
  const sizes = Float32Array.from({ length: dimensions }, (_, i) => (i + 1) ** -decay);
  const cloud = (seed: number) => {
    const random = seededRandom(seed), vector = new Float32Array(dimensions);
    for (let i = 0; i < dimensions; i++) vector[i] = sizes[i] * (random() + random() - 1);
    return vector;
  };
  const topics = shape === "diffuse"
    ? []
    : Array.from({ length: topicCount }, (_, i) => cloud(2 ** 30 + i));
  return (number) => {
    const vector = cloud(number);
    if (shape === "clustered") {
      const topic = Math.floor(seededRandom(~number + 2 ** 29)() * topicCount),
        centre = topics[topic];
      // Each topic varies along its own axes.
      const own = vector.slice();
      for (let i = 0; i < dimensions; i++) {
        vector[i] = centre[i] + CLUSTER_SPREAD * own[(i + topic) % dimensions];
      }
    }
    return mixed(vector);
  };
}

/** Spreads the variance over all dimensions, by Hadamard transforms of interleaved parts. */
function mixed(vector: Float32Array): Float32Array {
  const { length } = vector;
  for (let half = length / 2; Number.isInteger(half); half /= 2) {
    for (let start = 0; start < length; start += half * 2) {
      for (let i = start; i < start + half; i++) {
        const a = vector[i], b = vector[i + half];
        vector[i] = a + b;
        vector[i + half] = a - b;
      }
    }
  }
  return vector;
}

export function bytesOf({ buffer, byteOffset, byteLength }: ArrayBufferView): Uint8Array {
  return new Uint8Array(buffer, byteOffset, byteLength);
}
