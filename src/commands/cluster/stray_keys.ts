// CLUSTER STRAYKEYS: access to the keys that a node holds in slots of other shard groups.
import { rangesOf, rangesText } from "../../bytes/slots.ts";
import { NODE_PRIMARY } from "../../process/shared_cluster_state.ts";
import type { CommandContext } from "../context/context.ts";
import { SYNTAX } from "../../protocol/error_replies.ts";

/** CLUSTER STRAYKEYS COUNT | SLOTS | READ | DROP */
export function strayKeys(c: CommandContext): void {
  const { role, slots } = c.services.cluster!;
  switch (c.argText(2).toLowerCase()) {
    case "count":
      return c.reply.integer(slots.strayKeyCount);
    case "slots":
      return c.reply.bulkText(rangesText(rangesOf((slot) => slots.hasStrayKeys(slot))));
    case "read":
      c.session.readsStrayKeys = true;
      return c.reply.ok();
    case "drop":
      if (role !== NODE_PRIMARY) return c.reply.error("ERR only the primary can drop stray keys");
      slots.requestStrayKeyDrop();
      return c.reply.ok();
    default:
      return c.reply.error(SYNTAX);
  }
}
