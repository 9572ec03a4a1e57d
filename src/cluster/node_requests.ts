// Carries out the requests that CLUSTER subcommands and the tables' manager make to the cluster thread.
import { rangesText } from "../bytes/slots.ts";
import type { ClusterRequest, ClusterResponse, SlotState } from "../process/cluster_requests.ts";
import { NOT_PRIMARY } from "./migration/slot_manager.ts";
import {
  SLOT_GIVEN,
  SLOT_OFFERED,
  SLOT_OWNED,
  type SlotTableEntry,
} from "./migration/slot_table.ts";
import type { Node } from "./node.ts";

const STATE_NAMES: Readonly<Record<number, SlotState["state"] | undefined>> = {
  [SLOT_OWNED]: "owned",
  [SLOT_OFFERED]: "migrating",
  [SLOT_GIVEN]: "handing-over",
};

export async function answerRequest(node: Node, request: ClusterRequest): Promise<ClusterResponse> {
  try {
    switch (request.type) {
      case "give":
        return { error: await node.slots.offer(request.slots, request.group) };
      case "cancel":
        return { error: await node.slots.cancel(request.group) };
      case "retire":
        return { error: await node.slots.setRetired(request.isRetired) };
      case "recover":
        return { error: await node.recover() };
      case "set-format":
        return { error: await node.format.raise(request.level) };
      case "promote":
        return { error: null, value: await node.switchOver.promote(request.isForced) };
      case "switch-over":
        return { error: null, value: await node.switchOver.request(request.group) };
      case "switch-over-answered":
        node.switchOver.answered();
        return { error: null };
      case "slot-states":
        if (node.member.role !== "primary") return { error: NOT_PRIMARY };
        return { error: null, value: node.slots.entries.flatMap(statesOf) };
      case "backup-start":
        return { error: null, value: await node.backups.start() };
      case "backup-read":
        return { error: null, value: await node.backups.read(request.id) };
      case "tables-list":
        return { error: null, value: await node.tables.list() };
      case "tables-room":
        return { error: null, value: await node.roomForTables() };
      case "tables-upload":
        await node.tables.upload(request.id, request.path);
        return { error: null };
      case "tables-download":
        await node.tables.download(request.id, request.path, request.group);
        return { error: null };
      case "tables-remove":
        return { error: await node.removeTableFile(request.id) };
    }
  } catch (error) {
    return { error: (error as Error).message };
  }
}

function statesOf({ state, slots, peer, move, importing }: SlotTableEntry): SlotState[] {
  const name = importing?.length ? "importing" : STATE_NAMES[state];
  if (name === undefined) return [];
  return [{ state: name, slots: rangesText(importing ?? slots), group: peer, move }];
}
