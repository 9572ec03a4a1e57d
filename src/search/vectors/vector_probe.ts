// A query vector, prepared for one field: it computes distance bounds from quantized vectors, and
// exact distances.
import type { DocumentSource } from "../documents/document_source.ts";
import type { DocumentView } from "../documents/document_view.ts";
import type { IndexMemory } from "../memory/index_memory.ts";
import type { VectorQuery } from "../query/query.ts";
import { VectorKernel } from "./vector_kernel.ts";
import { distanceToBlob, dot, vectorBytesOf } from "./vector_math.ts";
import * as N from "./vector_node.ts";
import type { VectorStore } from "./vector_store.ts";

const { ERROR, NORM } = N;
/** The relative error allowed for the rounding of float64 sums over up to 32,768 terms. */
const ROUNDING_SHARE = 1e-10;

export class VectorProbe {
  readonly kernel: VectorKernel;
  readonly #memory: IndexMemory;
  /** With `#base`, converts the kernel's result to a distance: `#base + #factor × cost`. */
  readonly #factor: number;
  #base = 0;
  #centreAddress = -1;
  #centreNorm = 0;
  #norm = 0;
  #error = 0;

  constructor(readonly store: VectorStore, readonly query: VectorQuery) {
    this.#memory = store.heap.memory;
    this.kernel = VectorKernel.of(this.#memory);
    this.#factor = query.field.metric === "L2" ? 2 : 1;
  }

  /**
   * The address of the quantized query vector. Other queries use the same scratch area, so read
   * this again in each step, with the index locked.
   */
  get node(): number {
    const { kernel, store, query: { values, field } } = this, node = kernel.queryNode;
    if (kernel.queryOwner === this && this.#centreAddress === store.centreAddress) return node;
    const { centre } = store, squares = dot(centre, centre), { doubles } = this.#memory;
    N.compress(this.#memory, node, values, centre, field);
    kernel.queryOwner = this;
    this.#centreAddress = store.centreAddress;
    this.#centreNorm = Math.sqrt(squares);
    this.#base = field.metric === "L2" ? 0 : 1 - squares;
    this.#norm = doubles[node / 2 + NORM];
    this.#error = doubles[node / 2 + ERROR];
    return node;
  }

  distanceAt(cost: number): number {
    return this.#base + this.#factor * cost;
  }

  costAt(distance: number): number {
    return (distance - this.#base) / this.#factor;
  }

  /**
   * Returns the most that quantization can have changed the distance to the stored vector at `node`
   * (the Cauchy–Schwarz bound). The result may be NaN.
   */
  errorOf(node: number): number {
    const { doubles } = this.#memory,
      signed = doubles[(node >> 1) + ERROR],
      error = Math.abs(signed);
    const norm = doubles[(node >> 1) + NORM] + error, size = this.#norm + norm + this.#centreNorm;
    const ofBias = signed < 0 ? error * (this.#factor === 2 ? norm : this.#centreNorm) : 0;
    const rounding = ROUNDING_SHARE * (size * size + Math.abs(this.#base)) +
      Number.MIN_VALUE * 2 ** 100;
    return this.#factor * (this.#norm * error + this.#error * norm + ofBias + rounding);
  }

  /** The exact distance to the document's nearest vector. NaN if it has none. */
  exactDistance(document: DocumentView, source: DocumentSource): number {
    const { field, fieldNumber, values } = this.query;
    let least = NaN;
    for (let i = 0; i < document.countOf(fieldNumber); i++) {
      const node = document.words[document.startOf(fieldNumber) + i];
      const blob = source.isJson ? this.store.blobOf(node).slice() : source.peek(field);
      if (blob?.length !== vectorBytesOf(field)) continue;
      const distance = distanceToBlob(values, blob, field, this.store.scratch);
      if (distance < least || least !== least) least = distance;
    }
    return least;
  }
}
