// The SIMD distance kernel (`vector_kernel.wat`). Each thread has an instance, with a page of the
// shared memory for its arguments.
//
// It compares nodes, which are quantized vectors (`vector_node.ts`). The result of a comparison is
// a cost: a number that grows linearly with the distance between the two vectors.
import { SearchError, type VectorField } from "../definition.ts";
import { type IndexMemory, PAGE_WORDS } from "../memory/index_memory.ts";
import { VECTOR_KERNEL_CODE } from "./vector_kernel_code.ts";
import { codeWordsOf } from "./vector_node.ts";

export const BATCH_MAX = 1024;

interface Exports {
  prefetch(list: number, count: number, codeBytes: number): number;
  costs(
    query: number,
    list: number,
    count: number,
    out: number,
    codeBytes: number,
    dimensions: number,
    stopCost: number,
  ): number;
}

const kernels = new WeakMap<IndexMemory, VectorKernel>();

export class VectorKernel {
  /** The kernel's input: the addresses of the quantized vectors (nodes) to compare with. */
  readonly nodes: Int32Array;
  /** The kernel's output: for each of `nodes`, a number that grows with its distance. */
  readonly costs: Float64Array;
  /** The address of a scratch area for one quantized query vector. */
  readonly queryNode: number;
  /** The query whose vector is in `queryNode` now. */
  queryOwner: object | null = null;
  readonly #exports: Exports;
  readonly #nodesAt: number;
  readonly #costsAt: number;

  private constructor(memory: IndexMemory) {
    const page = memory.takePages(1);
    if (page === 0) throw new SearchError("OOM the memory reserved for search indexes is full");
    const code = Uint8Array.fromBase64(VECTOR_KERNEL_CODE);
    const imports = { memory: { index: memory.memory } };
    const { exports } = new WebAssembly.Instance(new WebAssembly.Module(code), imports);
    this.#exports = exports as unknown as Exports;
    this.#nodesAt = page * PAGE_WORDS;
    this.#costsAt = this.#nodesAt + BATCH_MAX;
    this.queryNode = this.#costsAt + BATCH_MAX * 2;
    this.nodes = memory.words.subarray(this.#nodesAt, this.#costsAt);
    this.costs = memory.doubles.subarray(this.#costsAt / 2, this.queryNode / 2);
  }

  static of(memory: IndexMemory): VectorKernel {
    if (!kernels.has(memory)) kernels.set(memory, new VectorKernel(memory));
    return kernels.get(memory)!;
  }

  /**
   * Compares the quantized vector at `node` with the first `count` of `nodes`, and fills `costs`.
   * Set `areCold` to prefetch vectors that are scattered and not in the CPU cache.
   */
  compare(node: number, count: number, field: VectorField, areCold = false): void {
    if (areCold) this.#exports.prefetch(this.#nodesAt, count, codeWordsOf(field) * 4);
    this.#costsUntil(node, count, field, NaN);
  }

  /**
   * Whether the cost between `node` and any of the first `count` of `nodes` is at most `costMax`.
   */
  hasWithin(node: number, count: number, field: VectorField, costMax: number): boolean {
    return this.#costsUntil(node, count, field, costMax) === 1;
  }

  #costsUntil(node: number, count: number, field: VectorField, stopCost: number): number {
    const { dimensions } = field, codeBytes = codeWordsOf(field) * 4;
    return this.#exports.costs(
      node,
      this.#nodesAt,
      count,
      this.#costsAt,
      codeBytes,
      dimensions,
      stopCost,
    );
  }
}
