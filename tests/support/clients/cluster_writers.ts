// Clients that write to a cluster while its nodes fail, and report the acknowledged writes.
import assert from "node:assert/strict";
import type { Cluster } from "ioredis";
import { ask } from "../servers/node_group.ts";
import { connect, plain } from "./resp_client.ts";
import type { RunningServer } from "../servers/server.ts";

const WRITERS = 4;

/**
 * Writes continuously, with one writer per key. The returned function stops that, and returns each
 * key's last acknowledged value.
 */
export function writeAll(client: Cluster, keys: number): () => Promise<Map<string, string>> {
  const written = new Map<string, string>();
  let isOver = false;
  const writers = Array.from({ length: WRITERS }, async (_, writer) => {
    for (let n = writer; !isOver || n < keys; n += WRITERS) {
      const key = `key:${n % keys}`;
      assert.equal(await client.set(key, String(n)), "OK");
      written.set(key, String(n));
    }
  });
  return async () => {
    isOver = true;
    await Promise.all(writers);
    return written;
  };
}

/** Writes numbered keys until the connection ends. Returns how many were acknowledged. */
export async function writeUntilEnd(node: RunningServer, prefix: string): Promise<number> {
  const client = await connect(node.port);
  try {
    for (let i = 0;; i++) {
      const reply = await client.command("SET", `${prefix}:${i}`, String(i)).catch(() => null);
      if (reply === null || plain(reply) !== "+OK") return i;
    }
  } finally {
    client.close();
  }
}

export async function holdsAll(node: RunningServer, prefix: string, count: number): Promise<void> {
  const keys = Array.from({ length: count }, (_, i) => `${prefix}:${i}`);
  const values = await ask(node, "MGET", ...keys) as string[];
  const expected = keys.map((_, i) => String(i));
  assert.deepEqual(values, expected, `${prefix}: acknowledged writes are gone`);
}

/** Writes `left` and `right` in one large transaction, repeatedly, until the connection ends. */
export async function writePairs(node: RunningServer, tag: string): Promise<void> {
  const client = await connect(node.port);
  const between = Array.from({ length: 200 }, (_, i) => [`${tag}between:${i}`, "x".repeat(50)]);
  const rest = Array.from({ length: 2 }, () => ["MSET", ...between.flat()]);
  try {
    for (let i = 1;; i++) {
      const [left, right] = ["left", "right"].map((key) => ["SET", `${tag}${key}`, String(i)]);
      await client.pipeline([["MULTI"], left!, ...rest, right!, ["EXEC"]]);
    }
  } catch {
    client.close();
  }
}
