// `mayfly cluster ...`: shows, reshards, backs up and recovers a cluster.
import { Command, CommanderError } from "commander";
import { SUBCOMMANDS } from "../../config/subcommands.ts";
import { GROUPS_MAX } from "../../limits.ts";
import { LATEST_FORMAT_LEVEL, PREVIOUS_FORMAT_LEVEL } from "../../process/format_levels.ts";
import {
  addClientOptions,
  type ClientOptions,
  endpointOf,
  integerParser,
} from "../client/client_options.ts";
import { askOnce } from "../client/connection.ts";
import type { ToolOutput } from "../tool_failure.ts";
import { backUp } from "./backup.ts";
import { setFormatLevel } from "./format_level.ts";
import { cancelMigrations, reshard } from "./resharding.ts";
import { clusterStatus } from "./status.ts";
import { dropStrayKeys } from "./stray_keys.ts";

export function clusterCommand(output: ToolOutput): Command {
  const cluster = new Command("cluster").description(SUBCOMMANDS.cluster).usage("<command>")
    .argument("[tool]");
  const add = (name: string, description: string) => {
    const command = addClientOptions(new Command(name)).description(description);
    cluster.addCommand(command);
    return command;
  };
  const number = integerParser(1, GROUPS_MAX);
  add("status", "Show the shard groups, their nodes and versions, slots and migrations")
    .action(async (options: ClientOptions) =>
      output.print(await clusterStatus(endpointOf(options)))
    );
  add("add-group", "Migrate a share of the slots to new shard groups, whose nodes must be running")
    .argument(
      "<numbers...>",
      "their --cluster-group",
      (text: string, before: number[] = []) => [...before, number(text)],
    )
    .action((added: number[], options: ClientOptions) =>
      reshard(endpointOf(options), output, { added, removed: null })
    );
  add(
    "remove-group",
    "Migrate a shard group's slots to the others, so that its nodes can be stopped",
  )
    .argument("<number>", "its --cluster-group", number)
    .action((removed: number, options: ClientOptions) =>
      reshard(endpointOf(options), output, { added: [], removed })
    );
  add("rebalance", "Distribute the slots evenly among the shard groups that have some")
    .action((options: ClientOptions) =>
      reshard(endpointOf(options), output, { added: [], removed: null })
    );
  add("cancel", "Cancel all slot migrations; slots that have already moved stay")
    .action((options: ClientOptions) => cancelMigrations(endpointOf(options), output));
  add("backup", "Save all shard groups into a directory, from which a new cluster can start")
    .argument("<directory>", "a new or empty directory")
    .action((path: string, options: ClientOptions) => backUp(endpointOf(options), path, output));
  add("recover", "Continue with this node's data after a loss in JetStream, or when it is full")
    .action(async (options: ClientOptions) => {
      const node = endpointOf(options);
      await askOnce(node, ["CLUSTER", "RECOVER"]);
      output.print(`${node.name} is rebuilding its shard group's storage from its own data\n`);
    });
  add("drop-stray-keys", "Delete a primary's keys in slots that its shard group does not own")
    .action(async (options: ClientOptions) =>
      output.print(await dropStrayKeys(endpointOf(options)))
    );
  add(
    "set-format",
    "Allow the data of a format level, once every node is upgraded; it is permanent",
  )
    .argument(
      "<level>",
      `at most ${LATEST_FORMAT_LEVEL}`,
      integerParser(PREVIOUS_FORMAT_LEVEL, LATEST_FORMAT_LEVEL),
    )
    .action(async (level: number, options: ClientOptions) =>
      output.print(await setFormatLevel(endpointOf(options), level))
    );
  const names = cluster.commands.map((each) => each.name()).join(", ");
  return cluster.action(() => {
    throw new CommanderError(2, "mayfly.cluster", `mayfly cluster needs one of: ${names}`);
  });
}
