// The server or cluster that holds a table. It runs several calls at once, each at its keys' primary.
import { slotOf } from "../../bytes/slots.ts";
import { sleep } from "../../runtime/sleep.ts";
import type { Endpoint } from "../client/connection.ts";
import { ClusterMap, SlotsUnserved } from "../transfer/cluster_map.ts";
import { NodeLink } from "./node_link.ts";
import type { RowBatch } from "./row_batch.ts";

export const CALL_BYTES = 1_048_576;
const CALL_BYTES_MAX = 1.5 * CALL_BYTES;
/** Two calls keep a node and the loader busy. Four are no faster, and raise its readers' p99 by half. */
const CALLS_PER_NODE = 2;

/** Handles a batch whose keys have one primary. */
export type BatchTask = (batch: RowBatch, link: NodeLink) => Promise<void>;

export class TableTarget {
  readonly nodes: readonly Endpoint[];
  #isInterrupted = false;

  private constructor(seed: Endpoint, readonly map: ClusterMap | null, readonly database: number) {
    this.nodes = map?.primaries ?? [seed];
  }

  static async find(seed: Endpoint, database: number): Promise<TableTarget> {
    const map = await ClusterMap.read(seed);
    if (map?.isComplete === false) throw new SlotsUnserved(seed);
    return new TableTarget(seed, map, database);
  }

  /** Makes `run()` throw instead of starting another task. */
  interrupt(): void {
    this.#isInterrupted = true;
  }

  /** Runs `task` on parts of the batches. After an error it waits for the running tasks, and throws. */
  async run(batches: Iterable<RowBatch> | AsyncIterable<RowBatch>, task: BatchTask): Promise<void> {
    using stack = new DisposableStack();
    const lanes = new Map(this.nodes.map((node) => [
      node,
      Array.from({ length: CALLS_PER_NODE }, () => ({
        link: stack.use(new NodeLink(node, this.database)),
        done: Promise.resolve(),
      })),
    ]));
    const errors: unknown[] = [];
    try {
      for await (const batch of batches) {
        for (const [node, part] of this.#split(batch)) {
          const lane = lanes.get(node)!.shift()!;
          lanes.get(node)!.push(lane);
          await lane.done;
          if (errors.length > 0) throw errors[0];
          if (this.#isInterrupted) throw new Error("the import was interrupted");
          lane.done = task(part, lane.link).catch((error) => void errors.push(error));
          // The sockets make progress only while the event loop runs.
          await sleep(0);
        }
      }
    } finally {
      await Promise.all([...lanes.values()].flat().map((lane) => lane.done));
    }
    if (errors.length > 0) throw errors[0];
  }

  *#split(batch: RowBatch): Generator<[Endpoint, RowBatch]> {
    const { keys } = batch;
    const owners = this.nodes.length === 1 ? null : Array.from(
      { length: batch.count },
      (_, row) => this.map!.owners[slotOf(keys.bytes, keys.startOf(row), keys.endOf(row))],
    );
    for (const node of this.nodes) {
      const own = owners === null ? batch : batch.filter((row) => owners[row] === node);
      for (const part of withinCallSize(own)) yield [node, part];
    }
  }
}

function* withinCallSize(batch: RowBatch): Generator<RowBatch> {
  if (batch.count > 1 && batch.bytes > CALL_BYTES_MAX) {
    yield* withinCallSize(batch.filter((row) => row < batch.count / 2));
    yield* withinCallSize(batch.filter((row) => row >= batch.count / 2));
  } else if (batch.count > 0) yield batch;
}
