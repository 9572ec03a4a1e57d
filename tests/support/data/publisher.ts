// A job that keeps rebuilding a large hash and publishing it with RENAME, and a check of the result.
import assert from "node:assert/strict";
import { plain, type RespClient } from "../clients/resp_client.ts";

const FIELDS = Array.from({ length: 120 }, (_, i) => `f${i}`);
const VALUE_BYTES = 6000;

/** Publishes a version of `{p}items`, and appends its number to the document `{p}history`. */
export async function publish(client: RespClient, version: number): Promise<void> {
  const draft = `{p}draft:${version}`;
  const replies = await client.pipeline([
    ["JSON.SET", "{p}history", "$", JSON.stringify(["x".repeat(10_000)]), "NX"],
    ["HSET", draft, ...FIELDS.flatMap((name) => [name, String(version).padEnd(VALUE_BYTES)])],
    ["MULTI"],
    ["RENAME", draft, "{p}items"],
    ["JSON.ARRAPPEND", "{p}history", "$", String(version)],
    ["EXEC"],
  ]);
  assert.deepEqual(plain(replies.at(-1)!), ["+OK", [version + 1]]);
}

/** Returns the published version, which must be complete and agree with the history. */
export async function publishedVersion(client: RespClient): Promise<number> {
  const replies = await client.pipeline([
    ["MULTI"],
    ["HVALS", "{p}items"],
    ["JSON.ARRLEN", "{p}history"],
    ["EXEC"],
  ]);
  const [values, length] = plain(replies.at(-1)!) as [string[], number];
  assert.deepEqual(values.map(Number), FIELDS.map(() => length - 1));
  return length - 1;
}
