// `mayfly cluster backup`: saves each shard group as a data directory, from which it can start
// again.
import { COPY_HEADER, CopyDecoder } from "../../cluster/migration/copy_format.ts";
import { BACKUP_MANIFEST } from "../../cluster/migration/group_snapshots.ts";
import { formatMemorySize } from "../../config/memory_size.ts";
import { DirectoryWriter } from "../../wal/files/directory_writer.ts";
import { Connection, type Endpoint } from "../client/connection.ts";
import type { ToolOutput } from "../tool_failure.ts";
import { NewFile } from "../transfer/new_file.ts";
import { openEmpty } from "../wal/directory.ts";
import { checkTableFile, NamedFiles } from "../wal/table_files.ts";
import { Topology } from "./topology.ts";

/** Saves every shard group under `path`. On failure, removes the directories it created. */
export async function backUp(seed: Endpoint, path: string, output: ToolOutput): Promise<void> {
  const topology = await Topology.settled(seed), groups = topology.owners;
  const before = await slotStatesOf(topology), directories: string[] = [], lines: string[] = [];
  Deno.mkdirSync(path, { recursive: true, mode: 0o700 });
  if (Deno.readDirSync(path).some(() => true)) throw new Error(`${path} is not empty`);
  let savedBytes = 0;
  const onBytes = (bytes: number) =>
    output.progress?.(`${formatMemorySize(savedBytes += bytes)} saved`);
  try {
    // Save all groups concurrently, so that their points in time are close together.
    const results = await Promise.allSettled(groups.map((group) => {
      const directory = `${path}/group-${group}`;
      Deno.mkdirSync(directory, { mode: 0o700 });
      directories.push(directory);
      return saveGroup(topology.primaryOf(group), directory, onBytes);
    }));
    for (const [i, result] of results.entries()) {
      if (result.status === "rejected") throw result.reason;
      lines.push(`${directories[i]}: ${formatMemorySize(result.value)}\n`);
    }
    if (await slotStatesOf(topology) !== before) {
      throw new Error("slots have moved during the backup");
    }
  } catch (error) {
    for (const directory of directories) Deno.removeSync(directory, { recursive: true });
    throw error;
  } finally {
    output.progress?.("");
  }
  output.print(lines.join(""));
}

/**
 * Returns the slots of each group as JSON, for comparison. Throws if slots are migrating, because
 * their keys could be missing from both groups' copies.
 */
async function slotStatesOf(topology: Topology): Promise<string> {
  const states = await Promise.all(topology.owners.map((group) => topology.slotStatesOf(group)));
  if (states.flat().some(({ group }) => group !== 0)) {
    throw new Error(
      "slots are migrating: wait until they have moved, or run mayfly cluster cancel",
    );
  }
  return JSON.stringify(states.map((each) => each.filter(({ state }) => state === "owned")));
}

/** Saves one shard group's data in `path`, and returns its size in bytes. */
async function saveGroup(
  primary: Endpoint,
  path: string,
  onBytes: (bytes: number) => void,
): Promise<number> {
  using connection = new Connection(primary);
  using directory = openEmpty(path);
  await connection.open();
  const id = await connection.ask(["CLUSTER", "BACKUP"]) as string, { replies } = connection;
  const serverId = crypto.getRandomValues(new Uint8Array(16)), decoder = new CopyDecoder();
  const writer = new DirectoryWriter({ disk: directory.disk, serverId });
  const tables = new NamedFiles();
  let manifest: Uint8Array | null = null, bytes = 0;
  try {
    // Write a WAL: effects must be applied in order, and a snapshot is loaded in parallel.
    writer.beginLog(1);
    for (;;) {
      await connection.request(["CLUSTER", "BACKUP", id]);
      if (replies.isNull) break;
      const piece = replies.bytes.slice(replies.start, replies.end);
      for (const { type, payload } of decoder.add(piece)) {
        if (type === COPY_HEADER) manifest = payload;
        else {
          tables.follow(payload, 0, payload.length);
          writer.record(payload);
        }
      }
      bytes += piece.length;
      onBytes(piece.length);
    }
    if (manifest === null) throw new Error(`${primary.name} sent an incomplete backup`);
    writer.finish();
  } catch (error) {
    writer.abandon();
    throw error;
  }
  // Its pages are in other groups too, which may delete them before their point in time.
  const [unconverted] = tables.unconverted;
  if (unconverted !== undefined) {
    throw new Error(
      `the table '${unconverted}' has not been turned into files: try again once it has`,
    );
  }
  for (const named of tables.files) {
    bytes += await saveTableFile(connection, id, path, named.fileName, onBytes);
  }
  // The primary keeps dropped files only while it is being read.
  for (const named of tables.files) {
    const { isIntact, text } = checkTableFile(directory.disk, named, () => {});
    if (!isIntact) throw new Error(`${primary.name} has sent a damaged file: ${text}`);
  }
  using file = new NewFile(`${path}/${BACKUP_MANIFEST}`);
  file.write(manifest);
  file.keep();
  return bytes;
}

/** Returns the file's length. */
async function saveTableFile(
  connection: Connection,
  backupId: string,
  path: string,
  fileName: string,
  onBytes: (bytes: number) => void,
): Promise<number> {
  const { replies } = connection;
  using file = new NewFile(`${path}/${fileName}`);
  let offset = 0;
  while (true) {
    await connection.request(["CLUSTER", "BACKUP", backupId, fileName, `${offset}`]);
    if (replies.isNull) break;
    file.write(replies.bytes.subarray(replies.start, replies.end));
    offset += replies.end - replies.start;
    onBytes(replies.end - replies.start);
  }
  file.keep();
  return offset;
}
