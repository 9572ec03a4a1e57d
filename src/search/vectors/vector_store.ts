// The quantized vectors (nodes) of one field. Writers add nodes, and free only unlinked ones.
// `graph_builder.ts` links them into the HNSW graph, and unlinks them, in the background.
import type { IndexDefinition, VectorField } from "../definition.ts";
import { type IndexHeap, IndexOverflow } from "../memory/index_heap.ts";
import { SLOT } from "../memory/index_memory.ts";
import * as list from "../memory/shared_list.ts";
import { GraphFileState } from "../saved_graphs/graph_file_state.ts";
import { leaveChain } from "./copy_chains.ts";
import { GraphLinks } from "./graph_links.ts";
import { decodeVector, vectorBytesOf } from "./vector_math.ts";
import { scratchVector, zeroVector } from "./shared_vectors.ts";
import * as N from "./vector_node.ts";

/** Word offsets in the part of the index's header that belongs to this vector field. */
const NODES_AT = 0,
  PENDING_AT = 5,
  DELETED_AT = 8,
  CENTRE_AT = 11,
  ENTRY_AT = 12,
  GENERATION_AT = 13,
  FILE_STATE_AT = 14,
  AREA_WORDS = 20;
const SUCCESSIONS_AT: number = 19;
/**
 * The number of vectors whose median becomes the field's centre. Codes are relative to the centre,
 * because embeddings share a large common component.
 */
const CENTRE_SAMPLES = 64;

export class VectorStore {
  readonly nodes: list.IdTable;
  /** The address of the list of nodes that are not linked into the graph yet. */
  readonly pending: number;
  /** The address of the list of nodes that are deleted, but still linked into the graph. */
  readonly deleted: number;
  /** Whether the field gets an HNSW graph once it has many vectors. */
  readonly isApproximate: boolean;
  readonly fileState: GraphFileState;
  readonly links: GraphLinks;
  /** A buffer for one decoded vector, which other fields share. */
  readonly scratch: Float64Array;
  /**
   * The size in words of the exact vector that ends each node in a JSON index, or 0 in an index of
   * hashes. JSON indexes store it because parsing the document for each query would be slow.
   */
  readonly #blobWords: number;
  readonly #area: number;
  readonly #words: Int32Array;
  readonly #zeros: Float64Array;

  constructor(readonly heap: IndexHeap, definition: IndexDefinition, readonly field: VectorField) {
    const number = definition.fields.filter(({ type }) => type === "VECTOR").indexOf(field);
    const area = this.#area = heap.slot + SLOT.vectors + number * AREA_WORDS;
    this.nodes = new list.IdTable(heap, area + NODES_AT);
    this.pending = area + PENDING_AT;
    this.deleted = area + DELETED_AT;
    this.isApproximate = field.algorithm !== "FLAT";
    this.fileState = new GraphFileState(heap.memory, area + FILE_STATE_AT);
    this.links = new GraphLinks(heap.words, field);
    this.#blobWords = definition.isJson ? Math.ceil(vectorBytesOf(field) / 4) : 0;
    this.#words = heap.words;
    this.scratch = scratchVector(field.dimensions);
    this.#zeros = zeroVector(field.dimensions);
  }

  get count(): number {
    return this.nodes.liveCount - this.deletedCount;
  }

  get deletedCount(): number {
    return list.countOf(this.#words, this.deleted);
  }

  get pendingCount(): number {
    return list.countOf(this.#words, this.pending);
  }

  /** A number that changes whenever a copy succeeds the head of its chain. */
  get successions(): number {
    return this.#words[this.#area + SUCCESSIONS_AT];
  }

  /** Whether the graph lacks nodes. It exists from `vectorsMin` vectors on, and never for 0. */
  hasNodesToLink(vectorsMin: number): boolean {
    return this.pendingCount > 0 && vectorsMin > 0 && this.count >= vectorsMin;
  }

  get bytes(): number {
    return this.nodes.liveCount * this.#nodeWords * 4;
  }

  /** The node at which graph searches start, or 0. */
  get entry(): number {
    return this.#words[this.#area + ENTRY_AT];
  }

  set entry(node: number) {
    this.#words[this.#area + ENTRY_AT] = node;
  }

  /** The address of the centre, or 0 if there is none yet. It changes when the centre does. */
  get centreAddress(): number {
    return this.#words[this.#area + CENTRE_AT];
  }

  get centre(): Float64Array {
    const start = this.centreAddress / 2;
    if (start === 0) return this.#zeros;
    return this.heap.memory.doubles.subarray(start, start + this.field.dimensions);
  }

  get #nodeWords(): number {
    return N.CODES + N.codeWordsOf(this.field) + this.#blobWords;
  }

  /** Returns the address of the node with this tag, or 0 if it has been freed. */
  nodeOf(tag: number): number {
    const node = this.nodes.get(tag >> N.GENERATION_BITS);
    return node !== 0 && this.#words[node + N.TAG] === tag ? node : 0;
  }

  /** The exact vector of a JSON document's node. */
  blobOf(node: number): Uint8Array {
    return this.heap.memory.bytesAt(
      node + this.#nodeWords - this.#blobWords,
      vectorBytesOf(this.field),
    );
  }

  // ---- with the index locked for writing --------------------------------------------------------

  /** Stores a finite vector in place of the node `old` (0 for none), and returns its node. */
  put(document: number, blob: Uint8Array, old: number): number {
    const words = this.#words, { heap, field } = this;
    if (this.centreAddress === 0 && this.count >= CENTRE_SAMPLES) this.#chooseCentre();
    const node = heap.allocate(this.#nodeWords);
    decodeVector(blob, field, this.scratch);
    N.compress(heap.memory, node, this.scratch, this.centre, field);
    if (this.#blobWords > 0) this.blobOf(node).set(blob);
    // Overwrite the old node if it has no graph links, or if the quantized vector is unchanged so
    // that its links stay valid. It keeps its id, so a running scan sees one of the two versions.
    if (old !== 0 && (words[old + N.LINKS] === 0 || this.#hasSameCodes(old, node))) {
      words.copyWithin(old, node, node + N.DOCUMENT);
      words.copyWithin(old + N.CODES, node + N.CODES, node + this.#nodeWords);
      heap.free(node);
      return old;
    }
    const id = this.nodes.add(node), generation = words[this.#area + GENERATION_AT]++;
    if (id >= N.IDS_MAX) throw new IndexOverflow();
    words[node + N.DOCUMENT] = document;
    words[node + N.TAG] = id << N.GENERATION_BITS | generation & (1 << N.GENERATION_BITS) - 1;
    words[node + N.LINKS] = 0;
    words[node + N.PENDING] = -1;
    if (this.isApproximate) this.setPending(node, true);
    if (old !== 0) this.remove(old);
    return node;
  }

  remove(node: number): void {
    this.setPending(node, false);
    this.#words[node + N.DOCUMENT] = -1;
    const successor: number = leaveChain(this.#words, node);
    if (successor !== 0) {
      this.setPending(successor, true);
      this.#words[this.#area + SUCCESSIONS_AT]++;
    }
    if (this.links.topLevelOf(node) < 0) this.free(node);
    else list.push(this.heap, this.deleted, node);
  }

  free(node: number): void {
    const words = this.#words, { heap } = this;
    this.nodes.remove(words[node + N.TAG] >> N.GENERATION_BITS);
    heap.free(words[node + N.LINKS]);
    heap.free(node);
    if (this.nodes.liveCount > 0) return;
    heap.free(this.centreAddress);
    words[this.#area + CENTRE_AT] = 0;
  }

  setPending(node: number, isPending: boolean): void {
    const words = this.#words, position = words[node + N.PENDING];
    if (isPending === position >= 0) return;
    words[node + N.PENDING] = isPending ? list.push(this.heap, this.pending, node) : -1;
    const moved = isPending ? -1 : list.removeAt(this.heap, this.pending, position);
    if (moved >= 0) words[moved + N.PENDING] = position;
  }

  #hasSameCodes(a: number, b: number): boolean {
    const words = this.#words, end = N.CODES + N.codeWordsOf(this.field);
    for (let at = 0; at < end; at = at === N.BIAS * 2 - 1 ? N.CODES : at + 1) {
      if (words[a + at] !== words[b + at]) return false;
    }
    return true;
  }

  /** Chooses the centre, and requantizes the existing nodes from their codes, which adds error. */
  #chooseCentre(): void {
    const { heap, field } = this, { memory } = heap, { dimensions } = field;
    const nodes = [...list.viewOf(this.#words, this.nodes.address)].filter((node) => node > 0);
    const vectors = nodes.map((node) => N.decompress(memory, node, dimensions));
    this.#words[this.#area + CENTRE_AT] = heap.allocate(dimensions * 2);
    const { centre } = this, column = new Float64Array(nodes.length);
    for (let i = 0; i < dimensions; i++) {
      for (let j = 0; j < column.length; j++) column[j] = vectors[j][i];
      const median = column.sort()[column.length >> 1];
      centre[i] = Number.isFinite(median) ? median : 0;
    }
    const { doubles } = memory;
    nodes.forEach((node, j) => {
      const head = node / 2, error = doubles[head + N.ERROR];
      N.compress(memory, node, vectors[j], centre, field);
      doubles[head + N.NORM] += error;
      doubles[head + N.ERROR] = -(doubles[head + N.ERROR] + error);
    });
  }
}
