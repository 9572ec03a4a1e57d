// MONITOR, which streams every command that the server runs to the client.
import { MONITOR_IN_MULTI } from "../../protocol/error_replies.ts";
import { defineCommands } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";

/** MONITOR */
function monitor(c: CommandContext): void {
  if (c.isInTransaction) return c.reply.error(MONITOR_IN_MULTI);
  c.services.monitor.begin(c.session, c.isText);
  c.reply.ok();
}

export const MONITOR_COMMANDS = defineCommands("server", [
  {
    name: "monitor",
    flags: ["admin", "noscript", "loading", "stale"],
    summary: "Stream every command that the server runs",
    run: monitor,
  },
]);
