// `mayfly cluster ...`: shows a cluster's groups, and has slots moved when there are more of them, or fewer.
import { Command, CommanderError } from "commander";
import {
  parseRanges,
  rangesText,
  slotCount,
  type SlotRange,
  SLOTS,
  slotsOf,
} from "../bytes/slots.ts";
import { planMoves } from "../cluster/migration/rebalance_plan.ts";
import { counted } from "../config/counted.ts";
import { SUBCOMMANDS } from "../config/subcommands.ts";
import { GROUPS_MAX } from "../limits.ts";
import {
  addClientOptions,
  type ClientOptions,
  endpointOf,
  wholeNumber,
} from "./client/client_options.ts";
import { askOnce, type Endpoint, ErrorReply, type Reply } from "./client/connection.ts";
import { countStrayKeys, dropStrayKeys } from "./stray_keys.ts";
import type { ToolOutput } from "./tool_failure.ts";

/** Between two looks at how far the slots are. */
const LOOK_MS = 250;
const PRIMARY_MS_MAX = 15_000;
/** A part of the slots takes less, unless it holds gigabytes. */
const STALLED_MS = 20_000;

interface NodeLine {
  readonly host: string;
  readonly port: number;
  readonly isPrimary: boolean;
  readonly health: string;
}

interface GroupLine {
  readonly group: number;
  readonly slots: readonly SlotRange[];
  readonly nodes: readonly NodeLine[];
}

/** The command with its subcommands. */
export function clusterCommand(output: ToolOutput): Command {
  const cluster = new Command("cluster").description(SUBCOMMANDS.cluster).usage("<command>")
    .argument("[tool]");
  const add = (name: string, description: string) =>
    addClientOptions(new Command(name)).description(description);
  const number = wholeNumber(1, GROUPS_MAX);
  cluster.addCommand(
    add("status", "Show the groups, their nodes and their share of the slots")
      .action(async (options: ClientOptions) => output.print(statusText(await groupsOf(options)))),
  );
  cluster.addCommand(
    add("add-group", "Give new groups their share of the slots; their nodes have to run")
      .argument(
        "<numbers...>",
        "their --cluster-group",
        (text: string, before: number[] = []) => [...before, number(text)],
      )
      .action((added: number[], options: ClientOptions) =>
        share(options, output, (groups) => [...new Set([...groups, ...added])])
      ),
  );
  cluster.addCommand(
    add("remove-group", "Give a group's slots to the others; its nodes can be stopped afterwards")
      .argument("<number>", "its --cluster-group", number)
      .action((group: number, options: ClientOptions) =>
        share(options, output, (groups) => groups.filter((each) => each !== group))
      ),
  );
  cluster.addCommand(
    add("rebalance", "Share the slots out again among the groups that have some")
      .action((options: ClientOptions) => share(options, output, (groups) => groups)),
  );
  cluster.addCommand(
    add("drop-stray-keys", "Delete a primary's keys in slots that its group does not own")
      .action(async (options: ClientOptions) =>
        output.print(await dropStrayKeys(endpointOf(options)))
      ),
  );
  const names = cluster.commands.map((each) => each.name()).join(", ");
  return cluster.action(() => {
    throw new CommanderError(2, "mayfly.cluster", `mayfly cluster needs one of: ${names}`);
  });
}

/** Has slots moved until these groups have what the ring gives them; goes on where it was interrupted. */
async function share(
  options: ClientOptions,
  output: ToolOutput,
  choose: (groups: readonly number[]) => readonly number[],
): Promise<void> {
  let groups = await completeGroupsOf(options);
  const wanted = choose(groups.filter(({ slots }) => slots.length > 0).map(({ group }) => group));
  if (wanted.length === 0) throw new Error("the last group has to keep its slots");
  // Groups that have just been started, or lose their primary now, have one soon.
  const endMs = performance.now() + PRIMARY_MS_MAX;
  while (!wanted.every((number) => findPrimary(groups, number)) && performance.now() < endMs) {
    await new Promise((resolve) => setTimeout(resolve, LOOK_MS));
    groups = await groupsOf(options);
  }
  for (const number of wanted) primaryOf(groups, number);
  const moves = planMoves(ownersOf(groups), wanted);
  const total = moves.reduce((count, { slots }) => count + slotCount(slots), 0);
  const primary = (group: number) => {
    const { host, port } = primaryOf(groups, group), { unixSocket: _, ...others } = options;
    return endpointOf({ ...others, host, port });
  };
  // Stray keys would block an import, and would be abandoned with a group that is removed.
  const affected = moves.flatMap(({ from, to }) => wanted.includes(from) ? [to] : [to, from]);
  for (const group of new Set(affected)) await refuseStrayKeys(group, primary(group));
  for (const { from, to, slots } of moves) {
    await askOnce(primary(from), [
      "CLUSTER",
      "GIVE",
      `${to}`,
      ...rangesText(slots).split(" "),
    ]);
  }
  for (let left = total, before = total, movedAtMs = performance.now(); left > 0;) {
    await new Promise((resolve) => setTimeout(resolve, LOOK_MS));
    const owners = ownersOf(await groupsOf(options));
    left = moves.reduce((count, { to, slots }) => {
      for (const slot of slotsOf(slots)) if (owners[slot] !== to) count++;
      return count;
    }, 0);
    if (left !== before) movedAtMs = performance.now();
    before = left;
    output.progress?.(progressText(total - left, total, performance.now() - movedAtMs));
  }
  output.progress?.("");
  output.print(`${total} slots have moved\n${statusText(await groupsOf(options))}`);
}

async function refuseStrayKeys(group: number, primary: Endpoint): Promise<void> {
  const count = await countStrayKeys(primary).catch((error) => {
    // An older node does not know the subcommand.
    if (error instanceof ErrorReply) return 0;
    throw error;
  });
  if (count === 0) return;
  throw new Error(
    `group ${group} holds ${counted(count, "stray key")} in slots that it does not own: on its ` +
      `primary ${primary.name}, save them with mayfly export --stray-keys, then run mayfly cluster ` +
      "drop-stray-keys",
  );
}

export function progressText(moved: number, total: number, silentMs: number): string {
  const text = `${moved} of ${total} slots have moved`;
  if (silentMs < STALLED_MS) return text;
  const seconds = Math.floor(silentMs / 1000);
  return `${text}, none for ${seconds} s: the logs of the groups' primaries say why`;
}

function findPrimary(groups: readonly GroupLine[], number: number): NodeLine | undefined {
  return groups.find(({ group }) => group === number)?.nodes.find((node) =>
    node.isPrimary && node.health === "online"
  );
}

function primaryOf(groups: readonly GroupLine[], number: number): NodeLine {
  const primary = findPrimary(groups, number);
  if (primary !== undefined) return primary;
  throw new Error(`group ${number} has no primary: start nodes with --cluster-group ${number}`);
}

function ownersOf(groups: readonly GroupLine[]): Uint16Array {
  const owners = new Uint16Array(SLOTS);
  for (const { group, slots } of groups) for (const slot of slotsOf(slots)) owners[slot] = group;
  return owners;
}

function statusText(groups: readonly GroupLine[]): string {
  return groups.map(({ group, slots, nodes }) => {
    const count = slotCount(slots), percent = (100 * count / SLOTS).toFixed(1);
    const lines = nodes.map(({ host, port, isPrimary, health }) =>
      `  ${host}:${port}  ${isPrimary ? "primary" : "replica"}${
        health === "online" ? "" : `, ${health}`
      }\n`
    );
    return `group ${group}: ${count} slots, ${percent} %\n${lines.join("")}`;
  }).join("");
}

/** Waits until the node knows the owner of every slot, which takes some seconds after it starts. */
async function completeGroupsOf(options: ClientOptions): Promise<GroupLine[]> {
  const endMs = performance.now() + PRIMARY_MS_MAX;
  for (;;) {
    const groups = await groupsOf(options);
    const unknown = groups.reduce((count, { slots }) => count - slotCount(slots), SLOTS);
    if (unknown === 0) return groups;
    if (performance.now() > endMs) {
      throw new Error(
        `the owner of ${counted(unknown, "slot")} is unknown: is every group running?`,
      );
    }
    await new Promise((resolve) => setTimeout(resolve, LOOK_MS));
  }
}

async function groupsOf(options: ClientOptions): Promise<GroupLine[]> {
  const groups = await askOnce(endpointOf(options), ["CLUSTER", "GROUPS"]) as readonly Reply[];
  return groups.map((each) => {
    const { group, slots, nodes } = fieldsOf(each);
    return {
      group: group as number,
      slots: parseRanges(slots as string),
      nodes: (nodes as readonly Reply[]).map((node) => {
        const { ip, port, role, health } = fieldsOf(node);
        return {
          host: ip as string,
          port: port as number,
          isPrimary: role === "master",
          health: health as string,
        };
      }),
    };
  });
}

/** A map, which RESP2 has as a list of names and values. */
function fieldsOf(reply: Reply): Record<string, Reply> {
  const list = reply as readonly Reply[], fields: Record<string, Reply> = {};
  for (let i = 0; i < list.length; i += 2) fields[list[i] as string] = list[i + 1]!;
  return fields;
}
