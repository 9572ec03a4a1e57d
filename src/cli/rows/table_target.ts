// The server or cluster that holds a table. It runs several calls at once, each at its keys' primary.
// In a cluster, a call that a failover or a moved slot has ended is repeated at the new primary.
import { setImmediate } from "node:timers/promises";
import { slotOf } from "../../bytes/slots.ts";
import { sleep } from "../../runtime/sleep.ts";
import { askOnce, ConnectionError, type Endpoint, ErrorReply } from "../client/connection.ts";
import { ClusterMap, SlotsUnserved } from "../transfer/cluster_map.ts";
import {
  IS_REDIRECTED,
  REDIRECT_RETRIES_MAX,
  REDIRECT_RETRY_MS,
} from "../transfer/cluster_target.ts";
import { ClusterWatch } from "./cluster_watch.ts";
import { NodeLink } from "./node_link.ts";
import type { RowBatch } from "./row_batch.ts";

export const CALL_BYTES = 1_048_576;
const CALL_BYTES_MAX = 1.5 * CALL_BYTES;
/** Two calls keep a node and the loader busy. Four are no faster, and raise its readers' p99 by half. */
const CALLS_PER_NODE = 2;
/** How long a call is repeated after its first failure. */
const FAILOVER_MS_MAX = REDIRECT_RETRIES_MAX * REDIRECT_RETRY_MS;
const AT_QUORUM: readonly string[] = ["CLIENT", "CONSISTENCY", "QUORUM"];

/** Handles a batch whose keys have one primary. It may be repeated after an error. */
export type BatchTask = (batch: RowBatch, link: NodeLink) => Promise<void>;

export class TableTarget implements Disposable {
  /** It runs before each call, and ends the run by throwing. */
  beforeCall: () => Promise<void> | void = () => {};
  readonly #seed: Endpoint;
  readonly #watch: ClusterWatch | null;
  /** The command for each new connection. */
  readonly #setup: readonly string[] | null;
  #idle: NodeLink[] = [];
  readonly #busy = new Set<NodeLink>();
  #isClosed: boolean = false;

  private constructor(
    seed: Endpoint,
    map: ClusterMap | null,
    setup: readonly string[] | null,
    readonly database: number,
  ) {
    this.#seed = seed;
    this.#setup = setup;
    this.#watch = map && new ClusterWatch(seed, map, () => this.#leaveFormerPrimaries());
  }

  static async find(seed: Endpoint, database: number): Promise<TableTarget> {
    const map = await completeMapOf(seed);
    if (map === null) return new TableTarget(seed, null, null, database);
    // At ONE, a failover would lose acknowledged rows. A stricter default stays.
    const info = await askOnce(seed, ["CLUSTER", "INFO"]).catch(() => "");
    const isDurable = /^cluster_consistency:(?!one)/m.test(String(info));
    return new TableTarget(seed, map, isDurable ? null : AT_QUORUM, database);
  }

  /** Null for a standalone server. It is another object once a slot has another primary. */
  get map(): ClusterMap | null {
    return this.#watch?.map ?? null;
  }

  get nodes(): readonly Endpoint[] {
    return this.map?.primaries ?? [this.#seed];
  }

  /** Runs `task` on parts of the batches. After an error it waits for the running tasks, and throws. */
  async run(batches: Iterable<RowBatch> | AsyncIterable<RowBatch>, task: BatchTask): Promise<void> {
    const running = new Map<Endpoint, Promise<void>[]>();
    const errors: unknown[] = [];
    try {
      for await (const batch of batches) {
        for (const [node, part] of this.#split(batch)) {
          const calls = running.getOrInsert(node, []);
          if (calls.length === CALLS_PER_NODE) await calls.shift();
          if (errors.length > 0) throw errors[0];
          await this.beforeCall();
          calls.push(this.#call(node, part, task).catch((error) => void errors.push(error)));
          // The sockets make progress only while the event loop runs.
          await setImmediate();
        }
      }
    } finally {
      await Promise.all([...running.values()].flat());
    }
    if (errors.length > 0) throw errors[0];
  }

  /** Runs `work` until no failover or moved slot ends it. */
  async retrying<Result>(work: (isRetry: boolean) => Promise<Result>): Promise<Result> {
    let endsAtMs: number | null = null;
    while (true) {
      try {
        return await work(endsAtMs !== null);
      } catch (error) {
        endsAtMs ??= performance.now() + FAILOVER_MS_MAX;
        if (!this.#mayPass(error) || performance.now() > endsAtMs) throw error;
        await sleep(REDIRECT_RETRY_MS);
        if (this.#isClosed) throw error;
      }
    }
  }

  /** Lends a connection to `work`. It is closed if the node ceases to be a primary. */
  async withLink<Result>(
    node: Endpoint,
    work: (link: NodeLink) => Promise<Result>,
  ): Promise<Result> {
    const link = this.#idle.find((idle) => idle.node === node) ??
      new NodeLink(node, this.database, this.#setup);
    this.#idle = this.#idle.filter((idle) => idle !== link);
    this.#busy.add(link);
    this.#leaveFormerPrimaries();
    try {
      const result = await work(link);
      this.#idle.push(link);
      return result;
    } catch (error) {
      link.close();
      throw error;
    } finally {
      this.#busy.delete(link);
    }
  }

  /** Returns the primary of a key. */
  ownerOf(key: Uint8Array): Endpoint {
    return this.map?.owners[slotOf(key)] ?? this.#seed;
  }

  [Symbol.dispose](): void {
    this.#isClosed = true;
    this.#watch?.[Symbol.dispose]();
    for (const link of [...this.#idle, ...this.#busy]) link.close();
  }

  async #call(node: Endpoint, batch: RowBatch, task: BatchTask): Promise<void> {
    let parts: [Endpoint, RowBatch][] = [[node, batch]];
    await this.retrying(async (isRetry) => {
      if (isRetry) parts = parts.flatMap(([_, part]) => [...this.#split(part)]);
      for (; parts.length > 0; parts.shift()) {
        const [owner, part] = parts[0];
        await this.withLink(owner, (link) => task(part, link));
      }
    });
  }

  #mayPass(error: unknown): boolean {
    if (this.map === null || this.#isClosed) return false;
    return error instanceof ConnectionError ||
      error instanceof ErrorReply && IS_REDIRECTED.test(error.reason);
  }

  #leaveFormerPrimaries(): void {
    const { nodes } = this;
    for (const link of this.#busy) if (!nodes.includes(link.node)) link.close();
  }

  *#split(batch: RowBatch): Generator<[Endpoint, RowBatch]> {
    const { keys } = batch;
    const { nodes, map } = this;
    const owners = nodes.length === 1 ? null : Array.from(
      { length: batch.count },
      (_, row) => map!.owners[slotOf(keys.bytes, keys.startOf(row), keys.endOf(row))],
    );
    for (const node of nodes) {
      const own = owners === null ? batch : batch.filter((row) => owners[row] === node);
      for (const part of withinCallSize(own)) yield [node, part];
    }
  }
}

/** Returns null for a standalone server. It waits for a failover as long as a call would. */
async function completeMapOf(seed: Endpoint): Promise<ClusterMap | null> {
  for (let retry = 0; retry < REDIRECT_RETRIES_MAX; retry++) {
    try {
      const map = await ClusterMap.read(seed);
      if (map === null || map.isComplete) return map;
    } catch (error) {
      if (!(error instanceof SlotsUnserved)) throw error;
    }
    await sleep(REDIRECT_RETRY_MS);
  }
  throw new SlotsUnserved(seed);
}

function* withinCallSize(batch: RowBatch): Generator<RowBatch> {
  if (batch.count > 1 && batch.bytes > CALL_BYTES_MAX) {
    yield* withinCallSize(batch.filter((row) => row < batch.count / 2));
    yield* withinCallSize(batch.filter((row) => row >= batch.count / 2));
  } else if (batch.count > 0) yield batch;
}
