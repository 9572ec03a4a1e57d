// What a server without modules answers to MODULE, and how WAIT waits for replicas.
import * as errors from "../../protocol/error_replies.ts";
import { type Command, defineCommand, defineContainer } from "../define_command.ts";
import { type ClusterBoard, NODE_PRIMARY } from "../../process/cluster_board.ts";
import { usualLevel } from "../cluster/consistency_choice.ts";
import type { CommandContext, Finish } from "../context/context.ts";
import { CONSISTENCY_ONE } from "../../session.ts";

/** Between two looks at how far replicas are. */
const LOOK_MS = 20;

/** WAIT numreplicas timeout: a server by itself has none, so nobody is waited for. */
function wait(c: CommandContext): void {
  const timeoutMs = c.argInteger(2);
  if (Number.isNaN(c.argInteger(1))) c.failNotInteger();
  else if (Number.isNaN(timeoutMs)) {
    c.reply.error("ERR timeout is not an integer or out of range");
  } else if (timeoutMs < 0) c.reply.error("ERR timeout is negative");
  else if (c.services.cluster === null) c.reply.integer(0);
  else waitForReplicas(c, c.services.cluster, c.argInteger(1), timeoutMs);
}

/** Until so many replicas say that they have all that the group's log has of this primary; 0 ms: for ever. */
function waitForReplicas(
  c: CommandContext,
  board: ClusterBoard,
  wanted: number,
  timeoutMs: number,
): void {
  const sequence = board.acceptedSequence, endMs = performance.now() + (timeoutMs || Infinity);
  const count = () =>
    (board.facts?.members ?? []).slice(1).filter((member) =>
      member.role === "replica" && member.sequence >= sequence
    ).length;
  // The log may not have the client's own writes yet, and that is not known here.
  const level = c.session.consistency?.running ?? usualLevel(c.services.config);
  if (level === CONSISTENCY_ONE) return c.reply.integer(0);
  if (count() >= wanted || c.session.transaction !== null) return c.reply.integer(count());
  c.park((async (): Promise<Finish> => {
    while (count() < wanted && performance.now() < endMs && board.role === NODE_PRIMARY) {
      await new Promise((resolve) => setTimeout(resolve, LOOK_MS));
    }
    const reached = count();
    return (reply) => reply.integer(reached);
  })());
}

/** Older versions of RedisVL and LangChain make no index unless there is a module of this name and of at least this version. */
const SEARCH_MODULE_VERSION = 20_600;

/** MODULE LIST */
function listModules({ reply }: CommandContext): void {
  reply.array(1);
  reply.map(4);
  reply.bulkText("name");
  reply.bulkText("search");
  reply.bulkText("ver");
  reply.integer(SEARCH_MODULE_VERSION);
  reply.bulkText("path");
  reply.bulkText("");
  reply.bulkText("args");
  reply.array(0);
}

const refuseModule = (c: CommandContext) => c.reply.error(errors.NO_MODULES);

const MODULE_SUBCOMMANDS: readonly Command[] = [
  defineCommand({
    name: "module|list",
    arity: 2,
    flags: ["admin", "noscript"],
    unlistedFlags: ["loading"],
    group: "server",
    since: "4.0.0",
    complexity: "O(N) where N is the number of loaded modules.",
    tips: "nondeterministic_output_order",
    summary: "Return the modules whose commands there are: search",
    run: listModules,
  }),
  defineCommand({
    name: "module|load",
    syntax: "path [arg...]",
    arity: -3,
    flags: ["admin", "noscript", "no_async_loading"],
    unlistedFlags: ["loading"],
    group: "server",
    since: "4.0.0",
    complexity: "O(1)",
    summary: "Answered with an error: this server takes no modules",
    run: refuseModule,
  }),
  defineCommand({
    name: "module|loadex",
    syntax: "path [{CONFIG=configs(name value)}...] [ARGS=args(arg)...]",
    arity: -3,
    flags: ["admin", "noscript", "no_async_loading"],
    unlistedFlags: ["loading"],
    group: "server",
    since: "7.0.0",
    complexity: "O(1)",
    summary: "Answered with an error: this server takes no modules",
    run: refuseModule,
  }),
  defineCommand({
    name: "module|unload",
    syntax: "name",
    arity: 3,
    flags: ["admin", "noscript", "no_async_loading"],
    unlistedFlags: ["loading"],
    group: "server",
    since: "4.0.0",
    complexity: "O(1)",
    summary: "Answered with an error: this server takes no modules",
    run: refuseModule,
  }),
];

export const MODULE_COMMANDS: readonly Command[] = [
  defineContainer({
    name: "module",
    arity: -2,
    group: "server",
    since: "4.0.0",
    complexity: "Depends on subcommand.",
    summary: "Questions about modules",
  }, MODULE_SUBCOMMANDS),
  defineCommand({
    name: "wait",
    syntax: "numreplicas:integer timeout:integer",
    arity: 3,
    flags: ["noscript"],
    group: "connection",
    since: "3.0.0",
    complexity: "O(1)",
    tips: "request_policy:all_shards response_policy:agg_min",
    summary:
      "Wait until so many replicas have the connection's writes; a server by itself has none",
    run: wait,
  }),
];
