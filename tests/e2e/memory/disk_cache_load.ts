// A server with a disk cache, and keys that exceed its memory.
import assert from "node:assert/strict";
import { plain, type RespClient } from "../../support/clients/resp_client.ts";
import type { DataDirectory } from "../../support/servers/data_directory.ts";
import { type RunningServer, startServer } from "../../support/servers/server.ts";

/** Writes wait however slow the machine is, so that nothing is evicted. */
export const FLAGS = "--maxmemory 16mb --disk-cache 256mb --disk-cache-wait-ms 60000".split(" ");
export const PATIENT = { timeoutMs: 120_000 };
const LENGTHS = [4096, 8192, 30_000, 30_000];
export const KEYS = Array.from({ length: 2000 }, (_, i) => `key:${i}`);
export const valueOf = (key: string, length = LENGTHS[Number(key.slice(4)) % 4]) =>
  "".padEnd(length, `${key};`);

export async function fill(client: RespClient): Promise<void> {
  for (let at = 0; at < KEYS.length; at += 100) {
    await client.pipeline(KEYS.slice(at, at + 100).map((key) => ["SET", key, valueOf(key)]));
  }
}

/** Returns the number of keys that are missing. All others must have their value. */
export async function countMisses(client: RespClient): Promise<number> {
  const values = plain(await client.command("MGET", ...KEYS)) as (string | null)[];
  values.forEach((value, i) => assert.ok(value === null || value === valueOf(KEYS[i]), KEYS[i]));
  return values.filter((value) => value === null).length;
}

export function startDurable(data: DataDirectory, ...flags: string[]): Promise<RunningServer> {
  return startServer({ workers: 2, flags: [...data.flags("always"), ...FLAGS, ...flags] });
}
