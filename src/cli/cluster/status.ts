// The text of `mayfly cluster status`.
import { parseRanges, slotCount, SLOTS } from "../../bytes/slots.ts";
import { counted } from "../../config/counted.ts";
import { formatMemorySize } from "../../config/memory_size.ts";
import { askOnce, type Endpoint } from "../client/connection.ts";
import { type GroupLine, type NodeLine, Topology } from "./topology.ts";

/** The timeout for a node's INFO, so that the status is shown even if a node hangs. */
const INFO_MS_MAX = 2000;

export async function clusterStatus(seed: Endpoint): Promise<string> {
  const topology = await Topology.read(seed);
  const groups = await Promise.all(topology.groups.map((group) => groupLines(topology, group)));
  return groups.flat().map((line) => `${line}\n`).join("");
}

async function groupLines(
  topology: Topology,
  { group, slots, nodes }: GroupLine,
): Promise<string[]> {
  const count = slotCount(slots);
  const infos = await Promise.all(
    nodes.map(({ host, port }) => infoOf(topology.seed.at!(host, port))),
  );
  const lines = [
    `group ${group}: ${count} slots, ${(100 * count / SLOTS).toFixed(1)} %`,
    ...nodes.map((node, i) => nodeLine(node, infos[i]!)),
  ];
  // Nodes may know different NATS servers, so show a risk that any node reports.
  const verdicts = infos.flatMap((info) => /^cluster_durability:([ -~]+)/m.exec(info)?.[1] ?? []);
  const verdict = verdicts.find((text) => text.startsWith("at risk")) ?? verdicts.at(0);
  if (verdict !== undefined) lines.push(`  durability ${verdict}`);
  const leaving = (await topology.slotStatesOf(group).catch(() => [])).filter((each) => each.group);
  for (const [to, states] of Map.groupBy(leaving, (each) => each.group)) {
    const count = slotCount(states.flatMap(({ slots }) => parseRanges(slots)));
    lines.push(`  migrating ${counted(count, "slot")} to group ${to}`);
  }
  const tables = (await topology.tablesOf(group)).map(({ label, versionCount, bytes }) =>
    `  table ${label}: ${counted(versionCount, "version")}, ${formatMemorySize(bytes)}`
  );
  return [...lines, ...tables];
}

function nodeLine({ host, port, isPrimary, health }: NodeLine, info: string): string {
  const role = `${isPrimary ? "primary" : "replica"}${health === "online" ? "" : `, ${health}`}`;
  return `  ${host}:${port}  ${role}  version ${versionOf(info)}`;
}

/** Returns a node's INFO, or "" on failure. It is needed because heartbeats carry no version. */
function infoOf(node: Endpoint): Promise<string> {
  return askOnce(node, ["INFO"], INFO_MS_MAX).then(String, () => "");
}

function versionOf(info: string): string {
  return /^mayfly_version:([\w.+-]+)/m.exec(info)?.[1] ?? "unknown";
}
