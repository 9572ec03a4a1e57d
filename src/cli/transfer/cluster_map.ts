// The primaries of a cluster, mayfly's or Redis's, and their slots.
import { rangesOf, rangesText, SLOTS } from "../../bytes/slots.ts";
import { askOnce, type Endpoint, ErrorReply, type Reply } from "../client/connection.ts";

type SlotsNode = readonly [host: string, port: number, id: string];
type SlotsRow = readonly [first: number, last: number, ...nodes: SlotsNode[]];

export class SlotsUnserved extends Error {
  constructor(seed: Endpoint) {
    super(`some slots of the cluster at ${seed.name} have no primary`);
  }
}

export class ClusterMap {
  /** Each slot's primary; undefined if it has none. */
  readonly owners = new Array<Endpoint | undefined>(SLOTS).fill(undefined);
  readonly primaries: readonly Endpoint[];
  /** The primaries and their replicas. */
  readonly nodes: readonly Endpoint[];
  readonly #endpointOf: (node: SlotsNode) => Endpoint;

  private constructor(rows: Reply, endpointOf: (node: SlotsNode) => Endpoint) {
    const primaries = new Set<Endpoint>();
    const nodes = new Set<Endpoint>();
    for (const [first, last, ...members] of rows as unknown as SlotsRow[]) {
      const [primary, ...replicas] = members.map(endpointOf);
      this.owners.fill(primary, first, last + 1);
      primaries.add(primary);
      for (const node of [primary, ...replicas]) nodes.add(node);
    }
    this.primaries = [...primaries];
    this.nodes = [...nodes];
    this.#endpointOf = endpointOf;
  }

  /** Reads the slot map through `seed`. Returns null for a standalone server. */
  static async read(seed: Endpoint): Promise<ClusterMap | null> {
    let rows: Reply;
    try {
      rows = await askOnce(seed, ["CLUSTER", "SLOTS"]);
    } catch (error) {
      if (!(error instanceof ErrorReply)) throw error;
      if (error.reason.startsWith("CLUSTERDOWN")) throw new SlotsUnserved(seed);
      // A user may lack the permission for CLUSTER on a standalone server as well as in a cluster.
      // HELLO needs no permission.
      const info = await askOnce(seed, ["INFO", "cluster"])
        .catch(() => askOnce(seed, ["HELLO", "2"])).catch(() => "");
      if (/cluster_enabled:1|mode,cluster/.test(String(info))) throw error;
      return null;
    }
    const seedId = await askOnce(seed, ["CLUSTER", "MYID"]);
    const others = new Map<string, Endpoint>();
    // The seed's announced address may be unreachable from here.
    return new ClusterMap(
      rows,
      ([host, port, id]) =>
        id === seedId
          ? seed
          : others.getOrInsertComputed(`${id} ${host} ${port}`, () => seed.at!(host, port)),
    );
  }

  /** Reads the map again through one of its nodes. A node keeps its `Endpoint`. */
  async reread(node: Endpoint, timeoutMs: number): Promise<ClusterMap> {
    return new ClusterMap(await askOnce(node, ["CLUSTER", "SLOTS"], timeoutMs), this.#endpointOf);
  }

  get isComplete(): boolean {
    return !this.owners.includes(undefined);
  }

  slotsOf(primary: Endpoint): string {
    return rangesText(rangesOf((slot) => this.owners[slot] === primary));
  }
}
