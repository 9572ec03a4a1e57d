// Shared set-up of the tests of command cases.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import type { RespClient } from "../support/clients/resp_client.ts";

export const WAIT_MS = 10_000;

/** Returns bytes that depend on their offset, so that misplaced data is detected. */
export function pattern(bytes: number, seed: number): Uint8Array {
  const value = new Uint8Array(bytes);
  for (let i = 0; i < bytes; i++) value[i] = (i * 31 + seed + (i >>> 8)) & 0xff;
  return value;
}

export async function equalBulk(client: RespClient, key: string, value: Uint8Array): Promise<void> {
  const reply = await client.command("GET", key);
  assert.ok(reply instanceof Uint8Array);
  assert.equal(reply.length, value.length);
  assert.ok(Buffer.from(reply).equals(value), `${key} differs`);
}
