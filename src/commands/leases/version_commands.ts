// MODELVERSION, with which a deployment declares the version of the models behind the proxy.
import { denialText } from "../../acl/denial_text.ts";
import { DENIED_COMMAND } from "../../acl/user_permissions.ts";
import { latin1Bytes } from "../../bytes/latin1.ts";
import {
  MODEL_VERSION,
  MODEL_VERSION_RULE,
  namedRoute,
  unknownPrefix,
} from "../../config/proxy_settings.ts";
import type { CommandContext, Finish } from "../context/context.ts";
import { defineCommands, OWN_SINCE } from "../define_command.ts";
import { mayUsePrefixes } from "../prefix_permissions.ts";

const ENTRIES = [latin1Bytes("proxy:")], DELETES = { reads: false, writes: true };

/** MODELVERSION version [prefix] */
function modelversion(c: CommandContext): void {
  const { services: { config: { proxyRoutes }, declareVersion }, session } = c;
  if (session.permissions?.mayRun("delprefix") === false) {
    const denial = { reason: DENIED_COMMAND, command: "delprefix", object: "delprefix" } as const;
    return c.reply.error(denialText(denial, session.user));
  }
  if (!mayUsePrefixes(c, ENTRIES, DELETES, "NOPERM No permissions to access a key")) return;
  if (c.argCount > 3) return c.reply.error("ERR syntax error");
  if (declareVersion === undefined) return c.reply.error("ERR the model proxy is off; see --proxy");
  const version = c.argText(1), prefix = c.argCount === 3 ? c.argText(2).replace(/\/$/, "") : "";
  const route = namedRoute(proxyRoutes, prefix);
  if (!MODEL_VERSION.test(version)) return c.reply.error(`ERR expected ${MODEL_VERSION_RULE}`);
  if (route === undefined) return c.reply.error(`ERR MODELVERSION ${unknownPrefix(proxyRoutes)}`);
  const finish = (error: string | null): Finish => (reply) =>
    error === null ? reply.status("OK") : reply.error(error);
  // The proxy runs commands of its own, which must not start within this one.
  c.park(c.services.yieldToClients().then(() => declareVersion(route.url, version)).then(finish));
}

export const VERSION_COMMANDS = defineCommands("server", [{
  name: "modelversion",
  syntax: "version [prefix]",
  flags: ["noscript", "no_multi", "no_forward", "paused_as_write"],
  categories: ["keyspace", "write", "dangerous"],
  since: OWN_SINCE,
  complexity: "O(1)",
  summary: "Declare the version of an upstream's models, which retires the proxy's other answers",
  run: modelversion,
}]);
