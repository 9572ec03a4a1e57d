// The primaries of a cluster, mayfly's or Redis's, and their slots.
import { rangesOf, rangesText, SLOTS } from "../../bytes/slots.ts";
import { askOnce, type Endpoint, ErrorReply, type Reply } from "../client/connection.ts";

type SlotsRow = readonly [first: number, last: number, ...nodes: [string, number, string][]];

export class SlotsUnserved extends Error {
  constructor(seed: Endpoint) {
    super(`some slots of the cluster at ${seed.name} have no primary`);
  }
}

export class ClusterMap {
  /** Each slot's primary; undefined if it has none. */
  readonly owners = new Array<Endpoint | undefined>(SLOTS).fill(undefined);
  readonly primaries: readonly Endpoint[];

  /**
   * Uses `seed` to reach the node `seedId`, whose announced address may be unreachable from here.
   */
  private constructor(rows: readonly SlotsRow[], seed: Endpoint, seedId: Reply) {
    const byId = new Map<string, Endpoint>();
    for (const [first, last, [host, port, id]] of rows) {
      if (!byId.has(id)) byId.set(id, id === seedId ? seed : seed.at!(host, port));
      this.owners.fill(byId.get(id), first, last + 1);
    }
    this.primaries = [...byId.values()];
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
    const id = await askOnce(seed, ["CLUSTER", "MYID"]);
    return new ClusterMap(rows as unknown as SlotsRow[], seed, id);
  }

  get isComplete(): boolean {
    return !this.owners.includes(undefined);
  }

  slotsOf(primary: Endpoint): string {
    return rangesText(rangesOf((slot) => this.owners[slot] === primary));
  }
}
