// A primary that `mayfly import --follow` replicates: where it is, and how far it has written.
import { slotOf } from "../../bytes/slots.ts";
import { Connection, ConnectionError, type Endpoint, withTimeout } from "../client/connection.ts";
import { ClusterMap, SlotsUnserved } from "./cluster_map.ts";

const REPLY_MS_MAX = 5000;

/**
 * A position in the primary's replication stream. All writes after `offset` ran after the time
 * `sourceMs`.
 */
export interface Position {
  readonly id: string;
  /** The stream that this one continues, as after a failover. */
  readonly previousId: string | undefined;
  /** The server's address, and the ID of its process. */
  readonly name: string;
  readonly runId: string | undefined;
  readonly offset: number;
  readonly sourceMs: number;
  /** When the position was requested, by `performance.now()`. */
  readonly askedAtMs: number;
  /** If the source is itself a replica, the state of the link to its primary. */
  readonly primaryLink: "up" | "down" | undefined;
}

/** Returns false if the source may have lost data between two positions, as by a restart. */
export function keepsData(before: Position, after: Position): boolean {
  if (after.id === before.id) return true;
  const isSameProcess = after.runId === before.runId;
  // A primary may start a new stream by itself, but a replica then has another server's data.
  if (isSameProcess && after.primaryLink === undefined) return true;
  // A server that restarts from an old dump also names its previous stream.
  return after.previousId === before.id && (isSameProcess || after.name !== before.name);
}

/**
 * Thrown if a cluster's slots move. Replication cannot continue, because the streams of two
 * primaries have no common order.
 */
class SlotsChanged extends Error {
  constructor(name: string) {
    super(
      `the slots of ${name} have changed, so keys may be missing: start again when the cluster is stable`,
    );
  }
}

export class FollowedPrimary implements Disposable {
  #connection: Connection | null = null;
  /** In a cluster: the node's slots in CLUSTER NODES. */
  #slots: string | undefined;
  /** The primary's clock minus `performance.now()`, estimated from above. */
  #clockOffsetMs = Infinity;
  readonly #map: ClusterMap | null;
  readonly #original: Endpoint;

  private constructor(public endpoint: Endpoint, map: ClusterMap | null) {
    this.#original = endpoint;
    this.#map = map;
  }

  /** Returns the server at `seed`, or all primaries of its cluster. */
  static async findAll(seed: Endpoint): Promise<FollowedPrimary[]> {
    const map = await ClusterMap.read(seed);
    if (map?.isComplete === false) throw new SlotsUnserved(seed);
    return (map?.primaries ?? [seed]).map((endpoint) => new FollowedPrimary(endpoint, map));
  }

  get isInCluster(): boolean {
    return this.#map !== null;
  }

  /** The time on the primary's clock, or slightly later. Needs an earlier `position()`. */
  get nowMs(): number {
    return performance.now() + this.#clockOffsetMs;
  }

  owns(key: Uint8Array): boolean {
    return this.#map === null || this.#map.owners[slotOf(key)] === this.#original;
  }

  /**
   * Asks the primary for its position. After a failover in a cluster, it updates `endpoint` and
   * asks the new primary. Only one call may be pending.
   */
  async position(): Promise<Position> {
    try {
      return await this.#requestPosition();
    } catch (error) {
      const isLost = error instanceof ConnectionError && this.#map !== null;
      if (!isLost || !await this.#findSuccessor(this.#map!)) throw error;
      return await this.#requestPosition();
    }
  }

  [Symbol.dispose](): void {
    this.#connection?.close();
    this.#connection = null;
  }

  #requestPosition(): Promise<Position> {
    const connection = this.#connection ??= new Connection(this.endpoint);
    const asked = withTimeout(connection, REPLY_MS_MAX, async () => {
      const askedAtMs = performance.now();
      await connection.open();
      const info = String(await connection.ask(["INFO"]));
      const field = (name: string) => new RegExp(`^${name}:(\\S+)`, "m").exec(info)?.[1];
      if (this.isInCluster) {
        this.#checkSlots(connection, String(await connection.ask(["CLUSTER", "NODES"])));
      }
      const nowMs = Math.floor(Number(field("server_time_usec") ?? Date.now() * 1000) / 1000);
      // The primary read its clock after the request. Keep the tightest bound that still holds.
      if (this.nowMs < nowMs) this.#clockOffsetMs = Infinity;
      this.#clockOffsetMs = Math.min(this.#clockOffsetMs, nowMs + 1 - askedAtMs);
      // If the source is a replica, set its time back by the replication delay, because it receives
      // writes some time after they ran.
      const silentS = field("master_link_down_since_seconds") ??
        field("master_last_io_seconds_ago");
      return {
        id: field("master_replid") ?? "",
        previousId: field("master_replid2"),
        name: connection.name,
        runId: field("run_id"),
        offset: Number(field("master_repl_offset") ?? 0),
        sourceMs: nowMs - (silentS === undefined ? 1 : (Math.abs(Number(silentS)) + 1) * 1000),
        askedAtMs,
        primaryLink: field("master_link_status") as Position["primaryLink"],
      };
    });
    asked.catch(() => this[Symbol.dispose]());
    return asked;
  }

  #checkSlots(connection: Connection, nodes: string): void {
    const { name } = this.endpoint;
    const own = nodes.split("\n").find((line) => line.includes("myself,master"));
    if (own === undefined) throw new ConnectionError(connection, `${name} is no longer a primary`);
    // A slot that is being moved is listed in brackets.
    const slots = own.trim().split(" ").slice(8).join(" ");
    if (slots.includes("[") || slots !== (this.#slots ??= slots)) throw new SlotsChanged(name);
  }

  /** Asks the cluster which node has this primary's slots now. Returns false if nobody answers. */
  async #findSuccessor(original: ClusterMap): Promise<boolean> {
    const slots = original.slotsOf(this.#original);
    for (const known of new Set([this.endpoint, ...original.primaries])) {
      const map = await Promise.race([
        ClusterMap.read(known).catch(() => null),
        new Promise<null>((resolve) => setTimeout(resolve, REPLY_MS_MAX, null)),
      ]);
      if (!map?.isComplete) continue;
      const found = map.primaries.find((primary) => map.slotsOf(primary) === slots);
      if (found === undefined) throw new SlotsChanged(this.endpoint.name);
      this.endpoint = found;
      return true;
    }
    return false;
  }
}
