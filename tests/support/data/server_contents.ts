// Reads all data of a server, in a form that is the same for mayfly, Redis and Valkey.
import { type Argument, connect, plain, type Reply } from "../clients/resp_client.ts";

const KEYS_PER_PIPELINE = 500;
const READS: Readonly<Record<string, readonly string[]>> = {
  string: ["GET", "KEY"],
  hash: ["HGETALL", "KEY"],
  list: ["LRANGE", "KEY", "0", "-1"],
  set: ["SMEMBERS", "KEY"],
  zset: ["ZRANGE", "KEY", "0", "-1", "WITHSCORES"],
  stream: ["XINFO", "STREAM", "KEY", "FULL", "COUNT", "0"],
};
/** Stream properties that describe the encoding, or that a replica takes from its own clock. */
const LOCAL_PROPERTIES = /^(?:radix-tree-.*|seen-time|active-time)$/;
/** Valkey lacks these, or lets a group's counter exceed the number of entries ever added. */
const REDIS_PROPERTIES = /^(?:idmp-.*|pids-tracked|iids-.*|nacked-count|entries-read|lag)$/;
/** Valkey's field TTLs can end after the year 4199, where those of Redis and mayfly stop. */
const FAR_MS = 6e13;
const HLL_CACHE = /^(HYLL.{4}).{8}/s;
const latin1 = new TextDecoder("latin1");

type Tree = string | null | Tree[];

function treeOf(reply: Reply): Tree {
  if (reply instanceof Uint8Array) return latin1.decode(reply);
  return Array.isArray(reply) ? reply.map(treeOf) : reply === null ? null : String(plain(reply));
}

function withoutProperties(tree: Tree, isOmitted: (name: string) => boolean): Tree {
  if (!Array.isArray(tree)) return tree;
  const isName = (item: Tree | undefined) => typeof item === "string" && isOmitted(item);
  return tree.filter((item, i) => !isName(item) && !isName(tree[i - 1]))
    .map((item) => withoutProperties(item, isOmitted));
}

/** Returns the type, value and expiry times of each key as text, by `database key`. */
export async function contentsOf(port: number, isValkey = false): Promise<Map<string, string>> {
  using client = await connect(port, { timeoutMs: 120_000 });
  const contents = new Map<string, string>();
  const isOmitted = (name: string) =>
    LOCAL_PROPERTIES.test(name) || isValkey && REDIS_PROPERTIES.test(name);
  const keyspace = String(plain(await client.command("INFO", "keyspace")));
  for (const [, database] of keyspace.matchAll(/^db(\d+):/gm)) {
    if (database !== "0") await client.command("SELECT", database);
    const all = await client.command("KEYS", "*") as Uint8Array[];
    while (all.length > 0) {
      const keys = all.splice(-KEYS_PER_PIPELINE);
      const each = (command: (key: Uint8Array, i: number) => Argument[]) =>
        client.pipeline(keys.map(command));
      const types = (await each((key) => ["TYPE", key])).map((type) =>
        String(plain(type)).slice(1)
      );
      const times = await each((key) => ["PEXPIRETIME", key]);
      const values = await each((key, i) =>
        (READS[types[i]] ?? ["TYPE", "KEY"]).map((word) => word === "KEY" ? key : word)
      );
      const fieldTimes = await each((key, i) => {
        if (types[i] !== "hash") return ["PING"];
        const fields = (values[i] as Uint8Array[]).filter((_, at) => at % 2 === 0);
        return ["HPEXPIRETIME", key, "FIELDS", String(fields.length), ...fields];
      });
      for (const [i, type] of types.entries()) {
        let value = treeOf(values[i]);
        if (type === "string") value = (value as string).replace(HLL_CACHE, "$1");
        else if (type === "set") (value as string[]).sort();
        else if (type === "stream") value = withoutProperties(value, isOmitted);
        else if (type === "hash") {
          const pairs = value as string[];
          value = (treeOf(fieldTimes[i]) as string[])
            .map((
              time,
              at,
            ) => [pairs[2 * at], pairs[2 * at + 1], Number(time) > FAR_MS ? "far" : time]).sort();
        }
        const text = JSON.stringify([type, treeOf(times[i]), value]);
        contents.set(`${database} ${latin1.decode(keys[i])}`, text);
      }
    }
  }
  return contents;
}

/** Describes each key that is missing, extra or different. */
export function differencesOf(
  expected: ReadonlyMap<string, string>,
  actual: ReadonlyMap<string, string>,
): { key: string; expected: string | undefined; actual: string | undefined }[] {
  return [...new Set([...expected.keys(), ...actual.keys()])]
    .filter((key) => expected.get(key) !== actual.get(key))
    .map((key) => ({ key, expected: expected.get(key), actual: actual.get(key) }));
}
