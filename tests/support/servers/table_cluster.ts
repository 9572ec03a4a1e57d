// Clusters for the tests of tables, and where they keep the tables' files.
import { fileNameOf, parseFileName } from "../../../src/table_format/file_format.ts";
import { manifestOf } from "../data/stored_tables.ts";
import { BY_ID, nightFile, tableFilesIn } from "../data/versioned_tables.ts";
import { until } from "../polling.ts";
import { openStreams } from "./nats_servers.ts";
import { ask, type NodeGroup, untilReply } from "./node_group.ts";
import type { RunningServer } from "./server.ts";

export interface ThreeGroups {
  /** By group. The first has the slot of the name `users`. */
  readonly primaries: readonly RunningServer[];
  /** The replica of the first group, and that of the second. */
  readonly replicas: readonly RunningServer[];
}

export async function giveSlots(
  cluster: NodeGroup,
  from: RunningServer,
  group: number,
  slots: string,
): Promise<void> {
  await untilReply(from, /^\+OK/, "CLUSTER", "GIVE", `${group}`, slots);
  for (const node of cluster.nodes) {
    await untilReply(node, new RegExp(`slots,${slots}`), "CLUSTER", "GROUPS");
  }
}

export async function startThreeGroups(
  cluster: NodeGroup,
  ...flags: string[]
): Promise<ThreeGroups> {
  const first = await cluster.addPair(...flags);
  const second = await cluster.addPair("--cluster-group", "2", ...flags);
  const third = await cluster.primary([await cluster.add("--cluster-group", "3", ...flags)]);
  await giveSlots(cluster, first[0], 2, "0-5460");
  await giveSlots(cluster, first[0], 3, "5461-10922");
  return { primaries: [first[0], second[0], third], replicas: [first[1], second[1]] };
}

/** Returns the arguments of `mayfly table` that load a night into `users`. */
export function loadOf(
  folder: { path: string },
  night: number,
  rowCount: number,
  textBytes = 60,
): string[] {
  return ["load", "users", nightFile(folder, night, rowCount, textBytes), ...BY_ID];
}

export function tableFolderOf(cluster: NodeGroup, node: RunningServer): { path: string } {
  return { path: `${cluster.dataDirs.get(node)}/tables` };
}

/** Returns a version's ID for each copy in a group's stream. An unfinished copy's has a suffix. */
export async function storedIds(
  cluster: NodeGroup,
  group: number,
  name = "main",
): Promise<string[]> {
  await using streams = await openStreams(cluster.nats.urls[0], name, group);
  const { chunks, subject } = streams.tablePlaceOf(group);
  return Object.entries(await chunks.count(`${subject}.>`)).map(([copy, count]) => {
    const [id, , fullCount] = copy.split(".").slice(-3);
    return count === Number(fullCount) ? id : `${id} (unfinished)`;
  }).sort();
}

async function namedFilesOf(owner: RunningServer): Promise<string[]> {
  const fileNames: string[] = [];
  for (const key of await ask(owner, "KEYS", "mayfly-table:*}") as string[]) {
    const [, name, rest] = key.split(":");
    if (rest.startsWith("{")) {
      for (const { id } of (await manifestOf(owner, name)).versions) {
        fileNames.push(fileNameOf(name, id));
      }
    }
  }
  return fileNames.sort();
}

/** Waits until a group's stream and nodes have exactly the files of the tables on `owner`, or none for null. */
export async function untilFiles(
  cluster: NodeGroup,
  group: number,
  nodes: readonly RunningServer[],
  owner: RunningServer | null,
  name = "main",
): Promise<void> {
  let found = "";
  await until(
    () => `group ${group} has its files, and not ${found}\n${cluster.output}`,
    async () => {
      const fileNames = owner === null ? [] : await namedFilesOf(owner);
      const ids = fileNames.map((fileName) => parseFileName(fileName)!.id).sort();
      const own = nodes.map((node) => tableFilesIn(tableFolderOf(cluster, node)));
      found = JSON.stringify([await storedIds(cluster, group, name), ...own]);
      return found === JSON.stringify([ids, ...nodes.map(() => fileNames)]);
    },
  );
}

/** Deletes the first group's copies from JetStream. */
export async function purgeTables(cluster: NodeGroup): Promise<void> {
  await using streams = await openStreams(cluster.nats.urls[0]);
  const { chunks, subject } = streams.tablePlaceOf(1);
  await chunks.purge(`${subject}.>`);
}

export function flipByte(path: string, offset: number): void {
  using file = Deno.openSync(path, { read: true, write: true });
  const byte = new Uint8Array(1);
  file.seekSync(offset, Deno.SeekMode.Start);
  file.readSync(byte);
  file.seekSync(offset, Deno.SeekMode.Start);
  file.writeSync(Uint8Array.of(~byte[0]));
}
