// A temporary data directory, and a dump of a server's whole state for comparisons.
import { connect, plain, type RespClient } from "../clients/resp_client.ts";

/** Removed when it goes out of scope. */
export class DataDirectory {
  readonly path = Deno.makeTempDirSync({ prefix: "mayfly-data-" });

  /** Returns the flags of a server that persists here. */
  flags(fsync: "always" | "interval" | "never"): string[] {
    return ["--persistence", "on", "--data-dir", this.path, "--fsync", fsync];
  }

  [Symbol.dispose](): void {
    Deno.removeSync(this.path, { recursive: true });
  }
}

/**
 * Returns a sorted line for every key of every database: number, key, DUMP payload and expiry time
 * (-1 for none). Hashes get a line per field, because a restart may reorder them.
 */
export async function wholeState(port: number): Promise<string[]> {
  using client = await connect(port);
  return await stateBy(client);
}

/** Like `wholeState()`, over an open connection. */
export async function stateBy(client: Pick<RespClient, "command">): Promise<string[]> {
  const lines: string[] = [];
  for (let database = 0; database < 16; database++) {
    await client.command("SELECT", String(database));
    const keys = (await client.command("KEYS", "*")) as Uint8Array[];
    for (const key of keys) {
      const at = Number(await client.command("PEXPIRETIME", key));
      const type = plain(await client.command("TYPE", key));
      if (type === "+set") {
        // Its members have no order, and a restart may change it.
        const members = (await client.command("SMEMBERS", key) as Uint8Array[]).map(text).sort();
        if (members.length > 0) lines.push(`${database} ${text(key)} {${members}} ${at}`);
        continue;
      }
      if (type === "+hash") {
        for (const field of await fieldLines(client, key, at)) lines.push(`${database} ${field}`);
        continue;
      }
      const dump = await client.command("DUMP", key);
      if (!(dump instanceof Uint8Array)) continue; // expired since
      lines.push(`${database} ${text(key)} ${text(dump)} ${at}`);
    }
  }
  return lines.sort();
}

/** A field expires with its key, if not before. */
async function fieldLines(
  client: Pick<RespClient, "command">,
  key: Uint8Array,
  keyAtMs: number,
): Promise<string[]> {
  const flat = await client.command("HGETALL", key) as Uint8Array[];
  const names = flat.filter((_, i) => i % 2 === 0), count = String(names.length);
  if (names.length === 0) return [];
  const moments = await client.command("HPEXPIRETIME", key, "FIELDS", count, ...names);
  return names.map((name, i) => {
    const moment = Number((moments as unknown[])[i]);
    const atMs = moment < 0 ? keyAtMs : keyAtMs < 0 ? moment : Math.min(moment, keyAtMs);
    return `${text(key)} ${text(name)} ${text(flat[i * 2 + 1])} key ${keyAtMs} ${atMs}`;
  });
}

function text(bytes: Uint8Array): string {
  if (bytes.length <= 400) return String.fromCharCode(...bytes);
  let sum = 7;
  for (let i = 0; i < bytes.length; i++) sum = (Math.imul(sum, 31) + bytes[i]) | 0;
  return `${bytes.length} bytes, ${sum}`;
}
