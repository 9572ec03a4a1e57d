// A cluster's shard groups, nodes and slots, as one node reports them.
import { parseRanges, slotCount, type SlotRange, SLOTS, slotsOf } from "../../bytes/slots.ts";
import { counted } from "../../config/counted.ts";
import type { SlotState } from "../../process/cluster_requests.ts";
import {
  askOnce,
  ConnectionError,
  type Endpoint,
  ErrorReply,
  type Reply,
} from "../client/connection.ts";
import { sleep } from "../../runtime/sleep.ts";

export const POLL_MS = 100;
/** A new group, or one that has lost its primary, elects a primary within this time. */
const SETTLE_MS_MAX = 15_000;
const TABLES_MS_MAX = 2000;

export interface NodeLine {
  readonly host: string;
  readonly port: number;
  readonly isPrimary: boolean;
  readonly health: string;
}

export interface GroupLine {
  readonly group: number;
  readonly slots: readonly SlotRange[];
  readonly nodes: readonly NodeLine[];
}

export interface TableLine {
  readonly name: string;
  /** The name, with the database unless that is 0. */
  readonly label: string;
  readonly versionCount: number;
  readonly bytes: number;
  /** The number of a version whose file no node has, or 0. */
  readonly lostNumber: number;
}

/** The errors of a node that is no longer primary, or that is reloading. */
const CHANGE_OF_PRIMARY = /^(?:MOVED|READONLY|CLUSTERDOWN|LOADING|TRYAGAIN)\b|not the primary/;

class NoPrimary extends Error {
  constructor(group: number) {
    super(`group ${group} has no primary: start nodes with --cluster-group ${group}`);
  }
}

/** Repeats `step` while it fails as it would during a change of primary, up to SETTLE_MS_MAX. */
export async function despiteFailover<Result>(step: () => Promise<Result>): Promise<Result> {
  for (const endMs = performance.now() + SETTLE_MS_MAX;; await sleep(POLL_MS)) {
    try {
      return await step();
    } catch (error) {
      const isTransient = error instanceof ConnectionError || error instanceof NoPrimary ||
        error instanceof ErrorReply && CHANGE_OF_PRIMARY.test(error.reason);
      if (!isTransient || performance.now() >= endMs) throw error;
    }
  }
}

export class Topology {
  private constructor(readonly seed: Endpoint, readonly groups: readonly GroupLine[]) {}

  static async read(seed: Endpoint): Promise<Topology> {
    const groups = await askOnce(seed, ["CLUSTER", "GROUPS"]) as readonly Reply[];
    return new Topology(seed, groups.map(groupOf));
  }

  /**
   * Waits until every slot has a known owner, and all owners and `needed` groups have a primary.
   */
  static async settled(seed: Endpoint, needed: readonly number[] = []): Promise<Topology> {
    const endMs = performance.now() + SETTLE_MS_MAX;
    for (;; await sleep(POLL_MS)) {
      const topology = await Topology.read(seed);
      const unknown = topology.groups.reduce((count, { slots }) => count - slotCount(slots), SLOTS);
      const groupWithoutPrimary = [...topology.owners, ...needed].find((group) =>
        !topology.hasPrimary(group)
      );
      if (unknown === 0 && groupWithoutPrimary === undefined) return topology;
      if (performance.now() < endMs) continue;
      if (groupWithoutPrimary !== undefined) throw new NoPrimary(groupWithoutPrimary);
      throw new Error(
        `the owner of ${counted(unknown, "slot")} is unknown: is every group running?`,
      );
    }
  }

  /** The groups that have slots. */
  get owners(): number[] {
    return this.groups.filter(({ slots }) => slots.length > 0).map(({ group }) => group);
  }

  /** Each slot's group; 0 if unknown. */
  get ownerOfSlots(): Uint16Array {
    const owners = new Uint16Array(SLOTS);
    for (const { group, slots } of this.groups) {
      for (const slot of slotsOf(slots)) owners[slot] = group;
    }
    return owners;
  }

  hasPrimary(group: number): boolean {
    return this.#findPrimary(group) !== undefined;
  }

  /** Throws if the group has no primary. */
  primaryOf(group: number): Endpoint {
    const primary = this.#findPrimary(group);
    if (primary === undefined) throw new NoPrimary(group);
    return this.seed.at!(primary.host, primary.port);
  }

  /** The group's slots, as its primary knows them. */
  async slotStatesOf(group: number): Promise<SlotState[]> {
    const states = await this.askPrimary(group, ["CLUSTER", "SLOTSTATES"]) as Reply[][];
    return states.map((
      [state, slots, group, move],
    ) => ({ state, slots, group, move } as SlotState));
  }

  /** A group whose primary does not answer has none. */
  async tablesOf(group: number): Promise<TableLine[]> {
    if (!this.hasPrimary(group)) return [];
    const tables = await askOnce(this.primaryOf(group), ["CLUSTER", "TABLES"], TABLES_MS_MAX)
      .catch(() => []) as [string, number, number, number, number][];
    return tables.map(([name, database, versionCount, bytes, lostNumber]) => {
      const label = database === 0 ? name : `${name} in database ${database}`;
      return { name, label, versionCount, bytes, lostNumber };
    });
  }

  async askPrimary(group: number, command: readonly string[]): Promise<Reply> {
    return await askOnce(this.primaryOf(group), command);
  }

  #findPrimary(number: number): NodeLine | undefined {
    const { nodes = [] } = this.groups.find(({ group }) => group === number) ?? {};
    return nodes.find(({ isPrimary, health }) => isPrimary && health === "online");
  }
}

function groupOf(reply: Reply): GroupLine {
  const { group, slots, nodes } = fieldsOf(reply);
  return {
    group: group as number,
    slots: parseRanges(slots as string),
    nodes: (nodes as readonly Reply[]).map(fieldsOf).map(({ ip, port, role, health }) => ({
      host: ip as string,
      port: port as number,
      isPrimary: role === "master",
      health: health as string,
    })),
  };
}

/** Decodes a map, which RESP2 sends as a flat list of names and values. */
function fieldsOf(reply: Reply): Record<string, Reply> {
  const list = reply as readonly Reply[], fields: Record<string, Reply> = {};
  for (let i = 0; i < list.length; i += 2) fields[list[i] as string] = list[i + 1]!;
  return fields;
}
