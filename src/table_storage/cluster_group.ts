// A node's shard group, and JetStream, which only the cluster thread is connected to.
import { slotOf } from "../bytes/slots.ts";
import { askClusterThread } from "../commands/cluster/operator_commands.ts";
import type { Services } from "../commands/services.ts";
import { askPeer } from "../commands/tables/peer_requests.ts";
import type { StoredTables, TableStorageRequest } from "../process/cluster_requests.ts";
import { NODE_PRIMARY } from "../process/shared_cluster_state.ts";
import { TableError } from "../table_format/table_error.ts";
import type { TableDisk } from "./disk/table_disk.ts";
import type { Group, Node } from "./life/ports.ts";

/** The cluster thread has its own timeouts, and the largest file takes hours. */
const TIMEOUT_MS = 86_400_000;

/** A standalone server counts as one. */
export function isPrimary({ cluster }: Services): boolean {
  return cluster === null || cluster.role === NODE_PRIMARY;
}

export class ClusterGroup implements Group {
  constructor(readonly services: Services, readonly disk: TableDisk) {}

  get number(): number {
    return this.services.cluster!.slots.ownGroup;
  }

  get isPrimary(): boolean {
    return isPrimary(this.services);
  }

  termOf(name: string): string {
    const { facts, slots } = this.services.cluster!;
    return `${facts?.epoch} ${slots.tenureOf(slotOf(new TextEncoder().encode(name)))}`;
  }

  nodesOf(group: number): Node[] {
    return this.services.cluster!.membersOf(group)
      .filter(({ health, role }) => health === "alive" && role !== "loading")
      .map(({ inbox, address, role }) => ({
        group,
        inbox,
        address,
        isPrimary: role === "primary",
      }));
  }

  readonly ask: Group["ask"] = (node, call, ...args) => askPeer(this.services, node, call, ...args);

  list(): Promise<StoredTables> {
    return this.#ask({ type: "tables-list" });
  }

  roomBytes(): Promise<number> {
    return this.#ask({ type: "tables-room" });
  }

  upload(id: string, fileName: string): Promise<void> {
    return this.#ask({ type: "tables-upload", id, path: this.disk.pathOf(fileName) });
  }

  download(id: string, fileName: string, group: number): Promise<void> {
    return this.#ask({ type: "tables-download", id, path: this.disk.pathOf(fileName), group });
  }

  purge(id: string): Promise<void> {
    return this.#ask({ type: "tables-remove", id });
  }

  async #ask<Value>(request: TableStorageRequest): Promise<Value> {
    const { error, value } = await askClusterThread(this.services, request, TIMEOUT_MS);
    if (error !== null) throw new TableError(error);
    return value as Value;
  }
}
