// Imports into a cluster: sends each key to the primary of its slot, and follows slots that move.
import { slotOf } from "../../bytes/slots.ts";
import type { SavedIndex } from "../../rdb/saved_index.ts";
import type { Endpoint } from "../client/connection.ts";
import { ClusterMap, SlotsUnserved } from "./cluster_map.ts";
import { CommandBatch } from "./command_batch.ts";
import type { LargeKey } from "./import_source.ts";
import { type ImportTally, ImportTarget, type TargetOptions } from "./import_target.ts";
import { sleep } from "../../runtime/sleep.ts";

/** Errors that mean the command did not run, and may succeed on another node or later. */
export const IS_REDIRECTED = /^(?:MOVED|ASK|TRYAGAIN|CLUSTERDOWN|READONLY) /;
export const REDIRECT_RETRY_MS = 250;
export const REDIRECT_RETRIES_MAX = 120;

export class ClusterTarget {
  #map: ClusterMap;
  /** The connection to each node, by node name. */
  readonly #targets = new Map<string, ImportTarget>();
  /** A reused buffer for each node's part of a batch. */
  readonly #part = new CommandBatch();

  constructor(
    readonly seed: Endpoint,
    map: ClusterMap,
    readonly tally: ImportTally,
    readonly options: TargetOptions,
  ) {
    this.#map = map;
  }

  async store(batch: CommandBatch | LargeKey, database: number): Promise<void> {
    const isBatch = batch instanceof CommandBatch;
    const keyOf = (entry: number): Uint8Array => isBatch ? batch.keyOf(entry) : batch.key;
    let entries = Array.from({ length: isBatch ? batch.count : 1 }, (_, entry) => entry);
    for (let retries = 0;; retries++) {
      const { owners } = this.#map, part = this.#part, redirected: number[] = [];
      const byNode = Map.groupBy(entries, (i) => owners[slotOf(keyOf(i))] ?? this.seed);
      for (const [node, own] of byNode) {
        part.clear();
        if (isBatch) own.forEach((entry) => part.copyEntry(batch, entry));
        await this.#targetOf(node).store(isBatch ? part : batch, database, (entry, error) => {
          if (!IS_REDIRECTED.test(error)) return false;
          if (retries === REDIRECT_RETRIES_MAX) {
            throw new Error(`${node.name} keeps replying: ${error}`);
          }
          redirected.push(own[entry]);
          return true;
        });
      }
      if (redirected.length === 0) return;
      entries = redirected;
      await sleep(REDIRECT_RETRY_MS);
      this.#map = await ClusterMap.read(this.seed).catch((error) => {
        if (!(error instanceof SlotsUnserved)) throw error;
      }) ?? this.#map;
    }
  }

  /** Loads the library on every primary, and counts it once. */
  async loadLibrary(code: Uint8Array, replaces: boolean): Promise<void> {
    const { tally } = this, { libraries, kept } = tally;
    for (const node of this.#map.primaries) await this.#targetOf(node).loadLibrary(code, replaces);
    tally.libraries = Math.min(tally.libraries, libraries + 1);
    tally.kept = tally.libraries > libraries ? kept : Math.min(tally.kept, kept + 1);
  }

  /** Sends an index definition to one node, which passes it on to the other nodes. */
  createIndex(index: SavedIndex): Promise<void> {
    return this.#targetOf(this.#map.primaries[0] ?? this.seed).createIndex(index);
  }

  close(): void {
    for (const target of this.#targets.values()) target.close();
  }

  #targetOf(node: Endpoint): ImportTarget {
    const create = () => new ImportTarget(node, this.tally, this.options);
    return this.#targets.getOrInsertComputed(node.name, create);
  }
}
