// Finds out from INFO whether a server has taken writes, which a scan can miss or see twice.
import { askOnce, type Endpoint, type Reply } from "../client/connection.ts";

/** Returns a function that says why a scan since this call may be inconsistent, or null. */
export async function watchWrites(node: Endpoint): Promise<() => Promise<string | null>> {
  const readInfo = (): Promise<string> => askOnce(node, ["INFO", "all"]).then(String);
  const before = readInfo();
  await before.catch(() => {});
  return async () => {
    try {
      return await hasWritten(node, await before, await readInfo()) ? "it took writes" : null;
    } catch (error) {
      return `it may have taken writes (${(error as Error).message})`;
    }
  };
}

async function hasWritten(node: Endpoint, before: string, after: string): Promise<boolean> {
  const hasChanged = (name: string): boolean => fieldOf(before, name) !== fieldOf(after, name);
  if (fieldOf(after, "mayfly_version") === undefined) {
    // This counter of Redis ignores commands that change nothing, but a save resets it.
    const counter = "rdb_changes_since_last_save";
    const isReset = hasChanged("rdb_last_save_time") || hasChanged("rdb_saves");
    if (!isReset && fieldOf(after, counter) !== undefined) return hasChanged(counter);
  } else if (fieldOf(after, "role") === "slave") {
    // A replica of mayfly runs no commands, and updates its offset only now and then.
    throw new Error("a replica's INFO does not show them");
  }
  const earlier = callCounts(before);
  const later = callCounts(after);
  if (later.size === 0) throw new Error("INFO has no command statistics");
  const names = [...new Set([...earlier.keys(), ...later.keys()])]
    .filter((name) => earlier.get(name) !== later.get(name));
  if (names.length === 0) return false;
  const commands = await askOnce(node, ["COMMAND", "INFO", ...names]) as (Reply[] | null)[];
  return commands.some((command) => (command?.[2] as string[] | undefined)?.includes("write"));
}

/** Returns a field of a reply to INFO. */
export function fieldOf(info: string, name: string): string | undefined {
  return new RegExp(`^${name}:(\\S+)`, "m").exec(info)?.[1];
}

function callCounts(info: string): Map<string, string> {
  const lines = info.matchAll(/^cmdstat_(\S+?):calls=([1-9]\d*)/gm);
  return new Map(lines.map(([, name, calls]) => [name, calls]));
}
