// Finds out whether a target has evicted keys during an import. Its replies do not show that.
import { counted } from "../../config/counted.ts";
import { Connection, type Endpoint } from "../client/connection.ts";

export async function evictedKeys(connection: Connection): Promise<number> {
  await connection.open();
  const info = await connection.ask(["INFO", "stats"]);
  return Number(/^evicted_keys:(\d+)/m.exec(String(info))?.[1] ?? 0);
}

/**
 * Returns a function that throws if one of the nodes has evicted keys since this call. A node whose
 * INFO cannot be read, for example without the permission, is not checked.
 */
export async function watchEvictions(nodes: readonly Endpoint[]): Promise<() => Promise<void>> {
  const readAll = () =>
    Promise.all(nodes.map(async (node) => {
      using connection = new Connection(node);
      return await evictedKeys(connection).catch(() => NaN);
    }));
  const before = await readAll();
  return async () => {
    for (const [i, after] of (await readAll()).entries()) {
      if (!(after > before[i])) continue;
      throw new Error(
        `${nodes[i].name} has evicted ${counted(after - before[i], "key")} during the import: ` +
          "raise its maxmemory, and import again",
      );
    }
  };
}
