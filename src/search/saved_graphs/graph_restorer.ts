// Gives a field without a graph the links from its file, in place of building them.
//
// The file adds no node and no distance, only links between vectors that are indexed already. The
// graph is repaired around the nodes that are gone, as after deletions. Nodes that are new, have
// lost many links or cannot be reached stay pending, so the builder links them.
//
// Queries scan until the graph gets its entry node, at the end. The addresses of matched nodes stay
// valid between steps, because only the index's background work frees a node that has links.
import { isStepOver, type Work } from "../../runtime/pacing.ts";
import { isProgramError } from "../../wal/disk/disk_errors.ts";
import type { DiskFile } from "../../wal/disk/disk_interface.ts";
import { SearchError } from "../definition.ts";
import type { GraphStorage } from "../search_index.ts";
import { GraphBuilder, IN_DEGREE_MIN } from "../vectors/graph_builder.ts";
import { IN_DEGREE, tagOf } from "../vectors/graph_links.ts";
import { DOCUMENT, GENERATION_BITS, LINKS, TAG } from "../vectors/vector_node.ts";
import type { GraphField } from "./graph_field.ts";
import { GraphFileError, GraphFileReader, SAVED } from "./graph_file.ts";
import { SavedNodes } from "./saved_nodes.ts";

/** If a smaller fraction of the saved nodes is left, repairing costs more than building. */
const MATCHED_FRACTION_MIN: number = 1 / 2;
/** A node is linked again if it has lost this fraction of its links on level 0. */
const LOST_FRACTION_MAX: number = 1 / 2;
const OUTDATED: string = "most of its vectors have changed";

/** Restores the graph if it has a usable file. Throws a SearchError if the index is dropped. */
export function* restoreGraph(field: GraphField, { disk, log }: GraphStorage): Work {
  let file: DiskFile | undefined;
  let restorer: GraphRestorer | undefined;
  try {
    if (!disk.list().includes(field.fileName)) return;
    file = disk.openToRead(field.fileName);
    restorer = new GraphRestorer(field, new GraphFileReader(field.identity, file));
    const count: number = yield* restorer.run();
    log("info", `restored: the links of ${count} vectors from ${field.fileName}`);
  } catch (error) {
    if (error instanceof SearchError || isProgramError(error)) throw error;
    if (restorer !== undefined) yield* restorer.undo();
    const { message } = error as Error;
    log(
      message === OUTDATED ? "info" : "warning",
      `${disk.path}/${field.fileName} is ignored (${message}): the graph is built again`,
    );
  } finally {
    file?.close();
  }
}

class GraphRestorer {
  readonly #saved: SavedNodes;
  readonly #builder: GraphBuilder;
  /** By rank: 1 if the node has lost too many links. */
  readonly #isWeak: Uint8Array;
  readonly #idsEnd: number;
  #missingCount: number;
  #entry: number = 0;

  constructor(readonly field: GraphField, readonly reader: GraphFileReader) {
    const { index, vectors } = field;
    // This also bounds the memory that a file can claim.
    if (vectors.count < reader.nodeCount * MATCHED_FRACTION_MIN) throw new GraphFileError(OUTDATED);
    this.#saved = new SavedNodes(reader.nodeCount, reader.idsEnd);
    this.#builder = new GraphBuilder(index, vectors);
    this.#isWeak = new Uint8Array(reader.nodeCount);
    this.#idsEnd = index.read(() => vectors.nodes.size);
    this.#missingCount = reader.nodeCount;
  }

  /** Returns the number of nodes that need no linking. */
  *run(): Work<number> {
    const { reader, field: { index } } = this;
    yield* this.#eachSaved((rank, at) => this.#saved.add(rank, reader.words, at));
    yield* this.#match();
    if (this.#missingCount > reader.nodeCount * (1 - MATCHED_FRACTION_MIN)) {
      throw new GraphFileError(OUTDATED);
    }
    yield* this.#eachSaved((rank, at) => index.write(() => this.#copyLinks(rank, at)));
    if (index.read(() => this.#entry) === 0) throw new GraphFileError(OUTDATED);
    if (this.#missingCount > 0) {
      yield* this.#eachSaved((rank, at) => index.write(() => this.#bypass(rank, at)));
    }
    return yield* this.#publish(yield* this.#findReachable());
  }

  /** Frees the links after a failed `run()`. */
  *undo(): Work {
    const { heap } = this.field.index;
    yield* this.#changeEachMatch((node) => {
      heap.free(heap.words[node + LINKS]);
      heap.words[node + LINKS] = 0;
    });
  }

  *#eachSaved(use: (rank: number, at: number) => void): Work {
    let rank: number = 0;
    for (const at of this.reader.nodes()) {
      use(rank++, at);
      if (isStepOver()) yield null;
    }
  }

  *#changeEachMatch(change: (node: number, rank: number) => void): Work {
    const { matches } = this.#saved;
    for (let rank: number = 0; rank < matches.length; rank++) {
      if (matches[rank] !== 0) this.field.index.write(() => change(matches[rank], rank));
      if (isStepOver()) yield null;
    }
  }

  *#match(): Work {
    const saved: SavedNodes = this.#saved;
    const visit = (node: number, keyDigest: number, vectorDigest: number): void => {
      const rank: number = saved.findUnmatched(keyDigest, vectorDigest);
      if (rank < 0) return;
      this.field.index.write(() => this.#builder.allocateLinks(node, saved.levelCountOf(rank)));
      saved.matches[rank] = node;
      this.#missingCount--;
    };
    for (let id: number = 0; id < this.#idsEnd; id++) {
      this.field.identify(id, visit);
      if (isStepOver()) yield null;
    }
  }

  #copyLinks(rank: number, at: number): void {
    const node: number = this.#saved.matches[rank];
    if (node === 0) return;
    const { field: { links }, reader: { words } } = this;
    const top: number = links.topLevelOf(node);
    if (words[at + SAVED.levelCount] !== top + 1) throw new GraphFileError("it is being changed");
    let list: number = at + SAVED.lists;
    for (let level: number = 0; level <= top; level++) {
      const targets: number[] = this.#targetsOf(list, level, node);
      this.#builder.setLinks(node, level, targets);
      if (level === 0 && targets.length <= words[list] * (1 - LOST_FRACTION_MAX)) {
        this.#isWeak[rank] = 1;
      }
      list += 1 + words[list];
    }
    const isHighest: boolean = this.#entry === 0 || top > links.topLevelOf(this.#entry);
    if (isHighest && this.#isWeak[rank] === 0) this.#entry = node;
  }

  /** Links the neighbours of a saved node to each other, if that node is gone. */
  #bypass(rank: number, at: number): void {
    if (this.#saved.matches[rank] !== 0) return;
    const { words } = this.reader;
    let list: number = at + SAVED.lists;
    for (let level: number = 0; level < words[at + SAVED.levelCount]; level++) {
      const neighbours: number[] = this.#targetsOf(list, level, 0).map(tagOf);
      for (const other of neighbours) this.#builder.linkFromNearest(other, neighbours, level);
      list += 1 + words[list];
    }
  }

  /** Returns the addresses that a saved list leads to, complemented for redundant links. */
  #targetsOf(list: number, level: number, except: number): number[] {
    const { words } = this.reader;
    const targets: number[] = [];
    for (let at: number = list + 1; at <= list + words[list]; at++) {
      const node: number = this.#saved.matchOf(tagOf(words[at]), level);
      if (node !== 0 && node !== except) targets.push(words[at] < 0 ? ~node : node);
    }
    return targets;
  }

  /** Returns, by node id, 1 if links lead from the entry to that node. */
  *#findReachable(): Work<Uint8Array> {
    const { index, vectors, links } = this.field;
    const { words } = links;
    const isReached: Uint8Array = new Uint8Array(this.#idsEnd);
    const stack: Int32Array = new Int32Array(this.#saved.count);
    let count: number = 0;
    const reach = (tag: number): void => {
      const id: number = tag >> GENERATION_BITS;
      if (isReached[id] === 0) stack[count++] = id;
      isReached[id] = 1;
    };
    const expand = (): void => {
      const node: number = vectors.nodes.get(stack[--count]);
      for (let level: number = links.topLevelOf(node); level >= 0; level--) {
        const list: number = links.listOf(node, level);
        for (let at: number = list + words[list]; at > list; at--) reach(tagOf(words[at]));
      }
    };
    index.read(() => reach(words[this.#entry + TAG]));
    while (count > 0) {
      index.read(expand);
      if (isStepOver()) yield null;
    }
    return isReached;
  }

  *#publish(isReached: Uint8Array): Work<number> {
    const { index, vectors, links: { words } } = this.field;
    index.write(() => {
      vectors.entry = this.#entry;
      vectors.fileState.countChanges(this.#missingCount);
    });
    // In an unchanged graph, linking a node again would not give it more incoming links.
    const inDegreeMin: number = this.#missingCount > 0 ? IN_DEGREE_MIN : 0;
    let count: number = 0;
    yield* this.#changeEachMatch((node, rank) => {
      if (this.#isWeak[rank] === 1 || words[node + DOCUMENT] < 0) return;
      if (isReached[words[node + TAG] >> GENERATION_BITS] === 0) return;
      if (words[words[node + LINKS] + IN_DEGREE] < inDegreeMin) return;
      vectors.setPending(node, false);
      count++;
    });
    return count;
  }
}
